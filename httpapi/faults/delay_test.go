package faults

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"

	"github.com/spoolraft/spoolraft/test/support/await"
)

// Each fault rule that delays requests reports LongestWaitMs, the longest delay for which the client of a
// send kept waiting. A client has stopped waiting if it disconnects, or if it repeats the send while the
// delayed request is still open.
func TestLongestWait(t *testing.T) {
	const delayMs = 2000
	servers := map[string]func(*testing.T) *server{
		"HTTP/1.1": func(t *testing.T) *server { return newServer(t) },
		"TLS":      func(t *testing.T) *server { s := unstarted(t); s.StartTLS(); return s },
		"HTTP/2":   func(t *testing.T) *server { s := unstarted(t); s.EnableHTTP2 = true; s.StartTLS(); return s },
	}
	tests := []struct {
		name, call, body, key string
		leaves                bool
		thenBody, thenKey     string // a second send during the delay, if there is one
		longestWaitMs         int64
	}{
		{name: "stays", call: "send", body: "x", longestWaitMs: delayMs},
		{name: "leaves", call: "send", body: "x", leaves: true},
		{name: "leaves-a-large-one", call: "send", body: strings.Repeat("x", 100_000), leaves: true},
		{name: "retries", call: "send", body: "x", key: "a", thenBody: "x, again", thenKey: "a"},
		{name: "retries-a-batch", call: "send-batch", body: `{"messages":[]}`, thenBody: `{"messages":[]}`},
		{name: "sends-another", call: "send", body: "x", key: "a", thenBody: "x", thenKey: "b", longestWaitMs: delayMs},
		{name: "receives", call: "recv"},
	}
	for name, start := range servers {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := start(t)
			var calls sync.WaitGroup
			for i, tt := range tests {
				s.add(fmt.Sprintf(`{"fault":"delay","delayMs":%d,"queue":%q,"count":1}`, delayMs, tt.name))
				path := "/v1/spools/default/queues/" + tt.name + "/" + tt.call
				if tt.leaves {
					s.postAndLeave(t, i, path, tt.body)
					continue
				}
				calls.Go(func() {
					if _, err := s.call("POST", path, tt.body, keyed(tt.key)...); err != nil {
						t.Errorf("%s: %v", tt.name, err)
					}
				})
				await.Until(t, "the call is struck", func() bool { return s.rules()[i].Injected == 1 })
				if tt.thenBody != "" {
					if _, err := s.call("POST", path, tt.thenBody, keyed(tt.thenKey)...); err != nil {
						t.Errorf("%s: %v", tt.name, err)
					}
				}
			}
			calls.Wait()
			await.Until(t, "no send is under way", func() bool {
				return strings.Contains(s.mustCall("GET", rulesPath, "", 200).body, `"pendingSends":0`)
			})
			for i, r := range s.rules() {
				if want := tests[i].longestWaitMs; r.LongestWaitMs != want {
					t.Errorf("%s: a client waited %d ms, want %d", tests[i].name, r.LongestWaitMs, want)
				}
			}
		})
	}
}

// postAndLeave sends a request, and disconnects as soon as the rule with the given index delays it.
func (s *server) postAndLeave(t *testing.T, rule int, path, body string) {
	var call sync.WaitGroup
	defer call.Wait()
	ctx, leave := context.WithCancel(t.Context())
	defer leave()
	req, err := http.NewRequestWithContext(ctx, "POST", s.URL+path, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	req.Header.Set("Authorization", "Bearer k")
	call.Go(func() {
		if res, err := s.Client().Do(req); err == nil {
			res.Body.Close()
			t.Errorf("%s: got %s before the delay was over", path, res.Status)
		}
	})
	await.Until(t, "the request is delayed", func() bool { return s.rules()[rule].Injected == 1 })
}

func keyed(key string) []string {
	if key == "" {
		return nil
	}
	return []string{"Spooler-Dedup-String", key}
}
