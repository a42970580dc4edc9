package parts

import (
	"cmp"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"net/http"
	"slices"
	"strings"
	"time"
)

// Signer signs SQS requests with AWS Signature Version 4, for tests that cannot use an SDK.
// Its requests must have no query, and a path that needs no escaping.
type Signer struct {
	id, time, scope string
	key             []byte
}

// NewSigner returns a signer for SQS that dates its requests with the given time.
func NewSigner(accessKeyID, secret string, at time.Time) *Signer {
	return NewSignerFor("sqs", accessKeyID, secret, at)
}

// NewSignerFor is like [NewSigner], but signs for the given service, such as "sns".
func NewSignerFor(service, accessKeyID, secret string, at time.Time) *Signer {
	s := &Signer{id: accessKeyID, time: at.UTC().Format("20060102T150405Z"), key: []byte("AWS4" + secret)}
	s.scope = s.time[:8] + "/us-east-1/" + service + "/aws4_request"
	for part := range strings.SplitSeq(s.scope, "/") {
		s.key = authenticate(s.key, part)
	}
	return s
}

func authenticate(key []byte, text string) []byte {
	mac := hmac.New(sha256.New, key)
	mac.Write([]byte(text))
	return mac.Sum(nil)
}

func hexDigest(text string) string {
	sum := sha256.Sum256([]byte(text))
	return hex.EncodeToString(sum[:])
}

// Sign signs the host and every header that the request has.
func (s *Signer) Sign(r *http.Request, body string) {
	r.Header.Set("X-Amz-Date", s.time)
	lines := [][2]string{{"host", cmp.Or(r.Host, r.URL.Host)}}
	for name, values := range r.Header {
		lines = append(lines, [2]string{strings.ToLower(name), values[0]})
	}
	slices.SortFunc(lines, func(a, b [2]string) int { return strings.Compare(a[0], b[0]) })
	var canonical strings.Builder
	canonical.WriteString(r.Method + "\n" + cmp.Or(r.URL.Path, "/") + "\n\n")
	names := make([]string, len(lines))
	for i, line := range lines {
		names[i] = line[0]
		canonical.WriteString(line[0] + ":" + line[1] + "\n")
	}
	signed := strings.Join(names, ";")
	canonical.WriteString("\n" + signed + "\n" + hexDigest(body))
	signature := authenticate(s.key, "AWS4-HMAC-SHA256\n"+s.time+"\n"+s.scope+"\n"+hexDigest(canonical.String()))
	r.Header.Set("Authorization", "AWS4-HMAC-SHA256 Credential="+s.id+"/"+s.scope+", SignedHeaders="+signed+", Signature="+hex.EncodeToString(signature))
}
