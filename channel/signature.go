package channel

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"
)

const (
	// signatureTolerance is how far the timestamp of a signature may be from the node's clock.
	signatureTolerance = 5 * time.Minute
	maxSecrets         = 8 // per channel

	challengeHeader = "Webhook-Challenge"
)

// Signature authenticates webhook senders, which sign the body instead of presenting an
// API key.
type Signature struct {
	Form    string
	Secrets []Secret // any of them is accepted, so that secrets can be rotated

	general *signatureForm // set for the form "hmac"
}

// form returns the zero form if s is nil.
func (s *Signature) form() signatureForm {
	switch {
	case s == nil:
		return signatureForm{}
	case s.general != nil:
		return *s.general
	}
	return signatureForms[s.Form]
}

// In reports whether a delivery has the header of this signature, whatever its value.
func (s *Signature) In(h http.Header) bool {
	return slices.ContainsFunc(s.form().headers, func(name string) bool { return len(h[name]) > 0 })
}

// signed is a parsed signature. It is valid if one of the values in codes is the HMAC of the prefix
// followed by the request body.
type signed struct {
	codes  [][]byte
	prefix string    // what the HMAC covers ahead of the body; "" if only the body is signed
	at     time.Time // the timestamp in the prefix
}

// HasSignature reports whether a delivery has the signature header of any provider.
func HasSignature(h http.Header) bool {
	for name, values := range h {
		if len(values) > 0 && isSignatureHeader(name) {
			return true
		}
	}
	return false
}

// read parses the signature of a delivery. It rejects a signature that is invalid regardless of the
// body.
func (s *Signature) read(h http.Header, now time.Time) (signed, error) {
	form := s.form()
	header := form.headers[max(0, slices.IndexFunc(form.headers, func(name string) bool { return len(h[name]) > 0 }))]
	values := make([]string, 0, 1+len(form.covered))
	for _, name := range append([]string{header}, form.covered...) {
		if len(h[name]) != 1 {
			return signed{}, badSignature(fmt.Sprintf("The delivery has %d %s headers, but this channel requires exactly one", len(h[name]), name))
		}
		values = append(values, strings.TrimSpace(h[name][0]))
	}
	got, ok := form.read(values)
	if !ok && s.general != nil {
		return signed{}, badSignature("The " + header + " header does not have the prefix and the encoding that this channel expects")
	}
	if !ok {
		return signed{}, badSignature("The signature headers are not in the " + s.Form + " format")
	}
	if got.prefix != "" && now.Sub(got.at).Abs() > signatureTolerance {
		return signed{}, badSignature(fmt.Sprintf("The signature's timestamp, %s, is more than %v from this server's clock, which reads %s",
			got.at.UTC().Format(time.RFC3339), signatureTolerance, now.UTC().Format(time.RFC3339)))
	}
	return got, nil
}

// check verifies a signature of the body against each secret. It returns the HMAC key that matches, or a
// refusal if none does.
func (s *Signature) check(got signed, body []byte) ([]byte, error) {
	for _, secret := range s.Secrets {
		key, err := s.key(secret)
		if err != nil {
			continue
		}
		right := s.sign(key, []byte(got.prefix), body)
		if slices.ContainsFunc(got.codes, func(code []byte) bool { return hmac.Equal(code, right) }) {
			return key, nil
		}
	}
	return nil, badSignature("The signature does not match the body under any of this channel's secrets")
}

func (s *Signature) sign(key []byte, parts ...[]byte) []byte {
	hash := s.form().hash
	if hash == nil {
		hash = sha256.New
	}
	mac := hmac.New(hash, key)
	for _, part := range parts {
		mac.Write(part)
	}
	return mac.Sum(nil)
}

// key returns the HMAC key that a secret holds. It rejects an empty key, because anyone could sign with
// it.
func (s *Signature) key(secret Secret) ([]byte, error) {
	value, err := secret.Value()
	if err != nil {
		return nil, err
	}
	key := []byte(value)
	if s.form().encodedSecret {
		if key, err = base64.RawStdEncoding.DecodeString(strings.TrimRight(strings.TrimPrefix(value, "whsec_"), "=")); err != nil {
			return nil, fmt.Errorf("the variable in %s must hold whsec_ followed by base64", string(secret))
		}
	}
	if len(key) == 0 {
		return nil, fmt.Errorf("the variable in %s is empty in this node's environment", string(secret))
	}
	return key, nil
}

// Missing returns an error if a secret is missing or unusable on this node. It returns nil if s is nil.
func (s *Signature) Missing() error {
	if s == nil {
		return nil
	}
	for _, secret := range s.Secrets {
		if _, err := s.key(secret); err != nil {
			return err
		}
	}
	return nil
}

// expectSignature replaces d.Authenticate, so that the signature of the body authenticates the delivery in
// place of an API key. It reads the body now, before the rate limit is applied. Otherwise an
// unauthenticated sender could hold a rate limit token by sending its body slowly.
func (ch *Channel) expectSignature(d *Delivery) error {
	got, err := ch.config.Signature.read(d.Header, ch.env.Now())
	if err != nil {
		return err
	}
	d.Webhook = true
	if d.Read != nil {
		if err = d.Read(ch.config.MaxBodyBytes); err != nil {
			return err
		}
	}
	d.Read = nil
	d.Authenticate = func() error {
		if _, err := ch.config.Signature.check(got, d.Body); err != nil || d.Admit == nil {
			return err
		}
		return d.Admit()
	}
	return ch.checkBody(d.Body)
}

// isChallenge reports whether a request is a Standard Webhooks challenge, with which a sender verifies
// that this endpoint has the signing secret.
func (ch *Channel) isChallenge(d *Delivery) bool {
	return ch.config.Signature.form().challenges && d.Header.Get(challengeHeader) != ""
}

// respondToChallenge responds to an endpoint verification by proving that the channel has the secret. It
// uses the secret that signed the request, or else the channel's last secret.
//
// The Standard Webhooks extension requires a response even if the request has no valid signature.
// Responding is safe, because the proof is signed with a key derived from the secret, and not with the key
// that signs events.
func (ch *Channel) respondToChallenge(d *Delivery) error {
	d.Webhook = true
	if d.Read != nil {
		if err := d.Read(ch.config.MaxBodyBytes); err != nil {
			return err
		}
	}
	s := ch.config.Signature
	got, _ := s.read(d.Header, ch.env.Now()) // ignore the error: the result then holds no HMACs, so it matches no secret
	key, err := s.check(got, d.Body)
	if err != nil {
		if key, _ = s.key(s.Secrets[len(s.Secrets)-1]); key == nil {
			return err
		}
	}
	proof := s.sign(s.sign(key, []byte("wev-v1")), []byte(d.Header.Get(challengeHeader)))
	d.Response.set("Webhook-Challenge-Response", "v1,"+base64.StdEncoding.EncodeToString(proof))
	return nil
}

// handshake reports whether d is a request by which a webhook provider tests the channel's URL, and
// returns the response to it. The delivery must already be authenticated. Such a request is not an event,
// so the channel does not run its workflow for it.
func (ch *Channel) handshake(d *Delivery) (response []byte, ok bool) {
	if ch.config.Signature == nil || d.Record != nil {
		return nil, false
	}
	if respond := ch.config.Signature.form().handshake; respond != nil {
		return respond(d)
	}
	return nil, false
}

func (p *parser) signature(at string, raw []byte) *Signature {
	s := &Signature{}
	forms := append(slices.Sorted(maps.Keys(signatureForms)), generalForm)
	known := fields{
		"form": p.text(&s.Form, func(form string) bool { return slices.Contains(forms, form) }, "one of "+strings.Join(forms, ", ")),
		"secrets": func(at string, raw []byte) {
			items := p.array(at, raw)
			if len(items) < 1 || len(items) > maxSecrets {
				p.fail(at, fmt.Sprintf("must have 1 to %d items", maxSecrets))
				return
			}
			s.Secrets = make([]Secret, len(items))
			for i, item := range items {
				p.secret(&s.Secrets[i])(fmt.Sprintf("%s[%d]", at, i), item)
			}
		},
	}
	options := p.hmacFields(known)
	p.object(at, raw, known, "form", "secrets")
	s.general = p.hmacForm(at, s.Form, options)
	return s
}
