package channel_test

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/channel"
	"github.com/spoolraft/spoolraft/test/support/testtier"
	"github.com/spoolraft/spoolraft/test/support/testtool"
)

// installing is a script that installs the packages of a requirements file into a directory,
// unless the directory exists.
const installing = `[ -d "$2" ] && exit
set -e
"$1" -m venv "$3/venv"
"$3/venv/bin/pip" install -q --disable-pip-version-check --no-compile --target "$2.$$" -r testdata/requirements.txt
mv "$2.$$" "$2"`

// library calls the official library of a webhook provider, through testdata/webhooks.py.
type library struct {
	*testing.T
	python, packages string
	form, secret     string
}

func newLibrary(t *testing.T, form, secret string) *library {
	testtier.Need(t, testtier.All, "starts processes")
	python := testtool.Need(t, testtool.Python)
	requirements, err := os.ReadFile("testdata/requirements.txt")
	if err != nil {
		t.Fatal(err)
	}
	cache, err := os.UserCacheDir()
	if err != nil {
		t.Fatal(err)
	}
	packages := filepath.Join(cache, "spoolraft", fmt.Sprintf("webhooks-%.8x", sha256.Sum256(requirements)))
	install := exec.Command("sh", "-c", installing, "sh", python, packages, t.TempDir())
	install.Env = testtool.Env(t, testtool.Python)
	if out, err := install.CombinedOutput(); err != nil {
		t.Fatalf("installing the providers' libraries failed: %v\n%s", err, out)
	}
	return &library{t, python, packages, form, secret}
}

func (l *library) run(action, body string, h http.Header) http.Header {
	l.Helper()
	headers := map[string]string{}
	for name := range h {
		headers[strings.ToLower(name)] = h.Get(name)
	}
	text, _ := json.Marshal(headers)
	var stderr strings.Builder
	script := exec.Command(l.python, "testdata/webhooks.py", action, l.form, l.secret, body, string(text))
	script.Env, script.Stderr = append(os.Environ(), "PYTHONUTF8=1", "PYTHONPATH="+l.packages), &stderr
	out, err := script.Output()
	var result map[string]string
	if err != nil || json.Unmarshal(out, &result) != nil {
		l.Fatalf("%s with %v: %v\n%s%s", action, h, err, out, &stderr)
	}
	h = http.Header{}
	for name, value := range result {
		h.Set(name, value)
	}
	return h
}

// rig returns a test channel that uses the real time and verifies signatures of the given form, such as
// "svix". The channel accepts both an old secret and the library's secret. The parameter key names the
// header with the deduplication key.
func (l *library) rig(form, key string) *rig {
	l.Setenv("SPOOLRAFT_SECRET_OLD", "whsec_b2xk")
	l.Setenv("SPOOLRAFT_SECRET_HOOK", l.secret)
	r := newRig(l.T, httpStep, `"deduplication": {"header": "`+key+`"}`,
		`"signature": {"form": "`+form+`", "secrets": ["${SPOOLRAFT_SECRET_OLD}", "${SPOOLRAFT_SECRET_HOOK}"]}`)
	r.clock.Advance(time.Since(r.clock.Now()))
	return r
}

// checkEvent delivers an event that the library has signed. The channel forwards the event to a server,
// and the library verifies that forwarded request. Finally, checkEvent checks that the channel rejects the
// event if any signed part is altered.
func (l *library) checkEvent(r *rig, body string) (signed http.Header) {
	signed = l.run("sign", body, nil)
	var forwarded http.Header
	var received []byte
	r.server = func(q *http.Request) (int, string) {
		forwarded = q.Header
		received, _ = io.ReadAll(q.Body)
		return 200, ""
	}
	r.ok(webhook(signed, body))
	l.run("verify", string(received), forwarded)
	r.refused(webhook(signed, body), 200, "duplicate")
	r.refused(webhook(signed, body+" "), 401, "invalid_signature")
	for name, values := range signed {
		altered := signed.Clone()
		altered.Set(name, "0"+values[0])
		r.refused(webhook(altered, body), 401, "invalid_signature")
		altered.Del(name)
		r.refused(webhook(altered, body), 401, "invalid_signature")
	}
	r.clock.Advance(time.Hour)
	r.refused(webhook(signed, body), 401, "invalid_signature")
	r.clock.Advance(-time.Hour)
	return signed
}

func webhook(h http.Header, body string) *channel.Delivery {
	return &channel.Delivery{Header: h.Clone(), Body: []byte(body)}
}

func TestSlacksLibrary(t *testing.T) {
	l := newLibrary(t, "slack", "0123456789abcdef0123456789abcdef")
	r := l.rig("slack", "$.event_id")
	l.checkEvent(r, `{"type": "event_callback", "event_id": "Ev1", "event": {"text": "Grüße"}}`)

	const verification = `{"type": "url_verification", "challenge": "3eZbrw1a"}`
	signed := l.run("sign", verification, nil)
	if got := r.ok(webhook(signed, verification)); got != "3eZbrw1a" || r.runs != 1 {
		t.Errorf("the challenge gives %q after %d runs", got, r.runs)
	}
	r.refused(webhook(signed, strings.Replace(verification, "3e", "4e", 1)), 401, "invalid_signature")
}

func TestTheStandardWebhooksLibrary(t *testing.T) {
	const body = `{"type": "invoice.paid", "data": {"name": "Grüße"}}`
	l := newLibrary(t, "standard-webhooks", "whsec_dGhlIHNlY3JldCBvZiB0aGlzIHRlc3QhIQ==")
	r := l.rig("standard-webhooks", "webhook-id")
	signed := l.checkEvent(r, body)

	for _, headers := range []http.Header{signed, {}} {
		challenge := webhook(headers, body)
		challenge.Header.Set("Webhook-Challenge", "Y2hhbGxlbmdl")
		r.ok(challenge)
		l.run("prove", "Y2hhbGxlbmdl", challenge.Response.Header)
	}
	if r.runs != 1 {
		t.Errorf("%d runs", r.runs)
	}

	// Svix uses other header names than Standard Webhooks. The signature header lists several signatures, as
	// it does while a sender rotates its secret.
	svix := http.Header{
		"Svix-Id": signed["Webhook-Id"], "Svix-Timestamp": signed["Webhook-Timestamp"],
		"Svix-Signature": {"v1,b2xk v2a,b3RoZXI= " + signed.Get("Webhook-Signature")},
	}
	l.rig("svix", "svix-id").ok(webhook(svix, body))
}

func TestAStandardWebhooksSecretMustBeBase64(t *testing.T) {
	for secret, usable := range map[string]bool{"whsec_b2xk": true, "b2xkIQ": true, "whsec_": false, "not base64": false} {
		t.Setenv("SPOOLRAFT_SECRET_HOOK", secret)
		s := channel.Signature{Form: "standard-webhooks", Secrets: []channel.Secret{"${SPOOLRAFT_SECRET_HOOK}"}}
		if err := s.Missing(); (err == nil) != usable {
			t.Errorf("%q gives %v", secret, err)
		}
	}
}
