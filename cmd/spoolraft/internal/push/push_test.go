package push

import (
	"encoding/json"
	"io"
	"log"
	"maps"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spoolraft/spoolraft/client"
)

func TestAnHourOfFailuresCostsFewRetries(t *testing.T) {
	for status, want := range map[int]int{
		unreachable: 0, 301: 0, 401: 0, 405: 0, 429: 0, 503: 0,
		403: 6, 404: 6, 502: 6,
		noResponse: outageAfter + 6, 400: outageAfter + 6, 422: outageAfter + 6, 500: outageAfter + 6,
	} {
		synctest.Test(t, func(t *testing.T) {
			var p policy
			counted := 0
			for i := range 3600 {
				if op, delay := p.decide(strconv.Itoa(i%100), status, 0); op == client.OpNack || op == client.OpFail {
					counted++
				} else if op != client.OpRelease || delay <= 0 || delay > maxOutageDelay {
					t.Fatalf("status %d gives operation %v with the delay %v", status, op, delay)
				}
				if paused := p.pauseLeft() > 0; paused != (want == 0) {
					t.Fatalf("after status %d, paused is %v", status, paused)
				}
				time.Sleep(time.Second)
			}
			if counted != want {
				t.Errorf("status %d counted %d retries, want %d", status, counted, want)
			}
		})
	}
}

func TestBadMessagesUseTheirRetriesAfterAnOutage(t *testing.T) {
	for _, status := range []int{noResponse, 400, 500} {
		var p policy
		for i := range 100 {
			p.decide(strconv.Itoa(i), status, 0)
		}
		p.decide("good", 204, 0)
		for i := range 100 {
			if op, _ := p.decide(strconv.Itoa(i%(outageAfter-1)), status, 0); op != client.OpNack {
				t.Fatalf("failure %d with status %d gives operation %v", i, status, op)
			}
		}
	}
}

func TestAGatewayErrorCountsOnlyAfterASuccess(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var p policy
		for range 2 {
			p.decide("good", 200, 0)
			for _, want := range []client.Op{client.OpNack, client.OpRelease} {
				if op, _ := p.decide("bad", 502, 0); op != want {
					t.Errorf("the operation is %v, want %v", op, want)
				}
			}
		}
	})
}

func TestOneRefusedMessageStopsPausingTheOthers(t *testing.T) {
	for status, want := range map[int]client.Op{302: client.OpNack, 401: client.OpNack, 429: client.OpRelease, 503: client.OpRelease} {
		synctest.Test(t, func(t *testing.T) {
			var p policy
			for i := range 20 {
				p.decide("good", 200, 0)
				op, _ := p.decide("bad", status, 0)
				if early := i < singledOutAfter; early != (p.pauseLeft() > 0) || early && op != client.OpRelease || !early && op != want {
					t.Fatalf("refusal %d with status %d gives operation %v and a pause of %v", i, status, op, p.pauseLeft())
				}
				time.Sleep(minPause)
			}
			if op, delay := p.decide("bad", status, 0); op != client.OpRelease || delay != maxOutageDelay {
				t.Errorf("without a success, status %d gives operation %v with the delay %v", status, op, delay)
			}
		})
	}
}

func TestRetryAfterPausesAllRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s Service
		for asked, want := range map[time.Duration]time.Duration{0: minPause, 7 * time.Second: 7 * time.Second, time.Hour: maxPause} {
			s.policy.decide("a", 429, asked)
			s.policy.decide("b", 503, 0)
			if start := time.Now(); !s.Wait(t.Context()) || time.Since(start) != want {
				t.Errorf("Retry-After %v pauses for %v", asked, time.Since(start))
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
	return s.Post(t.Context(), d)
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
