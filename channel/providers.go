package channel

import (
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"hash"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"
)

// signatureForm describes the webhooks of a provider. All header names are canonical.
type signatureForm struct {
	headers []string      // headers that can hold the signature; the first one present is used
	covered []string      // headers that are signed along with the body
	event   []string      // headers that describe the event
	keys    []string      // the headers or paths that can hold an event's id; the first one present is used
	window  time.Duration // covers the provider's last retry
	// read parses a signature. values[0] is the value of the signature header. It is followed by the value of
	// each header that the covered field lists.
	read          func(values []string) (s signed, ok bool)
	hash          func() hash.Hash // nil for SHA-256
	encodedSecret bool             // the secret is whsec_ followed by base64
	challenges    bool             // the provider may verify the endpoint with challengeHeader
	handshake     func(d *Delivery) (response []byte, ok bool)
	showsResponse bool   // the provider shows the response to a user
	formField     string // the field that holds the event if the body is a form
}

const day = 24 * time.Hour

var signatureForms = map[string]signatureForm{
	"github": {
		keys: []string{"X-Github-Delivery"}, window: 4 * day, formField: "payload",
		headers: []string{"X-Hub-Signature-256"},
		event:   []string{"X-Github-Event", "X-Github-Delivery", "X-Github-Hook-Id", "X-Github-Hook-Installation-Target-Type", "X-Github-Hook-Installation-Target-Id"},
		read:    func(values []string) (signed, bool) { return oneCode(values[0], "sha256=", hex.DecodeString) },
	},
	"shopify": {
		keys: []string{"X-Shopify-Webhook-Id", "Shopify-Webhook-Id"}, window: day,
		headers: []string{"X-Shopify-Hmac-Sha256", "Shopify-Hmac-Sha256"},
		event: []string{
			"X-Shopify-Topic", "X-Shopify-Sub-Topic", "X-Shopify-Name", "X-Shopify-Shop-Domain", "X-Shopify-Api-Version",
			"X-Shopify-Webhook-Id", "X-Shopify-Event-Id", "X-Shopify-Triggered-At", "X-Shopify-Test",
			// Deliveries of Shopify Events use these headers instead.
			"Shopify-Topic", "Shopify-Action", "Shopify-Handle", "Shopify-Resource-Id", "Shopify-Shop-Domain", "Shopify-Api-Version",
			"Shopify-Webhook-Id", "Shopify-Event-Id", "Shopify-Triggered-At",
		},
		read: func(values []string) (signed, bool) { return oneCode(values[0], "", base64.StdEncoding.DecodeString) },
	},
	"slack": {
		keys: []string{"$.event_id"}, window: 2 * day, showsResponse: true,
		headers: []string{"X-Slack-Signature"}, covered: []string{"X-Slack-Request-Timestamp"},
		event: []string{"X-Slack-Retry-Num", "X-Slack-Retry-Reason"},
		read:  readSlack, handshake: slackChallenge,
	},
	"standard-webhooks": {
		keys: []string{"Webhook-Id"}, window: 4 * day,
		headers: []string{"Webhook-Signature"}, covered: []string{"Webhook-Id", "Webhook-Timestamp"},
		read: readStandard, encodedSecret: true, challenges: true,
	},
	"stripe": {
		keys: []string{"$.id"}, window: 4 * day,
		headers: []string{"Stripe-Signature"}, read: readStripe,
	},
	"svix": {
		keys: []string{"Svix-Id"}, window: 4 * day,
		headers: []string{"Svix-Signature"}, covered: []string{"Svix-Id", "Svix-Timestamp"},
		read: readStandard, encodedSecret: true,
	},
}

// eventIn returns the JSON that a delivery of this provider has wrapped in a form, or nil.
func (f signatureForm) eventIn(d *Delivery) []byte {
	isForm := strings.HasPrefix(d.Header.Get(contentType), "application/x-www-form-urlencoded")
	if f.formField == "" || !isForm || d.Record != nil {
		return nil
	}
	form, _ := url.ParseQuery(string(d.Body)) // A malformed field is left out.
	if event := []byte(form.Get(f.formField)); json.Valid(event) {
		return event
	}
	return nil
}

// forwarded returns the headers that a channel for this provider forwards by default.
func (f signatureForm) forwarded() []string {
	all := slices.Concat([]string{contentType}, f.event, f.covered, f.headers)
	return slices.DeleteFunc(all, func(name string) bool { return slices.Contains(neverForwarded, name) })
}

// describesEvent reports whether the named header is one that the webhook provider sets. Such a header
// describes the event and may be signed, so it must be forwarded unchanged. The result is false if s is
// nil.
func (s *Signature) describesEvent(name string) bool {
	return s != nil && slices.Contains(s.form().forwarded(), name)
}

// isHeader reports whether a header holds this signature or that of any known provider. s may be nil.
func (s *Signature) isHeader(name string) bool {
	return isSignatureHeader(name) || s != nil && slices.Contains(s.form().headers, name)
}

func isSignatureHeader(name string) bool {
	for _, form := range signatureForms {
		if slices.Contains(form.headers, name) {
			return true
		}
	}
	return false
}

func oneCode(value, label string, decode func(string) ([]byte, error)) (signed, bool) {
	text, ok := strings.CutPrefix(value, label)
	code, err := decode(text)
	return signed{codes: [][]byte{code}}, ok && err == nil
}

func unixTime(text string) (time.Time, bool) {
	seconds, err := strconv.ParseInt(text, 10, 64)
	return time.Unix(seconds, 0), err == nil
}

// readStripe parses a header of the form "t=1700000000,v1=HEX". During a rotation of secrets, the header
// has one v1 entry for each secret. Entries of other versions are weaker and are ignored.
func readStripe(values []string) (s signed, ok bool) {
	for item := range strings.SplitSeq(values[0], ",") {
		switch name, text, _ := strings.Cut(strings.TrimSpace(item), "="); name {
		case "t":
			if s.at, ok = unixTime(text); !ok || s.prefix != "" {
				return s, false
			}
			s.prefix = text + "."
		case "v1":
			code, err := hex.DecodeString(text)
			if err != nil {
				return s, false
			}
			s.codes = append(s.codes, code)
		}
	}
	return s, s.prefix != "" && len(s.codes) > 0
}

// readStandard parses a Standard Webhooks header of the form "v1,BASE64 v1,BASE64". During a rotation of
// secrets, the header has one v1 entry for each secret. Asymmetric signatures are ignored.
func readStandard(values []string) (s signed, ok bool) {
	signatures, id, timestamp := values[0], values[1], values[2]
	for item := range strings.FieldsSeq(signatures) {
		if one, ok := oneCode(item, "v1,", base64.StdEncoding.DecodeString); ok {
			s.codes = append(s.codes, one.codes...)
		}
	}
	s.prefix = id + "." + timestamp + "."
	s.at, ok = unixTime(timestamp)
	return s, ok && id != "" && len(s.codes) > 0
}

// readSlack parses a header of the form "v0=HEX".
func readSlack(values []string) (signed, bool) {
	s, hasCode := oneCode(values[0], "v0=", hex.DecodeString)
	at, hasTime := unixTime(values[1])
	s.prefix, s.at = "v0:"+values[1]+":", at
	return s, hasCode && hasTime
}

// slackChallenge responds to the request by which Slack verifies an Events API URL.
func slackChallenge(d *Delivery) ([]byte, bool) {
	var request struct{ Type, Challenge string }
	if json.Unmarshal(d.Body, &request) != nil || request.Type != "url_verification" {
		return nil, false
	}
	d.Response.set(contentType, "text/plain")
	return []byte(request.Challenge), true
}
