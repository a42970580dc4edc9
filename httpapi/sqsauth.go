package httpapi

import (
	"cmp"
	"errors"
	"net/http"

	"github.com/spoolraft/spoolraft/httpapi/internal/apikey"
	"github.com/spoolraft/spoolraft/httpapi/internal/sqs/sigv4"
	"github.com/spoolraft/spoolraft/httpapi/internal/sqs/wire"
)

var (
	errUnsigned = wire.MissingAuthenticationToken.Errorf("The request has no credentials. Nothing was changed. " +
		"Set AWS_SESSION_TOKEN to an API key, or sign the request with the credentials from spoolraft key sqs.")
	errUnknownCredentials = wire.InvalidClientTokenID.Errorf("The access key id or session token is unknown, revoked or expired. Nothing was changed. " +
		"Set AWS_SESSION_TOKEN to an API key, or use the credentials from spoolraft key sqs without a session token.")
	errFromBrowser = wire.AccessDenied.Errorf("This server accepts any credentials, so it rejects requests that a web page could have sent. Nothing was changed. " +
		"Use an AWS SDK or curl, with the server's IP address or localhost.")
)

// sqsSignature is a signature that has yet to be verified. If secret is nil, the request needs
// no signature.
type sqsSignature struct {
	sigv4.Claim
	secret *sigv4.Secret
}

// checkService rejects a verified signature that was made for another service.
func (s *sqsSignature) checkService(service wire.Service) *problem {
	if s.secret == nil || s.Service == service.String() {
		return nil
	}
	return problemOfSignature(wire.SignatureDoesNotMatch, errors.New("the credential must be scoped to the service "+service.String()))
}

// identifySQSCaller finds the API key that a request claims to come from. A client may pass the API key
// itself as its AWS session token, and such a request needs no signature.
func (c *request) identifySQSCaller() (sqsSignature, *problem) {
	if p := c.rejectOwnChannel(); p != nil {
		return sqsSignature{}, p
	}
	claim, err := sigv4.Parse(c.r)
	signature, caller := sqsSignature{Claim: claim}, &c.sqs.Caller
	c.sqs.Region = claim.Region
	switch {
	case c.s.anyKey && c.fromBrowser():
		return signature, problemOfSQS(errFromBrowser)
	case c.s.anyKey, claim.SessionToken != "":
		caller.Digest = apikey.DigestOf(cmp.Or(claim.SessionToken, claim.AccessKeyID))
		_, p := c.findKey(caller.Digest)
		return signature, p
	case err == sigv4.ErrUnsigned:
		return signature, problemOfSQS(errUnsigned)
	case err != nil:
		return signature, problemOfSignature(wire.IncompleteSignature, err)
	}
	credential, err := c.s.keys.FindCredential(claim.AccessKeyID)
	if err != nil {
		c.refused = err == apikey.ErrUnknown
		return signature, problemOfKeys(err)
	}
	caller.Digest, signature.secret = credential.Digest, credential.Secret
	return signature, c.refuseSignature(claim.Check(c.r, c.start))
}

// fromBrowser reports whether a web page may have caused the request. It recognizes a browser by the
// headers Origin and Sec-Fetch-Site. Browsers send Origin with every POST, but a page that uses DNS
// rebinding can send a GET without it. If SQSConfig.LocalHost is set, a GET for a non-local host name
// therefore also counts as coming from a browser.
func (c *request) fromBrowser() bool {
	site, local := c.r.Header.Get("Sec-Fetch-Site"), c.s.sqs.localHost
	return c.r.Header["Origin"] != nil || site != "" && site != "none" || c.r.Method == http.MethodGet && local != nil && !local(c.r.Host)
}

func (c *request) verifySQSCaller(signature *sqsSignature, body []byte) *problem {
	if signature.secret == nil {
		return nil
	}
	return c.refuseSignature(signature.Verify(c.r, body, signature.secret))
}

// refuseSignature returns nil if err is. The audit log treats the caller as a stranger, because anyone can name a key.
func (c *request) refuseSignature(err error) *problem {
	c.refused = err != nil
	return problemOfSignature(wire.SignatureDoesNotMatch, err)
}

// problemOfSignature converts a signature error to an SQS error of the given kind. It returns nil if
// err is nil.
func problemOfSignature(kind *wire.Kind, err error) *problem {
	if err == nil {
		return nil
	}
	return problemOfSQS(kind.Errorf("The request was rejected and nothing was changed: %v.", err))
}

// authorizeSQS checks the scopes of a verified caller's API key.
func (c *request) authorizeSQS() *problem {
	caller := &c.sqs.Caller
	k, p := c.findKey(caller.Digest)
	if p != nil {
		return p
	}
	caller.Name, caller.Spools, caller.Admin = k.Label, k.Spools, k.Scopes&ScopeAdmin != 0
	caller.Reach = k.Reach
	return c.admit(k, caller.Digest, c.op.scope)
}
