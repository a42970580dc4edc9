package httpapi

import (
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi/plain"
	"github.com/spoolraft/spoolraft/test/await"
)

// notPlain is a header that sends a request through net/http instead of the fast path in package plain.
const notPlain = "Pragma: none\r\n"

// TestFastPathMatchesNetHTTP sends the same requests through the fast path and through
// net/http.
func TestFastPathMatchesNetHTTP(t *testing.T) {
	const (
		queue  = "POST " + testQueue
		length = "Content-Length: 5\r\n"
	)
	requests := []struct {
		start, fields, body string
		status              int
	}{
		{queue + "/send", length + headerDedupString + ": k\r\n", "hello", 201},
		{queue + "/send?handle=true", length, "again", 201},
		{queue + "/send", length + headerDedupString + ": k\r\n", "hello", 200},
		{queue + "/send", length + headerDelay + ": x\r\n", "hello", 400},
		{queue + "/send?x=1", length, "hello", 400},
		{queue + "s/send", length, "hello", 404},
		{queue + "/sent", length, "hello", 404},
		{queue, length, "hello", 405},
		{queue + "/recv", "", "", 200},
		{queue + "/recv", "", "", 200},
		{queue + "/recv?waitSeconds=0", "", "", 204},
		{queue + "/recv", length, "hello", 400},
		{"POST /v1/spools/default/ack", headerLease + ": x\r\n", "", 400},
		{"POST /v1/spools/default/ack", "", "", 400},
		{"POST /v1/spools/other/ack", "", "", 404},
	}
	var ways [2][]string
	for way, more := range []string{"", notPlain} {
		var passed atomic.Int64
		s := newTestServer(t, newLocalBroker())
		newQueue(t, s, `{"dedupWindowSeconds":60}`)
		addr, _ := listen(t, s, func(h *http.Server) {
			h.ConnState = func(_ net.Conn, state http.ConnState) {
				if state == http.StateNew {
					passed.Add(1)
				}
			}
		})
		c := dial(t, addr)
		for _, request := range requests {
			c.write(request.start + " HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer k\r\n" + more + request.fields + "\r\n" + request.body)
			w, body := c.read()
			if w.StatusCode != request.status || w.Close {
				t.Errorf("%s %q: %d %s", request.start, request.fields, w.StatusCode, body)
			}
			if date, err := http.ParseTime(w.Header.Get("Date")); err != nil || time.Since(date).Abs() > time.Minute {
				t.Errorf("%s was answered on %v", request.start, w.Header["Date"])
			}
			for _, name := range []string{"Date", headerRequestID, headerLeaseExpiresAt, headerLease, headerHandle} {
				if w.Header[name] != nil {
					w.Header[name] = []string{"there"}
				}
			}
			ways[way] = append(ways[way], fmt.Sprintf("%s %s %d %v %s", request.start, w.Proto, w.ContentLength, w.Header, body))
		}
		if n := passed.Load(); n != int64(way) {
			t.Errorf("net/http got %d connections, want %d", n, way)
		}
	}
	for i := range requests {
		if ways[0][i] != ways[1][i] {
			t.Errorf("plain:    %s\nnet/http: %s", ways[0][i], ways[1][i])
		}
	}
}

// TestSwitchFromFastPath checks that a connection keeps working when it carries both requests that
// net/http serves and requests on the fast path, which bypasses net/http's server. It sends the bytes in
// two writes, and varies where the first write ends.
func TestSwitchFromFastPath(t *testing.T) {
	plain := head("Content-Length: 5") + "12345"
	other := "GET /healthz HTTP/1.1\r\nHost: x\r\n\r\n"
	large := head("Content-Length: 10000") + strings.Repeat("x", 10000)
	for name, text := range map[string]string{
		"another":       plain + other + plain,
		"a large one":   plain + large + plain,
		"a line more":   plain + "\r\n" + plain + "\r\n" + other,
		"only a line":   plain + "\r\n",
		"one of chunks": plain + plain + head("Transfer-Encoding: chunked") + "5\r\n12345\r\n0\r\n\r\n",
	} {
		t.Run(name, func(t *testing.T) {
			for cut := range len(text) {
				if near := cut - len(plain); cut%97 != 0 && (near < -1 || near > 3) {
					continue
				}
				addr, _ := listen(t, newTestServer(t, &fakeBroker{}))
				c := dial(t, addr)
				c.write(text[:cut])
				c.write(text[cut:])
				var got []int
				for range strings.Count(text, " HTTP/1.1\r\n") {
					w, _ := c.read()
					got = append(got, w.StatusCode)
				}
				want := map[string][]int{"another": {201, 200, 201}, "a large one": {201, 201, 201}, "a line more": {201, 201, 200}, "only a line": {201}, "one of chunks": {201, 201, 201}}[name]
				if !slices.Equal(got, want) {
					t.Fatalf("cut at %d: %v, want %v", cut, got, want)
				}
			}
		})
	}
}

// TestBodiesArriveUnchanged sends bodies near the sizes at which the fast path needs a larger buffer
// or passes the request to net/http. Each body arrives in two parts, and the next request follows it
// immediately.
func TestBodiesArriveUnchanged(t *testing.T) {
	got := make(chan string, 2)
	addr, _ := listen(t, newTestServer(t, &fakeBroker{onDo: func(c fsm.Command) (fsm.Result, error) {
		got <- c.Payload
		return fsm.Result{ID: fsm.MessageID{Queue: 1, Message: 1}}, nil
	}}))
	for _, size := range []int{10, plain.MaxBytes - 50, plain.MaxBytes, 16 << 10, 20<<10 - 50, 20 << 10, 64 << 10} {
		body := strings.Repeat("0123456789abcdefg", size)[:size]
		request := head(fmt.Sprint("Content-Length: ", size)) + body
		c := dial(t, addr)
		c.write(request[:len(request)-5])
		c.write(request[len(request)-5:] + head("Content-Length: 4") + "next")
		for _, want := range []string{body, "next"} {
			if w, text := c.read(); w.StatusCode != http.StatusCreated {
				t.Fatalf("%d bytes: %d %s", size, w.StatusCode, text)
			}
			if payload := <-got; payload != want {
				t.Errorf("a body of %d bytes arrived as %d bytes that differ", len(want), len(payload))
			}
		}
	}
}

// holding returns a broker that blocks any send with a payload. The broker closes proposed when such a
// send arrives. The send continues when the test closes decided.
func holding() (b *fakeBroker, proposed, decided chan struct{}) {
	proposed, decided = make(chan struct{}), make(chan struct{})
	return &fakeBroker{onDo: func(c fsm.Command) (fsm.Result, error) {
		if c.Payload != "" {
			close(proposed)
			<-decided
		}
		return fsm.Result{ID: fsm.MessageID{Queue: 1, Message: 1}}, nil
	}}, proposed, decided
}

// TestShutdownFinishesPlainRequests checks that a shutdown closes idle connections, and finishes the
// requests on the fast path, which bypasses net/http's server.
func TestShutdownFinishesPlainRequests(t *testing.T) {
	b, proposed, decided := holding()
	s := newTestServer(t, b)
	addr, server := listen(t, s)
	idle, busy := dial(t, addr), dial(t, addr)
	idle.write(head())
	if w, body := idle.read(); w.StatusCode != 201 || w.Close {
		t.Fatalf("%d %s", w.StatusCode, body)
	}
	busy.write(head("Content-Length: 5") + "12345")
	<-proposed
	ended := make(chan error)
	go func() { ended <- server.Shutdown(t.Context()) }()
	idle.wantClosed()
	close(decided)
	if w, body := busy.read(); w.StatusCode != 201 || !w.Close {
		t.Errorf("%d %s", w.StatusCode, body)
	}
	busy.wantClosed()
	if err := <-ended; err != nil {
		t.Error(err)
	}
	busy.Close()
	await.Until(t, "no connection is counted", func() bool { return s.clients.Connected() == 0 })
}

// TestShutdownIsBounded checks that a hanging request cannot block a shutdown.
func TestShutdownIsBounded(t *testing.T) {
	b, proposed, decided := holding()
	s := newTestServer(t, b)
	s.clients.LastCalls = time.Millisecond
	addr, server := listen(t, s)
	c := dial(t, addr)
	c.write(head("Content-Length: 5") + "12345")
	<-proposed
	if err := server.Shutdown(t.Context()); err != nil {
		t.Error(err)
	}
	close(decided)
	if w, body := c.read(); w.StatusCode != 201 {
		t.Errorf("%d %s", w.StatusCode, body)
	}
}

// TestIdleTimeoutSparesRequests checks that a request may take longer than the idle timeout.
func TestIdleTimeoutSparesRequests(t *testing.T) {
	b, proposed, decided := holding()
	s := newTestServer(t, b)
	s.clients.Idle = 100 * time.Millisecond
	addr, _ := listen(t, s)
	busy, idle := dial(t, addr), dial(t, addr)
	for _, c := range []*rawConn{busy, idle} {
		c.write(head())
		if w, body := c.read(); w.StatusCode != 201 {
			t.Fatalf("%d %s", w.StatusCode, body)
		}
		if c == busy {
			c.write(head("Content-Length: 5") + "12345")
			<-proposed
		}
	}
	idle.wantClosed()
	close(decided)
	if w, body := busy.read(); w.StatusCode != 201 {
		t.Errorf("%d %s", w.StatusCode, body)
	}
}

// TestBrokenResponseClosesConnection checks that nothing follows a response that was written
// only in part.
func TestBrokenResponseClosesConnection(t *testing.T) {
	s := newTestServer(t, &fakeBroker{})
	addr, _ := listen(t, s, func(h *http.Server) {
		h.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			_ = plain.Of(r).SetWriteDeadline(time.Unix(1, 0))
			w.WriteHeader(http.StatusCreated)
			if http.NewResponseController(w).Flush() == nil {
				t.Error("the flush did not fail")
			}
			_ = plain.Of(r).SetWriteDeadline(time.Time{})
		})
	})
	c := dial(t, addr)
	c.write(head())
	c.wantClosed()
}

// TestFastPathWithAnotherHandler checks that a handler in front of the API may write nothing, hijack the
// connection or panic, even on the fast path, which serves requests without net/http's server.
func TestFastPathWithAnotherHandler(t *testing.T) {
	var log syncBuffer
	s := newTestServer(t, &fakeBroker{}, func(c *Config) { c.Logger = slog.New(slog.NewJSONHandler(&log, nil)) })
	addr, _ := listen(t, s, func(h *http.Server) {
		h.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			switch r.URL.RawQuery {
			case "take":
				conn, _, err := http.NewResponseController(w).Hijack()
				if err != nil {
					t.Error(err)
				}
				_, _ = io.WriteString(conn, "taken")
				conn.Close()
			case "panic":
				panic("secret")
			}
		})
	})
	for query, want := range map[string]string{"nothing": "HTTP/1.1 200 OK\r\n", "take": "taken", "panic": ""} {
		c := dial(t, addr)
		c.write(strings.Replace(head(), "/send", "/send?"+query, 1))
		_ = c.CloseWrite()
		text, err := io.ReadAll(c.in)
		if err != nil || !strings.HasPrefix(string(text), want) || want == "" && len(text) > 0 {
			t.Errorf("%s: %q %v", query, text, err)
		}
	}
	await.Until(t, "no connection is counted", func() bool { return s.clients.Connected() == 0 })
	if text := log.String(); !strings.Contains(text, "a handler panicked") || strings.Contains(text, "secret") {
		t.Errorf("%s", text)
	}
}
