package sqs

import (
	"crypto/sha256"
	"encoding/xml"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
)

// This file makes the requests that an SDK cannot make: requests in the query protocol, with invalid
// parameters, or with chosen headers.

const (
	jsonType  = "application/x-amz-json-1.0"
	formType  = "application/x-www-form-urlencoded"
	namespace = "http://queue.amazonaws.com/doc/2012-11-05/"
)

// apiError describes an expected error. The JSON protocol identifies the error by its shape name, and the
// query protocol by its code. Both use the same HTTP status.
type apiError struct {
	shape, code string
	status      int
}

func plain(shape string, status int) apiError { return apiError{shape, shape, status} }
func prefixed(shape string) apiError          { return apiError{shape, "AWS.SimpleQueueService." + shape, 400} }

var (
	noQueue          = apiError{"QueueDoesNotExist", "AWS.SimpleQueueService.NonExistentQueue", 400}
	nameExists       = apiError{"QueueNameExists", "QueueAlreadyExists", 400}
	invalidValue     = apiError{"InvalidParameterValueException", "InvalidParameterValue", 400}
	missingParameter = apiError{"MissingRequiredParameterException", "MissingParameter", 400}
	accessDenied     = apiError{"AccessDeniedException", "AccessDenied", 403}
	badSignature     = apiError{"InvalidSignatureException", "SignatureDoesNotMatch", 403}
	unknownClient    = apiError{"UnrecognizedClientException", "InvalidClientTokenId", 403}
	attributeName    = plain("InvalidAttributeName", 400)
	attributeValue   = plain("InvalidAttributeValue", 400)
	invalidContents  = plain("InvalidMessageContents", 400)
	invalidAction    = plain("InvalidAction", 400)
	invalidHandle    = plain("ReceiptHandleIsInvalid", 404)
	notFound         = plain("ResourceNotFoundException", 404)
)

// protocol builds an unsigned request, and returns it with its body.
type protocol func(t testing.TB, target, action string, parameters object) (*http.Request, string)

var protocols = map[string]protocol{"json": jsonRequest, "query": queryRequest}

func jsonRequest(t testing.TB, target, action string, parameters object) (*http.Request, string) {
	body := toJSON(parameters)
	return post(t, target, body, "Content-Type", jsonType, "X-Amz-Target", "AmazonSQS."+action), body
}

func queryRequest(t testing.TB, target, action string, parameters object) (*http.Request, string) {
	body := form(action, parameters).Encode()
	return post(t, target, body, "Content-Type", formType), body
}

func post(t testing.TB, target, body string, headers ...string) *http.Request {
	r, err := http.NewRequestWithContext(t.Context(), "POST", target, strings.NewReader(body))
	check(t, err)
	for name, value := range pairs(headers...) {
		r.Header.Set(name, value)
	}
	return r
}

// form converts the parameters of a JSON request to the form fields of the query protocol.
func form(action string, parameters object) url.Values {
	values := url.Values{"Action": {action}, "Version": {"2012-11-05"}}
	var add func(prefix string, members object)
	item := func(name string, value any) {
		switch value := value.(type) {
		case object:
			add(name+".", value)
		case *string:
			values.Set(name, *value)
		default:
			values.Set(name, fmt.Sprint(value))
		}
	}
	add = func(prefix string, members object) {
		for name, value := range members {
			singular := prefix + strings.TrimSuffix(strings.NewReplacer("Entries", action+"RequestEntry", "tags", "Tags", "Actions", "ActionNames").Replace(name), "s")
			switch value := value.(type) {
			case list:
				for i, v := range value {
					item(fmt.Sprint(singular, ".", i+1), v)
				}
			case object:
				keyName := "Name"
				if singular == "Tag" {
					keyName = "Key"
				}
				for i, key := range slices.Sorted(maps.Keys(value)) {
					item(fmt.Sprint(singular, ".", i+1, ".", keyName), key)
					item(fmt.Sprint(singular, ".", i+1, ".Value"), value[key])
				}
			default:
				item(prefix+name, value)
			}
		}
	}
	add("", parameters)
	return values
}

func hexSHA256(text string) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(text))) }

// sign signs a request with the SDK's signer.
func (s *session) sign(r *http.Request, body string) *http.Request {
	return s.signAt(r, body, time.Now())
}

func (s *session) signAt(r *http.Request, body string, at time.Time) *http.Request {
	check(s, v4.NewSigner().SignHTTP(s.Context(), s.credentials, r, hexSHA256(body), "sqs", region, at))
	return r
}

// call makes a signed request in protocol p, and adds the given headers to it.
func (s *session) call(p protocol, action string, parameters object, headers ...string) response {
	s.Helper()
	return s.callAt(s.node.sqs+"/", p, action, parameters, headers...)
}

func (s *session) callAt(target string, p protocol, action string, parameters object, headers ...string) response {
	s.Helper()
	return available(s, func() *http.Request {
		r, body := p(s, target, action, parameters)
		for name, value := range pairs(headers...) {
			if name == "Host" {
				r.Host = value
			} else {
				r.Header.Set(name, value)
			}
		}
		return s.sign(r, body)
	})
}

// ok fails the test unless the request succeeded.
func (r response) ok(t testing.TB) response {
	t.Helper()
	if r.status != http.StatusOK {
		t.Fatalf("got %v, want 200", r)
	}
	return r
}

// fields returns the members of a successful JSON response.
func (r response) fields(t testing.TB) (members object) {
	t.Helper()
	r.ok(t).decode(t, &members)
	return members
}

// failed checks the status, the headers and the body of an error in the named protocol.
func (r response) failed(t testing.TB, protocol string, want apiError) {
	t.Helper()
	if r.status != want.status {
		t.Errorf("got %v, want %d %s", r, want.status, want.code)
		return
	}
	fault, requestID := "Sender", r.header.Get("X-Amzn-Requestid")
	if want.status >= 500 {
		fault = "Receiver"
	}
	if requestID == "" || r.header.Get("Date") == "" {
		t.Errorf("the request ID or the date is missing: %v", r.header)
	}
	var message string
	if protocol == "json" {
		var got struct {
			Type    string `json:"__type"`
			Message string
		}
		r.decode(t, &got)
		message = got.Message
		equal(t, "Content-Type", r.header.Get("Content-Type"), jsonType)
		equal(t, "__type of "+message, got.Type, "com.amazonaws.sqs#"+want.shape)
		equal(t, "x-amzn-query-error", r.header.Get("X-Amzn-Query-Error"), want.code+";"+fault)
	} else {
		got := r.xml(t, "ErrorResponse")
		message = got.text("Error", "Message")
		equal(t, "code of "+message, got.text("Error", "Code"), want.code)
		equal(t, "type", got.text("Error", "Type"), fault)
		equal(t, "request ID", got.text("RequestId"), requestID)
	}
	if message == "" {
		t.Errorf("the error has no message: %v", r)
	}
}

// element is any XML element.
type element struct {
	XMLName  xml.Name
	Text     string    `xml:",chardata"`
	Children []element `xml:",any"`
}

func (r response) xml(t testing.TB, rootName string) (e element) {
	t.Helper()
	if err := xml.Unmarshal([]byte(r.body), &e); err != nil || !strings.HasPrefix(r.header.Get("Content-Type"), "text/xml") {
		t.Fatalf("the response is not text/xml (%v): %v", err, r)
	}
	equal(t, "root element", e.XMLName, xml.Name{Space: namespace, Local: rootName})
	return e
}

// all returns the descendants at a path of names.
func (e element) all(path ...string) (found []element) {
	if len(path) == 0 {
		return []element{e}
	}
	for _, child := range e.Children {
		if child.XMLName.Local == path[0] {
			found = append(found, child.all(path[1:]...)...)
		}
	}
	return found
}

// text returns the text of all descendants at a path of names, joined by commas.
func (e element) text(path ...string) string {
	var texts []string
	for _, found := range e.all(path...) {
		texts = append(texts, found.Text)
	}
	return strings.Join(texts, ",")
}

// query calls an action in the query protocol and returns its result element, if any.
func (s *session) query(action string, parameters object) element {
	s.Helper()
	got := s.call(queryRequest, action, parameters).ok(s)
	e := got.xml(s, action+"Response")
	equal(s, "request ID", e.text("ResponseMetadata", "RequestId"), got.header.Get("X-Amzn-Requestid"))
	if results := e.all(action + "Result"); len(results) > 0 {
		return results[0]
	}
	return element{}
}
