package sigv4

import (
	"errors"
	"net/http"
	"net/url"
	"strings"
)

const (
	algorithm   = "AWS4-HMAC-SHA256"
	terminator  = "aws4_request"
	headerDate  = "X-Amz-Date"
	headerToken = "X-Amz-Security-Token"
)

// services lists the services to which a signature may be scoped.
var services = [...]string{"sqs", "sns", "sts"}

// Claim is what a request says about its sender. None of it is verified yet.
type Claim struct {
	AccessKeyID  string
	Region       string
	Service      string // The caller must check that the request is for this service.
	SessionToken string

	scope         string // DATE/REGION/SERVICE/aws4_request
	time          string
	signedHeaders string
	signature     string
	expires       string
	presigned     bool
}

// ErrUnsigned is returned for a request without a signature.
var ErrUnsigned = errors.New("the request is not signed")

// Parse reads the Authorization header, or else the parameters of a presigned URL. Even after an error,
// the claim holds the session token, because the caller may accept a request that has a token but no
// signature.
func Parse(r *http.Request) (Claim, error) {
	c := Claim{SessionToken: r.Header.Get(headerToken)}
	switch values := r.Header["Authorization"]; {
	case len(values) == 1:
		c.time = r.Header.Get(headerDate)
		err := c.parseHeader(values[0])
		return c, err
	case len(values) > 1:
		return c, errors.New("the request has more than one Authorization header")
	}
	err := c.parseURL(r.URL)
	return c, err
}

var errAlgorithm = errors.New("the signature algorithm must be " + algorithm)

func (c *Claim) parseHeader(header string) error {
	fields, ok := strings.CutPrefix(header, algorithm+" ")
	if !ok {
		return errAlgorithm
	}
	var credential string
	for field := range strings.SplitSeq(fields, ",") {
		switch name, value, _ := strings.Cut(strings.TrimSpace(field), "="); name {
		case "Credential":
			credential = value
		case "SignedHeaders":
			c.signedHeaders = value
		case "Signature":
			c.signature = value
		}
	}
	return c.complete(credential)
}

func (c *Claim) parseURL(u *url.URL) error {
	query := u.Query()
	if c.SessionToken == "" {
		c.SessionToken = query.Get(headerToken)
	}
	switch {
	case !query.Has("X-Amz-Algorithm") && !query.Has("X-Amz-Credential"):
		return ErrUnsigned
	case query.Get("X-Amz-Algorithm") != algorithm:
		return errAlgorithm
	}
	c.presigned, c.time, c.expires = true, query.Get(headerDate), query.Get("X-Amz-Expires")
	c.signedHeaders, c.signature = query.Get("X-Amz-SignedHeaders"), query.Get("X-Amz-Signature")
	return c.complete(query.Get("X-Amz-Credential"))
}

func (c *Claim) complete(credential string) error {
	if strings.Count(credential, "/") != 4 {
		return errors.New("the credential must have the form ID/DATE/REGION/SERVICE/" + terminator)
	}
	c.AccessKeyID, c.scope, _ = strings.Cut(credential, "/")
	_, rest, _ := strings.Cut(c.scope, "/")
	c.Region, rest, _ = strings.Cut(rest, "/")
	c.Service, _, _ = strings.Cut(rest, "/")
	if c.signedHeaders == "" || c.signature == "" || c.time == "" {
		return errors.New("a signed request needs SignedHeaders, Signature and " + headerDate)
	}
	return nil
}
