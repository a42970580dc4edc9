package certs

import (
	"bytes"
	"crypto/x509"
	"slices"
)

// firstToExpire returns the certificate whose expiry ends the validity of c: c itself, or one of
// the intermediates and CAs above it. If there are several chains, as during the renewal of a
// CA, the one that lasts longest counts.
func firstToExpire(c *x509.Certificate, intermediates, authorities []*x509.Certificate) *x509.Certificate {
	if slices.ContainsFunc(authorities, c.Equal) || bytes.Equal(c.RawIssuer, c.RawSubject) && signedBy(c, c) {
		return c
	}
	var above *x509.Certificate
	for _, issuer := range slices.Concat(intermediates, authorities) {
		if !signedBy(c, issuer) {
			continue
		}
		rest := slices.DeleteFunc(slices.Clone(intermediates), issuer.Equal) // Certificates can sign each other.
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
