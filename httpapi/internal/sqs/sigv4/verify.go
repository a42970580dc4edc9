package sigv4

import (
	"cmp"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

const (
	timeLayout = "20060102T150405Z"
	dateLength = len("20060102")
	maxSkew    = 15 * time.Minute
	maxExpires = 7 * 24 * 60 * 60
	// maxSignedHeaders bounds the work that an unverified request causes.
	maxSignedHeaders = 64
)

// Check performs the checks that need neither the secret nor the body. It validates the request time and
// the credential scope, and checks that the essential headers are signed.
func (c *Claim) Check(r *http.Request, now time.Time) error {
	signedAt, err := time.Parse(timeLayout, c.time)
	if err != nil {
		return errors.New(headerDate + " must have the form " + timeLayout)
	}
	lifetime := maxSkew
	if c.presigned && c.expires != "" {
		seconds, err := strconv.ParseUint(c.expires, 10, 32)
		if err != nil || seconds > maxExpires {
			return fmt.Errorf("X-Amz-Expires must be 0 to %d seconds", maxExpires)
		}
		lifetime = time.Duration(seconds) * time.Second
	}
	switch date, _, _ := strings.Cut(c.scope, "/"); {
	case now.Sub(signedAt) > lifetime:
		return fmt.Errorf("signature expired: it was made at %s, and the server's time is %s", c.time, now.UTC().Format(timeLayout))
	case signedAt.Sub(now) > maxSkew:
		return fmt.Errorf("signature not yet current: it was made at %s, and the server's time is %s", c.time, now.UTC().Format(timeLayout))
	case date != c.time[:dateLength]:
		return errors.New("the date in the credential differs from " + headerDate)
	case !slices.Contains(services[:], c.Service) || !strings.HasSuffix(c.scope, "/"+terminator):
		return errors.New("the credential must be scoped to the service sqs, sns or sts")
	}
	return c.checkSignedHeaders(r)
}

func (c *Claim) checkSignedHeaders(r *http.Request) error {
	host, date, target := false, c.presigned, r.Header["X-Amz-Target"] == nil
	previous, count := "", 0
	for name := range strings.SplitSeq(c.signedHeaders, ";") {
		if count++; name <= previous || count > maxSignedHeaders || name != strings.ToLower(name) {
			return fmt.Errorf("SignedHeaders must be a sorted list of at most %d distinct lowercase names", maxSignedHeaders)
		}
		previous = name
		host, date, target = host || name == "host", date || name == "x-amz-date", target || name == "x-amz-target"
	}
	if !host || !date || !target {
		return errors.New("the signature must cover the headers Host, X-Amz-Date and X-Amz-Target")
	}
	return nil
}

var errMismatch = errors.New("the signature does not match; check the secret access key, and that no proxy changes the Host header, the path or the body")

var buffers = sync.Pool{New: func() any { return new([]byte) }}

// Verify checks the signature of a request that has passed [Claim.Check].
func (c *Claim) Verify(r *http.Request, body []byte, secret *Secret) error {
	var bodyHash [2 * sha256.Size]byte
	sum := sha256.Sum256(body)
	hex.Encode(bodyHash[:], sum[:])
	if declared := r.Header["X-Amz-Content-Sha256"]; declared != nil && declared[0] != string(bodyHash[:]) {
		return errors.New("X-Amz-Content-Sha256 is not the SHA-256 of the body")
	}
	var signature [sha256.Size]byte
	if len(c.signature) != len(bodyHash) {
		return errMismatch
	}
	if _, err := hex.Decode(signature[:], []byte(c.signature)); err != nil {
		return errMismatch
	}
	buffer := buffers.Get().(*[]byte)
	defer buffers.Put(buffer)
	b := append(c.appendCanonical((*buffer)[:0], r), bodyHash[:]...)
	sum = sha256.Sum256(b)
	b = append(append(b[:0], algorithm+"\n"...), c.time...)
	b = append(append(b, '\n'), c.scope...)
	b = hex.AppendEncode(append(b, '\n'), sum[:])
	last := &secret.last[slices.Index(services[:], c.Service)]
	key := secret.signingKey(last.Load(), c.scope)
	*buffer = key.appendSignature(b, b)
	if !hmac.Equal((*buffer)[len(b):], signature[:]) {
		return errMismatch
	}
	// Only a valid request replaces the cached key, so that forged ones cannot evict it.
	if last.Load() != key {
		last.Store(key)
	}
	return nil
}

// appendCanonical appends the canonical request, up to the hash of the body.
func (c *Claim) appendCanonical(b []byte, r *http.Request) []byte {
	b = append(append(b, r.Method...), '\n')
	b = append(appendEscaped(b, cmp.Or(r.URL.EscapedPath(), "/"), true), '\n')
	b = append(appendQuery(b, r.URL.RawQuery), '\n')
	for name := range strings.SplitSeq(c.signedHeaders, ";") {
		b = append(appendHeader(append(append(b, name...), ':'), r, name), '\n')
	}
	return append(append(append(b, '\n'), c.signedHeaders...), '\n')
}

func appendQuery(b []byte, query string) []byte {
	if query == "" {
		return b
	}
	var parameters [][2]string
	for parameter := range strings.SplitSeq(query, "&") {
		if name, value, _ := strings.Cut(parameter, "="); parameter != "" && name != "X-Amz-Signature" {
			parameters = append(parameters, [2]string{reescape(name), reescape(value)})
		}
	}
	slices.SortFunc(parameters, func(p, q [2]string) int { return slices.Compare(p[:], q[:]) })
	for i, p := range parameters {
		if i > 0 {
			b = append(b, '&')
		}
		b = append(append(append(b, p[0]...), '='), p[1]...)
	}
	return b
}

// reescape returns the canonical encoding of a query parameter's name or value. It returns malformed input
// unchanged, so that the result cannot equal the canonical encoding of any valid input.
func reescape(encoded string) string {
	text, err := url.QueryUnescape(encoded)
	if err != nil {
		return encoded
	}
	return string(appendEscaped(nil, text, false))
}

func appendEscaped(b []byte, text string, keepSlash bool) []byte {
	const digits = "0123456789ABCDEF"
	for i := range len(text) {
		switch c := text[i]; {
		case c >= 'a' && c <= 'z', c >= 'A' && c <= 'Z', c >= '0' && c <= '9', c == '-', c == '_', c == '.', c == '~', c == '/' && keepSlash:
			b = append(b, c)
		default:
			b = append(b, '%', digits[c>>4], digits[c&15])
		}
	}
	return b
}

// headers are the request headers that AWS SDKs send, in canonical form.
var headers = []string{
	"Amz-Sdk-Invocation-Id", "Amz-Sdk-Request", "Content-Type", "X-Amz-Content-Sha256", headerDate, headerToken,
	"X-Amz-Target", "X-Amz-User-Agent", "X-Amzn-Query-Mode",
}

// canonicalNames maps the lowercase form of each name in [headers] to its canonical form. Looking a name
// up here avoids the allocation of canonicalizing it.
var canonicalNames = func() map[string]string {
	names := make(map[string]string)
	for _, name := range headers {
		names[strings.ToLower(name)] = name
	}
	return names
}()

// appendHeader appends the values of the named header to b. It also handles the headers that net/http
// stores outside of r.Header.
func appendHeader(b []byte, r *http.Request, name string) []byte {
	switch name {
	case "host":
		return append(b, r.Host...)
	case "content-length":
		return strconv.AppendInt(b, r.ContentLength, 10)
	case "transfer-encoding":
		return append(b, strings.Join(r.TransferEncoding, ",")...)
	}
	canonical, known := canonicalNames[name]
	if !known {
		canonical = http.CanonicalHeaderKey(name)
	}
	for i, value := range r.Header[canonical] {
		if i > 0 {
			b = append(b, ',')
		}
		value = strings.Trim(value, " \t")
		for {
			before, after, found := strings.Cut(value, "  ")
			if b = append(b, before...); !found {
				break
			}
			b, value = append(b, ' '), strings.TrimLeft(after, " ")
		}
	}
	return b
}
