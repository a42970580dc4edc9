package push

import (
	"bytes"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"strconv"
	"strings"
	"time"
	"unicode/utf16"

	"github.com/spoolraft/spoolraft/client"
)

// SecretVariable is the environment variable that holds the signing secrets.
const SecretVariable = "SPOOLER_WEBHOOK_SECRET"

// minSecretBytes is the shortest secret that Standard Webhooks allows.
const minSecretBytes = 24

var (
	headerLine = regexp.MustCompile(`^([\w.-]+): *([!-~][ -~]*)$`)
	ownHeaders = regexp.MustCompile(`(?i)^(webhook-.*|spooler-.*|traceparent|host|content-length|transfer-encoding|connection|upgrade)$`)
)

// newTemplate returns the part of a request that is the same for all messages. Its errors do not repeat the
// address or a header's value, which may contain credentials.
func newTemplate(address string, headers []string) (*http.Request, error) {
	r, err := http.NewRequest(http.MethodPost, address, nil)
	if err != nil || r.URL.Scheme != "http" && r.URL.Scheme != "https" || r.URL.Hostname() == "" {
		return nil, errors.New("--url must be an HTTP or HTTPS address, like https://example.com/jobs")
	}
	for _, line := range headers {
		match := headerLine.FindStringSubmatch(line)
		if match == nil {
			return nil, errors.New("--header must be one line of ASCII text, like 'Name: value'")
		}
		if ownHeaders.MatchString(match[1]) {
			return nil, fmt.Errorf("--header cannot set %s, which the worker controls", match[1])
		}
		r.Header.Add(match[1], match[2])
	}
	return r, nil
}

// ParseSecrets decodes the value of [SecretVariable], which is one or more secrets separated by spaces.
func ParseSecrets(text string) (keys [][]byte, err error) {
	for secret := range strings.FieldsSeq(text) {
		key, err := base64.RawStdEncoding.DecodeString(strings.TrimRight(strings.TrimPrefix(secret, "whsec_"), "="))
		if err != nil || len(key) < minSecretBytes {
			return nil, fmt.Errorf("each secret in %s must be at least %d bytes in base64; create one with: echo whsec_$(openssl rand -base64 32)", SecretVariable, minSecretBytes)
		}
		keys = append(keys, key)
	}
	if keys == nil {
		return nil, fmt.Errorf("%s is empty; to send unsigned requests, unset it", SecretVariable)
	}
	return keys, nil
}

func (s *Service) request(ctx context.Context, d *client.Delivery) *http.Request {
	r, _ := http.NewRequestWithContext(ctx, http.MethodPost, s.config.URL, bytes.NewReader(d.Payload)) // New has checked the address.
	r.Header = s.header.Clone()
	id, timestamp := s.webhookID(d), strconv.FormatInt(time.Now().Unix(), 10)
	stableID, _ := d.StableID() // A node always sends one.
	values := map[string]string{
		"Content-Type":               "application/octet-stream",
		"User-Agent":                 "spoolraft",
		"Webhook-Id":                 id,
		"Webhook-Timestamp":          timestamp,
		"Webhook-Signature":          sign(s.config.Keys, id, timestamp, d.Payload),
		"Spooler-Spool":              s.config.Spool,
		"Spooler-Queue":              s.config.Queue,
		"Spooler-Message-Id":         d.ID,
		"Spooler-Stable-Id":          stableID,
		"Spooler-Message-Retries":    strconv.Itoa(d.Retries),
		"Spooler-Message-Created-At": d.CreatedAt.UTC().Format(time.RFC3339Nano),
		"Spooler-Attributes":         "{}",
		"Spooler-Group":              d.Group,
		"Spooler-Tenant":             d.Tenant,
		"Spooler-Topic":              d.Topic,
		"Spooler-Publish-Id":         d.PublishID,
		"Spooler-Reason":             url.PathEscape(d.Reason),
		"Traceparent":                d.Traceparent,
	}
	if json.Valid(d.Payload) {
		values["Content-Type"] = "application/json"
	}
	if len(d.Attributes) > 0 {
		values["Spooler-Attributes"] = asciiJSON(d.Attributes)
	}
	if d.MovedFrom.Queue != "" {
		values["Spooler-Moved-From"] = asciiJSON(d.MovedFrom)
	}
	for name, value := range values {
		if value != "" && r.Header.Get(name) == "" {
			r.Header.Set(name, value)
		}
	}
	return r
}

// webhookID returns the id by which a service recognizes a repeated message. The message's own id would not
// do, because a new cluster uses the same ids again, and the service would drop its messages as duplicates.
// It uses the id and time of the first send, so a redrive does not change it. The result must stay the same
// in every release.
func (s *Service) webhookID(d *client.Delivery) string {
	id, createdAt := d.ID, d.CreatedAt
	if d.FirstID != "" {
		id, createdAt = d.FirstID, d.FirstCreatedAt
	}
	sum := sha256.Sum256(fmt.Appendf(nil, "%s/%s/%s/%d", s.config.Spool, s.config.Queue, id, createdAt.UnixMilli()))
	return fmt.Sprintf("msg_%x", sum[:16])
}

// sign returns a Standard Webhooks signature for each key.
func sign(keys [][]byte, id, timestamp string, body []byte) string {
	var signatures []string
	for _, key := range keys {
		mac := hmac.New(sha256.New, key)
		fmt.Fprintf(mac, "%s.%s.", id, timestamp)
		mac.Write(body)
		signatures = append(signatures, "v1,"+base64.StdEncoding.EncodeToString(mac.Sum(nil)))
	}
	return strings.Join(signatures, " ")
}

// asciiJSON encodes v with printable ASCII characters only, so that any text is safe in a header.
func asciiJSON(v any) string {
	encoded, _ := json.Marshal(v) // The values were decoded from a response, so they encode.
	var b strings.Builder
	for _, unit := range utf16.Encode(bytes.Runes(encoded)) {
		if unit <= '~' {
			b.WriteByte(byte(unit))
		} else {
			fmt.Fprintf(&b, `\u%04x`, unit)
		}
	}
	return b.String()
}
