package push

import (
	"context"
	"encoding/json"
	"io"
	"log"
	"maps"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spoolraft/spoolraft/client"
)

func numbered(n int) *client.Delivery {
	return &client.Delivery{ID: strconv.Itoa(n), CreatedAt: time.Now()}
}

// retriesUsed fails each of some messages once a second, and returns how many retries the last one uses.
func retriesUsed(p *policy, messages, status int, during time.Duration) int {
	all := make([]*client.Delivery, messages)
	for i := range all {
		all[i] = numbered(i)
	}
	for end := time.Now().Add(during); time.Now().Before(end); time.Sleep(time.Second) {
		for _, d := range all {
			if op, _ := p.decide(d, status, 0); op == client.OpNack {
				d.Retries++
			}
		}
	}
	return all[messages-1].Retries
}

func TestARunOfFailuresUsesRetriesSlowly(t *testing.T) {
	for _, tt := range []struct {
		statuses []int
		messages int
		during   time.Duration
		want     int
	}{
		{[]int{unreachable, 429, 503}, 20, 2 * time.Hour, 0},
		{[]int{301, 401, 405, 407}, 20, time.Hour, 0},
		{[]int{301, 401, 405, 407}, 20, 61 * time.Minute, 11},
		{[]int{noResponse, 400, 403, 404, 500, 502}, 20, 30 * time.Second, 0},
		{[]int{noResponse, 400, 403, 404, 500, 502}, 20, 20 * time.Minute, 6},
		{[]int{403, 404, 502}, 1, time.Minute, 1},
		{[]int{403, 404, 502}, 1, 20 * time.Minute, 8},
		{[]int{noResponse, 400, 500}, longRun, 10 * time.Second, 10},
		{[]int{noResponse, 400, 500}, 1, 30 * time.Minute, 10},
		{[]int{noResponse, 400, 500}, 1, 31 * time.Minute, 11},
	} {
		for _, status := range tt.statuses {
			synctest.Test(t, func(t *testing.T) {
				if got := retriesUsed(new(policy), tt.messages, status, tt.during); got != tt.want {
					t.Errorf("%d messages that get %d for %v use %d retries, want %d", tt.messages, status, tt.during, got, tt.want)
				}
			})
		}
	}
}

func TestAnOldRunOfFailuresDoesNotShortenThePatience(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var p policy
		retriesUsed(&p, 20, 500, time.Second)
		time.Sleep(24 * time.Hour)
		if got := retriesUsed(&p, 20, 500, 20*time.Minute); got != 6 {
			t.Errorf("the next day's outage uses %d retries", got)
		}
	})
}

func TestAnAnswerEndsARunOfFailures(t *testing.T) {
	for status, want := range map[int]client.Op{204: client.OpAck, 422: client.OpFail} {
		synctest.Test(t, func(t *testing.T) {
			var p policy
			retriesUsed(&p, 100, 500, time.Second)
			if op, _ := p.decide(numbered(0), status, 0); op != want {
				t.Errorf("status %d gives operation %v", status, op)
			}
			if op, _ := p.decide(numbered(0), 404, 0); op != client.OpNack {
				t.Errorf("the next failure gives operation %v", op)
			}
			for retries, want := range []client.Op{client.OpRelease, client.OpNack} {
				d := numbered(1 + retries)
				d.Retries = retries
				if op, _ := p.decide(d, 404, 0); op != want {
					t.Errorf("a later failure of a message with %d retries gives operation %v", retries, op)
				}
			}
			if got := retriesUsed(&p, longRun, 500, 5*time.Second); got != 5 {
				t.Errorf("five failures of a few bad messages use %d retries", got)
			}
		})
	}
}

func TestARestEndsWithAnAnswerOrAShutdown(t *testing.T) {
	for _, shutdown := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			var p slowdown
			var continued atomic.Int64
			running, stop := context.WithCancel(t.Context())
			defer stop()
			for range 100 {
				go func() {
					p.rest(running, 503)
					continued.Add(1)
				}()
			}
			time.Sleep(time.Second)
			if synctest.Wait(); continued.Load() != longRun+10 {
				t.Errorf("%d slots have continued after a second", continued.Load())
			}
			if shutdown {
				stop()
			} else {
				p.rest(running, 204)
			}
			if synctest.Wait(); continued.Load() != 100 {
				t.Errorf("%d of 100 slots continue", continued.Load())
			}
		})
	}
}

func TestARefusedMessageWaitsLongerAsItAges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for age, want := range map[time.Duration]time.Duration{-time.Hour: time.Second, time.Minute: 6 * time.Second, time.Hour: time.Minute} {
			p, d := new(policy), &client.Delivery{CreatedAt: time.Now().Add(max(-age, 0))}
			p.decide(d, 503, 0)
			time.Sleep(age)
			if _, delay := p.decide(d, 503, 0); delay != want {
				t.Errorf("at the age of %v, the delay is %v", age, delay)
			}
		}
	})
}

func TestParseRetryAfter(t *testing.T) {
	for text, want := range map[string]time.Duration{
		"": 0, "soon": 0, "-1": 0, "90": 90 * time.Second, "99999999999999999999": longestDelay,
		"Mon, 01 Jan 2001 00:02:00 GMT": 2 * time.Minute, "Sat, 01 Jan 2000 00:00:00 GMT": 0,
	} {
		if got := parseRetryAfter(http.Header{"Retry-After": {text}, "Date": {"Mon, 01 Jan 2001 00:00:00 GMT"}}); got != want {
			t.Errorf("%q gives %v, want %v", text, got, want)
		}
	}
}

func post(t *testing.T, server *httptest.Server, d *client.Delivery, headers ...string) (client.Settle, error) {
	t.Helper()
	defer server.Close()
	s, err := New(Config{URL: server.URL + "/jobs?token=hidden", Headers: headers, Spool: "s", Queue: "q"})
	if err != nil {
		t.Fatal(err)
	}
	return s.Post(t.Context(), t.Context(), d)
}

func TestARedirectIsNotFollowed(t *testing.T) {
	for _, status := range []int{301, 302, 303, 307, 308} {
		mux := http.NewServeMux()
		mux.Handle("/jobs", http.RedirectHandler("/login", status))
		mux.HandleFunc("/login", func(http.ResponseWriter, *http.Request) { t.Errorf("%d was followed", status) })
		if settle, err := post(t, httptest.NewServer(mux), new(client.Delivery)); settle.Op != client.OpRelease {
			t.Errorf("%d gives %+v, %v", status, settle, err)
		}
	}
}

func TestOnlyARequestThatWasSentCanCount(t *testing.T) {
	crash := http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) })
	untrusted := httptest.NewUnstartedServer(crash)
	untrusted.Config.ErrorLog = log.New(io.Discard, "", 0)
	untrusted.StartTLS()
	for server, want := range map[*httptest.Server]client.Op{httptest.NewServer(crash): client.OpNack, untrusted: client.OpRelease} {
		if settle, err := post(t, server, new(client.Delivery)); settle.Op != want || strings.Contains(err.Error(), "hidden") {
			t.Errorf("%s gives %+v, %v", server.URL, settle, err)
		}
	}
}

func TestAMessageCannotSetHeaders(t *testing.T) {
	const text = "é😀\x00\x7f\r\nInjected: yes"
	d := &client.Delivery{ID: "1-1", CreatedAt: time.UnixMilli(1234), Metadata: client.Metadata{
		Attributes: map[string]string{"Authorization": "other", text: text},
		Reason:     text, MovedFrom: client.Origin{Queue: "first", Reason: text},
	}}
	_, err := post(t, httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		var attributes map[string]string
		if err := json.Unmarshal([]byte(r.Header.Get("Spooler-Attributes")), &attributes); err != nil || !maps.Equal(attributes, d.Attributes) {
			t.Errorf("the attributes are %q: %v", attributes, err)
		}
		for name, want := range map[string]string{
			"Injected": "", "Authorization": "Bearer own", "Content-Type": "text/csv", "Webhook-Signature": "",
			"Webhook-Id": "msg_e525b7f74fc81d155fded24d430eccdd",
		} {
			if got := strings.Join(r.Header[name], ","); got != want {
				t.Errorf("%s is %q, want %q", name, got, want)
			}
		}
	})), d, "Authorization: Bearer own", "content-type:text/csv")
	if err != nil {
		t.Error(err)
	}
}

// The value is the one that every release has sent for the message 1-1.
func TestTheWebhookIDSurvivesRedrives(t *testing.T) {
	born := time.UnixMilli(1234)
	for _, d := range []*client.Delivery{
		{ID: "1-1", CreatedAt: born},
		{ID: "1-2", CreatedAt: born.Add(time.Hour), FirstID: "1-1", FirstCreatedAt: born},
		{ID: "1-3", CreatedAt: born.Add(2 * time.Hour), FirstID: "1-1", FirstCreatedAt: born},
	} {
		_, err := post(t, httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			if got := r.Header.Get("Webhook-Id"); got != "msg_e525b7f74fc81d155fded24d430eccdd" {
				t.Errorf("message %s has the webhook-id %s", d.ID, got)
			}
			if got, sent := r.Header["Spooler-Stable-Id"]; sent {
				t.Errorf("message %s has no stable id, but the header is %q", d.ID, got)
			}
		})), d)
		if err != nil {
			t.Error(err)
		}
	}
}

func TestMistakesAreRejected(t *testing.T) {
	for _, address := range []string{"", "example.com/jobs", "ftp://example.com", "http://", "http://a b"} {
		if _, err := New(Config{URL: address}); err == nil {
			t.Errorf("the address %q is accepted", address)
		}
	}
	for _, header := range []string{"A", "A: ", "A B: c", "A: b\r\nC: d", "A: b\n", "webhook-id: 1", "Host: a"} {
		if _, err := New(Config{URL: "http://example.com", Headers: []string{header}}); err == nil {
			t.Errorf("the header %q is accepted", header)
		}
	}
	for _, secret := range []string{"", " ", "whsec_", "whsec_b2xk", strings.Repeat("!", 44)} {
		if _, err := ParseSecrets(secret); err == nil {
			t.Errorf("the secret %q is accepted", secret)
		}
	}
}
