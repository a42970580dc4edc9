package channel_test

import (
	"errors"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/channel"
)

const signedByStripe = `"signature": {"form": "stripe", "secrets": ["${SPOOLRAFT_SECRET_NEXT}", "${SPOOLRAFT_SECRET_HOOK}"]}`

// signedDelivery returns a delivery whose body is read on demand, as it is over HTTP.
func signedDelivery(header, value, body string) *channel.Delivery {
	d := &channel.Delivery{Header: http.Header{}, Authenticate: func() error { return errors.New("it has no key") }}
	d.Read = func(int) error { d.Body = []byte(body); return nil }
	if header != "" {
		d.Header.Set(header, value)
	}
	return d
}

// TestSignaturesOfProviders uses the example from GitHub's documentation. The other signatures
// were computed with openssl.
func TestSignaturesOfProviders(t *testing.T) {
	for _, c := range []struct{ form, secret, header, value, body string }{
		{"github", "It's a Secret to Everybody", "X-Hub-Signature-256", "sha256=757107ea0eb2509fc211221cce984b8a37570b6d7586c22c46f4379c8b043e17", "Hello, World!"},
		{"shopify", "shpss_test", "X-Shopify-Hmac-Sha256", "yBXPPk0pbcJN1f+VtbL+wJpoTvhZRgwDd/FldgcVq78=", `{"id": 1}`},
		{"shopify", "shpss_test", "Shopify-Hmac-Sha256", "yBXPPk0pbcJN1f+VtbL+wJpoTvhZRgwDd/FldgcVq78=", `{"id": 1}`},
		{"stripe", "whsec_test", "Stripe-Signature", "t=1700000000,v1=" + strings.Repeat("ab", 32) + ",v1=a0c091828640f0b68061abc7c03981ad1100ff7160c5dba6b656239494a2b537,v0=1", `{"id": "evt_1"}`},
	} {
		t.Run(c.form, func(t *testing.T) {
			t.Setenv("SPOOLRAFT_SECRET_NEXT", "another")
			t.Setenv("SPOOLRAFT_SECRET_HOOK", c.secret)
			r := newRig(t, httpStep, strings.Replace(signedByStripe, "stripe", c.form, 1))
			r.ok(signedDelivery(c.header, c.value, c.body))
			r.refused(signedDelivery(c.header, c.value, c.body+" "), 401, "invalid_signature")
			t.Setenv("SPOOLRAFT_SECRET_HOOK", "")
			refusal := r.refused(signedDelivery(c.header, c.value, c.body), 401, "invalid_signature")
			if strings.Contains(refusal.Message, c.secret) || r.runs != 1 {
				t.Errorf("%d runs, and %s", r.runs, refusal.Message)
			}
		})
	}
}

func TestSignaturesThatAreRefused(t *testing.T) {
	t.Setenv("SPOOLRAFT_SECRET_NEXT", "whsec_test")
	t.Setenv("SPOOLRAFT_SECRET_HOOK", "whsec_old")
	const code, body = "a0c091828640f0b68061abc7c03981ad1100ff7160c5dba6b656239494a2b537", `{"id": "evt_1"}`
	r := newRig(t, dedup, httpStep, signedByStripe, `"rate_limit": {"per_second": 1, "burst": 1}`)
	for name, c := range map[string]struct{ header, value, says string }{
		"missing":             {"", "", "0 Stripe-Signature headers"},
		"another form":        {"X-Hub-Signature-256", "sha256=" + code, "0 Stripe-Signature headers"},
		"empty":               {"Stripe-Signature", "", "stripe format"},
		"without a time":      {"Stripe-Signature", "v1=" + code, "stripe format"},
		"with two times":      {"Stripe-Signature", "t=1700000000,t=1700000000,v1=" + code, "stripe format"},
		"without a code":      {"Stripe-Signature", "t=1700000000,v0=" + code, "stripe format"},
		"old":                 {"Stripe-Signature", "t=1699999699,v1=" + code, "server's clock"},
		"early":               {"Stripe-Signature", "t=1700000301,v1=" + code, "server's clock"},
		"of another time":     {"Stripe-Signature", "t=1700000001,v1=" + code, "does not match the body"},
		"of a shorter digest": {"Stripe-Signature", "t=1700000000,v1=a0c0", "does not match the body"},
	} {
		if refusal := r.refused(signedDelivery(c.header, c.value, body), 401, "invalid_signature"); !strings.Contains(refusal.Message, c.says) {
			t.Errorf("%s: %s", name, refusal.Message)
		}
	}
	if r.runs != 0 || r.store.log() != "" {
		t.Errorf("%d runs, and the store saw %s", r.runs, r.store.log())
	}

	// An unauthenticated sender with a slow body must not block other deliveries.
	slow := signedDelivery("Stripe-Signature", "t=1700000000,v1="+strings.Repeat("00", 32), body)
	read := slow.Read
	slow.Read = func(most int) error {
		r.ok(signedDelivery("Stripe-Signature", "t=1700000000,v1="+code, body))
		r.clock.Advance(time.Second)
		return read(most)
	}
	r.refused(slow, 401, "invalid_signature")
	r.ok(signedDelivery("Stripe-Signature", "t=1700000000,v1="+code, body))
}

func TestRecordsNeedNoSignature(t *testing.T) {
	r := newRig(t, dedup, httpStep, signedByStripe)
	r.ok(&channel.Delivery{Record: &channel.Record{Key: []byte("k")}})
}
