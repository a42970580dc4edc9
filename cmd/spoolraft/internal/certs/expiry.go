package certs

import (
	"bytes"
	"crypto/x509"
	"slices"
)

// firstToExpire returns the certificate that expires first in the chain of c. A chain consists of c, its
// intermediates and its CA. While a CA is being renewed, c can have several chains. firstToExpire then
// uses the chain that stays valid longest.
func firstToExpire(c *x509.Certificate, intermediates, authorities []*x509.Certificate) *x509.Certificate {
	if slices.ContainsFunc(authorities, c.Equal) || bytes.Equal(c.RawIssuer, c.RawSubject) && signedBy(c, c) {
		return c
	}
	var above *x509.Certificate
	for _, issuer := range slices.Concat(intermediates, authorities) {
		if !signedBy(c, issuer) {
			continue
		}
		// Use each issuer once, because certificates can sign each other in a cycle.
		rest := slices.DeleteFunc(slices.Clone(intermediates), issuer.Equal)
		if first := firstToExpire(issuer, rest, authorities); above == nil || first.NotAfter.After(above.NotAfter) {
			above = first
		}
	}
	if above != nil && above.NotAfter.Before(c.NotAfter) {
		return above
	}
	return c
}

func signedBy(c, issuer *x509.Certificate) bool {
	return bytes.Equal(c.RawIssuer, issuer.RawSubject) && c.CheckSignatureFrom(issuer) == nil
}
