package channel

import (
	"fmt"
	"net/http"
	"net/textproto"
	"slices"
	"strings"
)

const maxPassedHeaders = 32

// PassedResponse configures an http step to pass its response on. The client that called the channel then
// gets the status and selected headers of the response that the step received.
type PassedResponse struct {
	Headers []string // canonical header names
	// FinalStatuses are the 3xx and 4xx statuses that complete a delivery instead of failing it.
	FinalStatuses []int
}

// ownHeaders are the response headers that each server sets for itself, so a step may not pass them on.
var ownHeaders = []string{"Cache-Control", "Connection", "Content-Length", "Date", "Keep-Alive", "Proxy-Connection", "Te", "Trailer", "Transfer-Encoding", "Upgrade", "X-Request-Id"}

func (p *PassedResponse) of(r *http.Response) (a Response) {
	if p == nil {
		return a
	}
	a = Response{Status: r.StatusCode, Header: http.Header{}}
	for _, name := range p.Headers {
		if values := r.Header[name]; len(values) > 0 {
			a.Header[name] = values
		}
	}
	return a
}

func (p *PassedResponse) isFinal(status int) bool {
	return p != nil && slices.Contains(p.FinalStatuses, status)
}

func (a *Response) set(name, value string) {
	if a.Header == nil {
		a.Header = http.Header{}
	}
	a.Header.Set(name, value)
}

func (p *parser) passedResponse(at string, raw []byte) *PassedResponse {
	a := &PassedResponse{}
	passes := func(name string) bool {
		return isFieldName(name) && !slices.Contains(ownHeaders, textproto.CanonicalMIMEHeaderKey(name))
	}
	p.object(at, raw, fields{
		"headers": func(at string, raw []byte) {
			a.Headers = p.texts(at, raw, maxPassedHeaders, passes, "a valid header name other than "+strings.Join(ownHeaders, ", "))
		},
		"final_statuses": func(at string, raw []byte) { a.FinalStatuses = p.finalStatuses(at, raw) },
	})
	for i, name := range a.Headers {
		a.Headers[i] = textproto.CanonicalMIMEHeaderKey(name)
	}
	return a
}

func (p *parser) finalStatuses(at string, raw []byte) []int {
	items := p.array(at, raw)
	if len(items) == 0 {
		p.fail(at, "must have at least one status")
	}
	statuses := make([]int, len(items))
	for i, item := range items {
		at := fmt.Sprintf("%s[%d]", at, i)
		p.integer(&statuses[i], 300, 499)(at, item)
		if statuses[i] == http.StatusNotModified || slices.Contains(slices.Concat(busyStatuses, noResponseStatuses), statuses[i]) {
			p.fail(at, "must not be 304, 408 or 429, which do not report the result of a request")
		}
	}
	return statuses
}
