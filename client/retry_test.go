package client_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/test/support/parts"
)

func response(status int, header ...string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		for i := 0; i < len(header); i += 2 {
			w.Header().Set(header[i], header[i+1])
		}
		w.WriteHeader(status)
	}
}

func refusal(status int, kind string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		if status == http.StatusServiceUnavailable {
			w.Header().Set("Retry-After", "1")
			w.Header().Set("Retry-After-Ms", "1")
		}
		w.WriteHeader(status)
		_, _ = io.WriteString(w, `{"kind":"`+kind+`","message":"The server says so."}`)
	}
}

// busy responds like a node that is unavailable for an hour.
func busy(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Retry-After", "3600")
	w.WriteHeader(503)
	_, _ = io.WriteString(w, `{"message":"The server says so."}`)
}

func hangUp(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }

var stored = response(201, "Spooler-Message-Id", "1-1")

// TestRetries checks which requests are retried after which failures.
func TestRetries(t *testing.T) {
	keyed, plain := client.Message{Key: "k"}, client.Message{}
	send := func(m client.Message) func(*client.Client) error {
		return func(c *client.Client) error { _, err := c.Send(t.Context(), "q", m); return err }
	}
	ack := func(c *client.Client) error { return c.Ack(t.Context(), "l") }
	renew := func(c *client.Client) error { _, err := c.Renew(t.Context(), "l"); return err }
	remove := func(c *client.Client) error { return c.DeleteQueue(t.Context(), "q", "uid") }
	create := func(c *client.Client) error {
		_, err := c.CreateQueue(t.Context(), "q", client.Settings{})
		return err
	}
	read := func(c *client.Client) error { _, err := c.Queue(t.Context(), "q"); return err }
	recv := func(c *client.Client) error { _, err := c.Receive(t.Context(), "q", 0); return err }
	unconfirmed, unavailable := refusal(500, "operation_unconfirmed"), refusal(503, "")
	page := func(status int, text string) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(status)
			_, _ = io.WriteString(w, text)
		}
	}
	login := page(200, "<html>Please log in</html>")
	cut := func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Length", "100")
		w.WriteHeader(409)
		_, _ = io.WriteString(w, `{"kind":"dedup_in`)
	}
	tests := []struct {
		name           string
		call           func(*client.Client) error
		scriptedServer []http.HandlerFunc
		calls          int
		want           error // nil for success
	}{
		{"stored", send(plain), []http.HandlerFunc{stored}, 1, nil},
		{"keyed, lost", send(keyed), []http.HandlerFunc{hangUp, stored}, 2, nil},
		{"keyed, unconfirmed", send(keyed), []http.HandlerFunc{unconfirmed, stored}, 2, nil},
		{"keyed, in flight", send(keyed), []http.HandlerFunc{refusal(409, "dedup_in_flight"), stored}, 2, nil},
		{"keyed by hash, bad gateway", send(client.Message{KeyHash: "00"}), []http.HandlerFunc{response(502), stored}, 2, nil},
		{"keyed, refused", send(keyed), []http.HandlerFunc{refusal(404, "queue_not_found")}, 1, client.QueueNotFound},
		{"keyed, full", send(keyed), []http.HandlerFunc{refusal(507, "spool_full")}, 1, client.Refused},
		{"keyed, lost, then full", send(keyed), []http.HandlerFunc{hangUp, refusal(507, "spool_full")}, 2, client.Unknown},
		{"keyed, redirected", send(keyed), []http.HandlerFunc{response(307, "Location", "/")}, 1, client.Unknown},
		{"keyed, foreign success", send(keyed), []http.HandlerFunc{response(200)}, 1, client.Unknown},
		{"plain, unavailable", send(plain), []http.HandlerFunc{unavailable, stored}, 2, nil},
		{"plain, lost", send(plain), []http.HandlerFunc{hangUp}, 1, client.Unknown},
		{"plain, unconfirmed", send(plain), []http.HandlerFunc{unconfirmed}, 1, client.OperationUnconfirmed},
		{"plain, unavailable, then lost", send(plain), []http.HandlerFunc{unavailable, hangUp}, 2, client.Unknown},
		{"plain, a proxy's 503", send(plain), []http.HandlerFunc{page(503, "upstream connect error"), stored}, 1, client.Unknown},
		{"plain, a gateway's 503", send(plain), []http.HandlerFunc{page(503, `{"message":"Service Unavailable"}`), stored}, 1, client.Unknown},
		{"plain, too many for a proxy", send(plain), []http.HandlerFunc{page(429, "slow down"), stored}, 2, nil},
		{"keyed, a proxy's 503", send(keyed), []http.HandlerFunc{page(503, "upstream connect error"), stored}, 2, nil},
		{"keyed, a page between answers", send(keyed), []http.HandlerFunc{unavailable, page(404, "default backend"), stored}, 3, nil},
		{"keyed, another server", send(keyed), []http.HandlerFunc{page(404, "no such page"), stored}, 1, client.Unknown},
		{"keyed, a refusal cut short", send(keyed), []http.HandlerFunc{cut, stored}, 2, nil},
		{"ack, a login page", ack, []http.HandlerFunc{login}, 1, client.Unknown},
		{"renew, a login page", renew, []http.HandlerFunc{login}, 1, client.Unknown},
		{"delete, a login page", remove, []http.HandlerFunc{login}, 1, client.Unknown},
		{"ack, lost", ack, []http.HandlerFunc{hangUp, response(204)}, 2, nil},
		{"ack, lost, then stale", ack, []http.HandlerFunc{hangUp, refusal(410, "stale_token")}, 2, client.Refused},
		{"ack, stale", ack, []http.HandlerFunc{refusal(410, "stale_token")}, 1, client.Refused},
		{"create, lost", create, []http.HandlerFunc{hangUp}, 1, client.Unknown},
		{"read, unconfirmed", read, []http.HandlerFunc{unconfirmed, refusal(404, "queue_not_found")}, 2, client.Refused},
		{"receive, limited", recv, []http.HandlerFunc{refusal(429, "rate_limited"), response(204)}, 2, nil},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			node, made := scriptedServer(t, tt.scriptedServer...)
			retries := 0
			err := tt.call(newClient(t, func(c *client.Config) {
				c.Nodes, c.OnRetry = []string{node}, func(*client.Error) { retries++ }
			}))
			if calls := int(made.Load()); !errors.Is(err, tt.want) || calls != tt.calls || retries != calls-1 {
				t.Errorf("%d calls, %d announced to be repeated, and %v; want %d and %v", calls, retries, err, tt.calls, tt.want)
			}
		})
	}
}

// The client gives up at once if Retry-After is longer than the time that it may spend on retries.
func TestRetryAfter(t *testing.T) {
	node, calls := scriptedServer(t, busy)
	_, err := newClient(t, func(c *client.Config) { c.Nodes = []string{node} }).Send(t.Context(), "q", client.Message{Key: "k"})
	var e *client.Error
	if !errors.As(err, &e) || e.RetryAfter != time.Hour || e.Outcome != client.Refused || calls.Load() != 1 {
		t.Errorf("%d calls, then %v", calls.Load(), err)
	}
}

// After a failure at one node, the client tries the others immediately. The next request starts
// at the node that succeeded.
func TestFailsOverToOtherNodes(t *testing.T) {
	sick, refused := scriptedServer(t, busy)
	well, taken := scriptedServer(t, stored)
	c := newClient(t, func(c *client.Config) {
		c.Nodes = []string{parts.RefusingURL(t), sick, well}
	})
	for range 5 {
		if _, err := c.Send(t.Context(), "q", client.Message{}); err != nil {
			t.Fatal(err)
		}
	}
	if refused.Load() > 1 || taken.Load() != 5 {
		t.Errorf("%d calls to the node that refuses, %d to the one that does not", refused.Load(), taken.Load())
	}
}

// With retries off, the client still fails over. It tries each node once, in order, as long as the earlier
// attempts certainly had no effect.
func TestEachNodeIsTriedOnceWithoutRetries(t *testing.T) {
	keyed := client.Message{Key: "k"}
	for _, tt := range []struct {
		name   string
		second http.HandlerFunc
		calls  [3]int32
		want   error // nil for success
	}{
		{"refused for now", busy, [3]int32{1, 1, 1}, nil},
		{"lost", hangUp, [3]int32{1, 1, 0}, client.Unknown},
		{"refused", refusal(404, "queue_not_found"), [3]int32{1, 1, 0}, client.Refused},
	} {
		first, ones := scriptedServer(t, busy)
		second, twos := scriptedServer(t, tt.second)
		third, threes := scriptedServer(t, stored)
		c := newClient(t, func(c *client.Config) {
			c.Nodes, c.InOrder, c.RetryFor = []string{first, second, third}, true, -1
		})
		_, err := c.Send(t.Context(), "q", keyed)
		if calls := [3]int32{ones.Load(), twos.Load(), threes.Load()}; !errors.Is(err, tt.want) || calls != tt.calls {
			t.Errorf("%s: %v calls, then %v", tt.name, calls, err)
		}
	}
	sick, calls := scriptedServer(t, busy)
	c := newClient(t, func(c *client.Config) { c.Nodes, c.RetryFor = []string{sick, sick}, -1 })
	if _, err := c.Backup(t.Context()); !errors.Is(err, client.Refused) || calls.Load() != 2 {
		t.Errorf("all refuse a backup: %d calls, then %v", calls.Load(), err)
	}
}

type roundTrip func(*http.Request) (*http.Response, error)

func (f roundTrip) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

// A custom transport does not report whether it connected, so a failed request has an unknown
// outcome.
func TestCustomTransport(t *testing.T) {
	node, calls := scriptedServer(t, hangUp, stored)
	own := roundTrip(func(r *http.Request) (*http.Response, error) {
		return http.DefaultTransport.RoundTrip(r.Clone(context.Background()))
	})
	_, err := newClient(t, func(c *client.Config) { c.Nodes, c.Transport = []string{node}, own }).Send(t.Context(), "q", client.Message{})
	if calls.Load() != 1 || !errors.Is(err, client.Unknown) {
		t.Errorf("a send without a key was made %d times, then %v", calls.Load(), err)
	}
}

// A large batch takes several requests. If the client gives up on the first request, it does not send the
// remaining ones.
func TestBatchWithoutCluster(t *testing.T) {
	messages := make([]client.Message, 5000)
	for i := range messages {
		messages[i].Key = strconv.Itoa(i)
	}
	node, calls := scriptedServer(t, busy)
	c := newClient(t, func(c *client.Config) { c.Nodes = []string{node} })
	results, err := c.SendBatch(t.Context(), "q", messages)
	if calls.Load() != 1 || !errors.Is(err, client.Refused) || !errors.Is(results[0].Err, client.Refused) || !errors.Is(results[4999].Err, client.Failed) {
		t.Errorf("%d calls, then %v; the last message: %v", calls.Load(), err, results[4999].Err)
	}

	// Only the third request fails, and only that one is retried.
	all := func(w http.ResponseWriter, _ *http.Request) {
		_, _ = w.Write(slices.Concat([]byte{1, 3, 0xe8, 0x07}, bytes.Repeat([]byte{5, 0xc9, 1, 1, 1, 1}, 1000)))
	}
	node, calls = scriptedServer(t, all, all, refusal(503, ""), all)
	c = newClient(t, func(c *client.Config) { c.Nodes = []string{node} })
	if _, err := c.SendBatch(t.Context(), "q", messages); err != nil || calls.Load() != 6 {
		t.Errorf("%d calls, then %v", calls.Load(), err)
	}
}

// Cancelling the context stops the retries. The error still says whether the request may have
// taken effect.
func TestCancelled(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	node, calls := scriptedServer(t, func(http.ResponseWriter, *http.Request) { cancel(); panic(http.ErrAbortHandler) })
	_, err := newClient(t, func(c *client.Config) { c.Nodes = []string{node} }).Send(ctx, "q", client.Message{Key: "k"})
	if !errors.Is(err, client.Unknown) || calls.Load() != 1 {
		t.Errorf("%d calls, then %v", calls.Load(), err)
	}
	if _, err = newClient(t).Send(ctx, "q", client.Message{}); !errors.Is(err, context.Canceled) || !errors.Is(err, client.Failed) {
		t.Errorf("a call that never began: %v", err)
	}
}

// A truncated response is an error, not a shorter payload.
func TestTruncatedResponse(t *testing.T) {
	node, _ := scriptedServer(t, func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Length", "100")
		w.Header().Set("Spooler-Message-Id", "1-1")
		w.Header().Set("Spooler-Lease", "l")
		_, _ = io.WriteString(w, "only this")
	})
	c := newClient(t, func(c *client.Config) { c.Nodes, c.RetryFor = []string{node}, -1 })
	if d, err := c.Receive(t.Context(), "q", 0); !errors.Is(err, client.Unknown) {
		t.Errorf("received %+v, %v", d, err)
	}
}

// A value that a header cannot carry is rejected immediately, and the error does not reveal it.
func TestInvalidHeaderValues(t *testing.T) {
	c := newClient(t, func(c *client.Config) { c.Key = "a\nb" })
	for name, err := range map[string]error{
		"bearer key": c.Ack(t.Context(), "l"),
		"lease":      newClient(t).Ack(t.Context(), "a\x00b"),
	} {
		if !errors.Is(err, client.Failed) {
			t.Errorf("a %s with a control character: %v", name, err)
		}
	}
	if _, err := newClient(t).SendBatch(t.Context(), "q", []client.Message{{KeyHash: "xyz"}}); !errors.Is(err, client.Failed) {
		t.Errorf("a malformed hash in a batch: %v", err)
	}
	if _, err := client.New(client.Config{}); err == nil {
		t.Error("a client without nodes is made")
	}
}
