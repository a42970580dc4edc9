package wire

import (
	"net/http"
	"strings"
)

// Protocol is the encoding of a request, and therefore of its response.
type Protocol uint8

// The protocols.
const (
	Query       Protocol = iota // The request is a form, and the response is XML.
	QueryAsJSON                 // The request is a form, and the response is JSON with the structure of that XML.
	JSON                        // The request and the response are in AWS JSON 1.0.
	SNSQuery                    // This is a variant of Query with the XML namespace, list format and error codes of SNS.
	STSQuery                    // This is a variant of Query with the XML namespace of STS.
)

func (p Protocol) isXML() bool { return p != JSON && p != QueryAsJSON }

// MaxBodyBytes is the largest request body. Escaping can turn each byte of a 1 MiB message
// into six.
const MaxBodyBytes = 7 << 20

// The headers of the protocols, in canonical form.
const (
	HeaderTarget     = "X-Amz-Target"
	HeaderRequestID  = "X-Amzn-Requestid"
	HeaderInvocation = "Amz-Sdk-Invocation-Id"
	HeaderAttempt    = "Amz-Sdk-Request"
	HeaderTrace      = "X-Amzn-Trace-Id"
)

const (
	typeJSON     = "application/x-amz-json-1.0"
	targetPrefix = "AmazonSQS."
)

// ProtocolOf determines the protocol from the headers, so that a request can be rejected before its body
// is read. It assumes that the request is for SQS. For an SNS or STS request, [Protocol.For] corrects the
// result.
func ProtocolOf(r *http.Request) Protocol {
	switch {
	case isType(r.Header.Get("Content-Type"), typeJSON) && (r.Header[HeaderTarget] != nil || r.URL.RawQuery == ""):
		return JSON
	case isType(r.Header.Get("Accept"), "application/json"):
		return QueryAsJSON
	}
	return Query
}

func isType(header, mediaType string) bool {
	name, _, _ := strings.Cut(header, ";")
	return strings.EqualFold(strings.TrimSpace(name), mediaType)
}

// ContentType returns the media type of the protocol's responses.
func (p Protocol) ContentType() string {
	switch p {
	case JSON:
		return typeJSON
	case QueryAsJSON:
		return "application/json"
	}
	return "text/xml"
}

// Target returns the action that a JSON request names in its X-Amz-Target header, or "" if there is none.
// If the header names another service, the result includes the whole header value, so that it matches no
// action.
func Target(r *http.Request) string {
	target := r.Header.Get(HeaderTarget)
	if action, ok := strings.CutPrefix(target, targetPrefix); ok || target == "" {
		return action
	}
	return "/" + target
}
