package peer

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"strings"
)

var errNotForPeers = errors.New("its certificate does not allow client authentication, so it is not a peer certificate")

// CertificateProblem describes why a certificate made a dial from one node to another fail. It returns "" for any
// other error. The text is the same for each attempt.
func CertificateProblem(from, to string, err error) string {
	describe := func(judge, holder, why string) string {
		return "certificate problem: " + judge + " rejects the peer certificate of " + holder + why +
			". Check tls.crt on " + holder + " and ca.crt on " + judge + " before you stop any node. See docs/operations/tls.md"
	}
	invalid, isInvalid := errors.AsType[x509.CertificateInvalidError](err)
	unverified, isUnverified := errors.AsType[*tls.CertificateVerificationError](err)
	switch {
	case errors.As(err, new(x509.HostnameError)): // No node loads such a certificate, so another node has the address.
		return ""
	case errors.As(err, new(x509.UnknownAuthorityError)):
		return describe(from, to, ", whose CA it does not trust")
	case isInvalid && invalid.Reason == x509.Expired:
		return describe(from, to, ", because it or its CA has expired or is not valid yet")
	case isUnverified:
		return describe(from, to, " ("+unverified.Err.Error()+")")
	case errors.Is(err, errNotForPeers):
		return describe(from, to, ", which does not allow client authentication")
	case isCertificateAlert(err):
		return describe(to, from, "")
	}
	return ""
}

// isCertificateAlert reports whether the other side has refused this side's certificate. Package tls exports
// no type for the alerts that it receives.
func isCertificateAlert(err error) bool {
	op, ok := errors.AsType[*net.OpError](err)
	return ok && op.Op == "remote error" && strings.Contains(op.Err.Error(), "certificate")
}
