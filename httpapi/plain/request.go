package plain

import (
	"bytes"
	"context"
	"net/http"
	"net/textproto"
	"net/url"
	"slices"
	"strconv"
	"strings"
)

// request is a parser for "plain" requests, which this package serves on a fast path that bypasses
// net/http's server. A plain request is a POST to a path under spoolPath or to the SQS API, in the form
// that common HTTP libraries send. The parser reuses one [http.Request] and its parts for all requests of
// a connection.
type request struct {
	*http.Request
	url         url.URL
	body        body
	values      [maxHeaders]string // the backing array of the header's slices
	headerNames map[string]string  // see [namesOf]
}

type body struct{ bytes.Reader }

func (*body) Close() error { return nil }

// HasArrived reports whether r is a fast-path request with a body. Such a body is already completely in
// memory.
func HasArrived(r *http.Request) bool {
	_, ok := r.Body.(*body)
	return ok
}

const (
	maxHeaders = 16
	onlyMethod = "POST "
	spoolPath  = "/v1/spools/"
	sqsPath    = "/"
	onlyProto  = " HTTP/1.1"
)

func newRequest(ctx context.Context, remote string, headerNames map[string]string) *request {
	p := &request{headerNames: headerNames}
	p.Request = (&http.Request{
		Method: http.MethodPost,
		URL:    &p.url,
		Proto:  "HTTP/1.1", ProtoMajor: 1, ProtoMinor: 1,
		Header:     make(http.Header), // Most requests have few headers, and a large map is expensive to clear.
		RemoteAddr: remote,
	}).WithContext(ctx)
	return p
}

// read parses the request at the start of b and returns its length. It returns 0 if this package's fast
// path cannot serve the request, which must then go to net/http. A result above len(b) means that the body
// is incomplete, and that the request cannot be used yet. The parsed request equals what
// [http.ReadRequest] returns for the same bytes. Its body points into b.
func (p *request) read(b []byte) (size int) {
	if !bytes.HasPrefix(b, []byte(onlyMethod+spoolPath)) && !bytes.HasPrefix(b, []byte(onlyMethod+sqsPath+onlyProto)) {
		return 0
	}
	end := bytes.Index(b, []byte("\r\n\r\n"))
	if end < 0 {
		return 0
	}
	line, fields, _ := strings.Cut(string(b[:end+2]), "\r\n")
	target, ok := strings.CutSuffix(line[len(onlyMethod):], onlyProto)
	if !ok || !consistsOf(target, inTarget) || strings.HasSuffix(target, "?") {
		return 0
	}
	p.RequestURI = target
	p.url.Path, p.url.RawQuery, _ = strings.Cut(target, "?")
	if !p.readFields(fields) {
		return 0
	}
	head := end + 4
	if p.ContentLength > int64(maxWholeBytes-head) {
		return 0
	}
	if size = head + int(p.ContentLength); size > len(b) {
		return size
	}
	p.body.Reset(nil)
	p.Body = http.NoBody
	if p.ContentLength > 0 {
		p.body.Reset(b[head:size])
		p.Body = &p.body
	}
	return size
}

// readFields parses the header lines, each of which ends with CRLF.
func (p *request) readFields(lines string) bool {
	clear(p.Header)
	p.Host, p.ContentLength = "", 0
	count := 0
	for lines != "" {
		var line string
		line, lines, _ = strings.Cut(lines, "\r\n")
		name, value, ok := strings.Cut(line, ":")
		name, value = p.canonicalName(name), strings.Trim(value, " \t")
		if !ok || name == "" || !consistsOf(value, inValue) || count == maxHeaders {
			return false
		}
		switch name {
		case "Host":
			if p.Host != "" || value == "" || !consistsOf(value, inHost) {
				return false
			}
			p.Host = value
			continue
		case "Content-Length":
			length, err := strconv.ParseUint(value, 10, 31)
			if err != nil {
				return false
			}
			p.ContentLength = int64(length)
		case "Connection":
			if value != "keep-alive" {
				return false
			}
		case "Expect", "Pragma", "Trailer", "Transfer-Encoding", "Upgrade":
			return false // net/http gives these headers a special meaning.
		}
		p.values[count] = value
		p.Header[name] = p.values[count : count+1 : count+1]
		if count++; len(p.Header) != count {
			return false // The header is repeated.
		}
	}
	return p.Host != ""
}

// namesOf maps the canonical and lowercase forms of well-known header names to the canonical form, so
// that these names need no validation. It includes the headers of common HTTP libraries and the given
// names.
func namesOf(more []string) map[string]string {
	names := make(map[string]string)
	common := []string{"Accept", "Accept-Encoding", "Authorization", "Connection", "Content-Length", "Content-Type", "Host", "User-Agent"}
	for _, name := range slices.Concat(common, more) {
		names[name], names[strings.ToLower(name)] = name, name
	}
	return names
}

// canonicalName returns the canonical form of a header name, or "" if the name is invalid.
func (p *request) canonicalName(name string) string {
	if known := p.headerNames[name]; known != "" {
		return known
	}
	if !consistsOf(name, inName) {
		return ""
	}
	return textproto.CanonicalMIMEHeaderKey(name)
}

// Each of these bits marks a character as allowed in one part of a request: the target, the host, a header
// name or a header value. They apply to the fast path, which bypasses net/http's server.
const (
	inTarget uint8 = 1 << iota
	inHost
	inName
	inValue
)

var places = func() (places [256]uint8) {
	const alphanumeric = "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz"
	for place, others := range map[uint8]string{inTarget: "/_:-.?=&", inHost: ".:-[]", inName: "-_"} {
		for _, c := range alphanumeric + others {
			places[c] |= place
		}
	}
	for c := ' '; c <= '~'; c++ {
		places[c] |= inValue
	}
	return places
}()

func consistsOf(s string, place uint8) bool {
	for i := range len(s) {
		if places[s[i]]&place == 0 {
			return false
		}
	}
	return true
}
