package channel_test

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/channel"
)

const (
	providerSecret = "c2VjcmV0" // It is valid base64, as some forms require.
	enqueueStep    = `"steps": [{"enqueue": {"queue": "q"}}]`
)

func signedBy(form string) string {
	return `"signature": {"form": "` + form + `", "secrets": ["${SPOOLRAFT_SECRET_HOOK}"]}`
}

// webhook returns a delivery as its provider makes it now.
func (r *rig) webhook(form, id, body string) *channel.Delivery {
	sign := func(secret, prefix string) []byte {
		mac := hmac.New(sha256.New, []byte(secret))
		mac.Write([]byte(prefix + body))
		return mac.Sum(nil)
	}
	now, h := strconv.FormatInt(r.clock.Now().Unix(), 10), http.Header{}
	switch form {
	case "github":
		h.Set("X-GitHub-Delivery", id)
		h.Set("X-Hub-Signature-256", "sha256="+hex.EncodeToString(sign(providerSecret, "")))
	case "shopify":
		h.Set("X-Shopify-Webhook-Id", id)
		h.Set("X-Shopify-Hmac-Sha256", base64.StdEncoding.EncodeToString(sign(providerSecret, "")))
	case "slack":
		h.Set("X-Slack-Request-Timestamp", now)
		h.Set("X-Slack-Signature", "v0="+hex.EncodeToString(sign(providerSecret, "v0:"+now+":")))
	case "stripe":
		h.Set("Stripe-Signature", "t="+now+",v1="+hex.EncodeToString(sign(providerSecret, now+".")))
	default:
		prefix := map[string]string{"svix": "svix-", "standard-webhooks": "webhook-"}[form]
		h.Set(prefix+"id", id)
		h.Set(prefix+"timestamp", now)
		h.Set(prefix+"signature", "v1,"+base64.StdEncoding.EncodeToString(sign("secret", id+"."+now+".")))
	}
	return &channel.Delivery{Header: h, Body: []byte(body)}
}

func TestAProviderSuppliesItsKeyAndWindow(t *testing.T) {
	t.Setenv("SPOOLRAFT_SECRET_HOOK", providerSecret)
	for form, lastRetry := range map[string]time.Duration{
		"github": 72 * time.Hour, "shopify": 4 * time.Hour, "slack": 24 * time.Hour,
		"stripe": 72 * time.Hour, "svix": 76 * time.Hour, "standard-webhooks": 76 * time.Hour,
	} {
		for _, r := range []*rig{newRig(t, signedBy(form), enqueueStep), newRig(t, signedBy(form), enqueueStep, `"deduplication": {"required": true}`)} {
			event := func(id string) *channel.Delivery {
				return r.webhook(form, id, `{"id": "`+id+`", "event_id": "`+id+`"}`)
			}
			r.ok(event("1"))
			r.ok(event("2"))
			r.clock.Advance(lastRetry + time.Hour)
			r.refused(event("1"), http.StatusOK, channel.KindDuplicate)
		}
	}
}

func TestAChannelOverridesItsProvider(t *testing.T) {
	t.Setenv("SPOOLRAFT_SECRET_HOOK", providerSecret)
	r := newRig(t, signedBy("stripe"), enqueueStep, `"deduplication": {"header": "$.data.id", "window_secs": 60}`)
	r.ok(r.webhook("stripe", "", `{"id": 1, "data": {"id": 7}}`))
	r.refused(r.webhook("stripe", "", `{"id": 2, "data": {"id": 7}}`), http.StatusOK, channel.KindDuplicate)
	r.clock.Advance(time.Minute)
	r.ok(r.webhook("stripe", "", `{"id": 2, "data": {"id": 7}}`))
}

func TestSlacksCommandsNeedNoKeyAndShowNoResponse(t *testing.T) {
	t.Setenv("SPOOLRAFT_SECRET_HOOK", providerSecret)
	r := newRig(t, signedBy("slack"), enqueueStep)
	for range 2 {
		command := r.webhook("slack", "", "command=%2Fdeploy&token=private")
		r.ok(command)
		if !command.Response.Empty {
			t.Error("Slack would show the request to its user")
		}
	}
}

func TestAProvidersKeyDoesNotApplyToRecords(t *testing.T) {
	r := newRig(t, signedBy("stripe"), enqueueStep)
	for _, state := range []string{"created", "paid"} {
		r.ok(&channel.Delivery{Record: &channel.Record{}, Body: []byte(`{"id": 1, "state": "` + state + `"}`)})
	}
}

func TestGitHubsFormIsStoredAsJSONAndForwardedAsSigned(t *testing.T) {
	t.Setenv("SPOOLRAFT_SECRET_HOOK", providerSecret)
	const event = `{"action": "a+b & c", "repository": {"id": 7}}`
	form := url.Values{"payload": {event}}.Encode()
	r := newRig(t, signedBy("github"), `"steps": [{"enqueue": {"queue": "q", "group_from": "$.repository.id"}}, {"http": {"url": "http://server/"}}]`)
	r.server = func(q *http.Request) (int, string) {
		body, _ := io.ReadAll(q.Body)
		if string(body) != form || q.Header.Get("X-Hub-Signature-256") == "" || q.Header.Get("Content-Type") == "application/json" {
			t.Errorf("the server got %s with %v", body, q.Header)
		}
		return http.StatusOK, ""
	}
	d := r.webhook("github", "1", form)
	d.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	r.ok(d)
	m := r.queued[0]
	if string(m.Body) != event || m.Envelope.Group() != "7" || m.Envelope.Attributes()["content-type"] != "application/json" {
		t.Errorf("the message is %s, in the group %q and with %v", m.Body, m.Envelope.Group(), m.Envelope.Attributes())
	}
}

func TestASecretFromAFileWorks(t *testing.T) {
	for _, saved := range []string{providerSecret + "\n", providerSecret + "\r\n", "\ufeff" + providerSecret + " \r\n\r\n"} {
		t.Setenv("SPOOLRAFT_SECRET_HOOK", saved)
		r := newRig(t, signedBy("github"), enqueueStep)
		r.ok(r.webhook("github", "1", "{}"))
	}
}
