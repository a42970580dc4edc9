package httpapi

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spoolraft/spoolraft/fsm"
)

const receiveRequest = "POST " + testQueue + "/recv HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer k\r\n"

// listen serves s on a free loopback port.
func listen(t *testing.T, s *Server, change ...func(*http.Server)) (addr string, server *http.Server) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server = s.HTTPServer()
	for _, f := range change {
		f(server)
	}
	served := make(chan error, 1)
	go func() { served <- server.Serve(s.Listener(l, server)) }()
	t.Cleanup(func() {
		_ = server.Close()
		if err := <-served; !errors.Is(err, http.ErrServerClosed) {
			t.Errorf("serving ended with %v", err)
		}
	})
	return l.Addr().String(), server
}

// response is an HTTP response, or the error that prevented it.
type response struct {
	status int
	header http.Header
	body   string
	err    error
}

// start sends a request in the background, and returns a channel for its response.
func start(ctx context.Context, method, url, body string, h ...string) <-chan response {
	out := make(chan response, 1)
	r, err := http.NewRequestWithContext(ctx, method, url, strings.NewReader(body))
	if err != nil {
		out <- response{err: err}
		return out
	}
	r.Header.Set("Authorization", "Bearer test-key")
	for i := 0; i < len(h); i += 2 {
		r.Header.Set(h[i], h[i+1])
	}
	go func() {
		w, err := http.DefaultTransport.RoundTrip(r)
		if err != nil {
			out <- response{err: err}
			return
		}
		defer w.Body.Close()
		b, err := io.ReadAll(w.Body)
		out <- response{w.StatusCode, w.Header, string(b), err}
	}()
	return out
}

func TestWaitingReceiveIsWoken(t *testing.T) {
	b := newLocalBroker()
	s := newTestServer(t, b)
	newQueue(t, s, "")
	addr, _ := listen(t, s)
	got := start(t.Context(), "POST", "http://"+addr+testQueue+"/recv", "")
	<-b.waiting
	wantStatus(t, do(s, "POST", testQueue+"/send", "hello"), 201)
	if a := <-got; a.status != 200 || a.body != "hello" || a.header.Get(headerLease) == "" {
		t.Fatalf("%+v", a)
	}
}

// TestWaitEnds checks that a long poll ends after the requested time, or after 20 seconds by
// default.
func TestWaitEnds(t *testing.T) {
	for query, want := range map[string]time.Duration{"": 20 * time.Second, "?waitSeconds=0": 0, "?waitSeconds=60": time.Minute} {
		synctest.Test(t, func(t *testing.T) {
			s := newTestServer(t, &fakeBroker{result: fsm.Result{Code: fsm.CodeEmpty}})
			begun := time.Now()
			w := do(s, "POST", testQueue+"/recv"+query, "")
			if took := time.Since(begun); w.Code != 204 || took != want {
				t.Errorf("%q: %d after %v", query, w.Code, took)
			}
		})
	}
}

// TestErrorsWhileWaiting checks that a long poll survives a leader change, but ends at any
// other error.
func TestErrorsWhileWaiting(t *testing.T) {
	for _, tt := range []struct {
		last   error
		status int
	}{{nil, 200}, {fsm.ErrUnknown, 500}} {
		synctest.Test(t, func(t *testing.T) {
			asked := 0
			b := &fakeBroker{
				onReceive: func() (fsm.Result, error) {
					switch asked++; {
					case asked == 1:
						return fsm.Result{Code: fsm.CodeEmpty}, nil
					case asked < 10:
						return fsm.Result{}, fsm.ErrNotApplied
					default:
						return fsm.Result{ID: fsm.MessageID{Queue: 1, Message: 1}}, tt.last
					}
				},
				onAwait: func(wake func()) (leave func()) { wake(); return func() {} },
			}
			wantStatus(t, do(newTestServer(t, b), "POST", testQueue+"/recv", ""), tt.status)
		})
	}
}

// TestManyWaiters checks that every long poll gets one of the messages.
func TestManyWaiters(t *testing.T) {
	const count = 200
	b := newLocalBroker()
	s := newTestServer(t, b)
	newQueue(t, s, "")
	var all sync.WaitGroup
	var mu sync.Mutex
	seen := map[string]bool{}
	for range count {
		all.Go(func() {
			w := do(s, "POST", testQueue+"/recv", "")
			mu.Lock()
			defer mu.Unlock()
			seen[fmt.Sprint(w.Code, w.Header().Get(headerMessageID))] = true
		})
	}
	for range count {
		<-b.waiting
	}
	go func() { // Drain the channel, so that it does not fill up.
		for range b.waiting {
		}
	}()
	for range count {
		wantStatus(t, do(s, "POST", testQueue+"/send", ""), 201)
	}
	all.Wait()
	if len(seen) != count {
		t.Fatalf("%d different answers: %v", len(seen), seen)
	}
	close(b.waiting)
}

// TestDisconnectWhileWaiting checks that the long poll leaves the broker's list of waiters.
func TestDisconnectWhileWaiting(t *testing.T) {
	waiting, left := make(chan struct{}), make(chan struct{})
	b := &fakeBroker{
		result:  fsm.Result{Code: fsm.CodeEmpty},
		onAwait: func(func()) (leave func()) { close(waiting); return func() { close(left) } },
	}
	addr, _ := listen(t, newTestServer(t, b))
	ctx, cancel := context.WithCancel(t.Context())
	got := start(ctx, "POST", "http://"+addr+testQueue+"/recv", "")
	<-waiting
	cancel()
	<-got
	<-left
}

// TestDisconnectBeforeTheGrant checks that the server releases a message that was leased to a client after
// the client disconnected.
func TestDisconnectBeforeTheGrant(t *testing.T) {
	var request context.Context
	asked, gone, released := make(chan struct{}), make(chan struct{}), make(chan fsm.Command, 1)
	b := &fakeBroker{
		onReceive: func() (fsm.Result, error) {
			close(asked)
			<-gone
			return fsm.Result{ID: fsm.MessageID{Queue: 4, Message: 5}, Moves: 6, Payload: "late"}, nil
		},
		onDo: func(c fsm.Command) (fsm.Result, error) {
			released <- c
			return fsm.Result{}, nil
		},
	}
	addr, _ := listen(t, newTestServer(t, b), func(s *http.Server) {
		api := s.Handler
		s.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			request = r.Context()
			api.ServeHTTP(w, r)
		})
	})
	c := dial(t, addr)
	c.write("POST " + testQueue + "/recv HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer k\r\n\r\n")
	<-asked
	c.Close()
	<-request.Done()
	close(gone)
	wantRelease(t, <-released)
}

// TestHalfClosedClient checks that a client that has closed only its sending side still gets an
// available message.
func TestHalfClosedClient(t *testing.T) {
	var request context.Context
	asked, closed := make(chan struct{}), make(chan struct{})
	b := &fakeBroker{
		onReceive: func() (fsm.Result, error) {
			close(asked)
			<-closed
			return fsm.Result{ID: fsm.MessageID{Queue: 4, Message: 5}, Moves: 6, Payload: "there"}, nil
		},
		onDo: func(fsm.Command) (fsm.Result, error) { panic("released") },
	}
	addr, _ := listen(t, newTestServer(t, b), func(s *http.Server) {
		api := s.Handler
		s.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			request = r.Context()
			api.ServeHTTP(w, r)
		})
	})
	c := dial(t, addr)
	c.write(receiveRequest + "\r\n")
	<-asked
	_ = c.CloseWrite()
	<-request.Done()
	close(closed)
	if w, body := c.read(); w.StatusCode != 200 || body != "there" {
		t.Errorf("%d %s", w.StatusCode, body)
	}
	c.wantClosed() // The server has finished with the connection.
}

func wantRelease(t *testing.T, c fsm.Command) {
	t.Helper()
	want := fsm.Token{Sort: fsm.Lease, Queue: 4, Message: 5, Moves: 6}
	if c.Op != fsm.OpRelease || c.Spool != "default" || c.Token != want || c.DelaySeconds != 0 {
		t.Fatalf("%+v", c)
	}
}

// brokenWriter fails at a write or at the flush.
type brokenWriter struct {
	httptest.ResponseRecorder
	failWrite bool
}

func (w *brokenWriter) Write(p []byte) (int, error) { return w.WriteString(string(p)) }

func (w *brokenWriter) WriteString(s string) (int, error) {
	if w.failWrite {
		return 0, errors.New("broken")
	}
	return len(s), nil
}

func (w *brokenWriter) FlushError() error { return errors.New("broken") }

func TestFailedResponseReleasesTheLease(t *testing.T) {
	for _, failWrite := range []bool{true, false} {
		var got []fsm.Command
		b := &fakeBroker{
			result: fsm.Result{ID: fsm.MessageID{Queue: 4, Message: 5}, Moves: 6, Payload: "lost"},
			onDo: func(c fsm.Command) (fsm.Result, error) {
				got = append(got, c)
				return fsm.Result{}, nil
			},
		}
		w := &brokenWriter{ResponseRecorder: *httptest.NewRecorder(), failWrite: failWrite}
		newTestServer(t, b).ServeHTTP(w, newRequest("POST", testQueue+"/recv", "", nil))
		if len(got) != 1 {
			t.Fatalf("%d commands", len(got))
		}
		wantRelease(t, got[0])
	}
}

// TestShutdown checks that a shutdown responds to long polls and lets a send finish.
func TestShutdown(t *testing.T) {
	b := newLocalBroker()
	s := newTestServer(t, b)
	newQueue(t, s, "")
	addr, server := listen(t, s)
	var waiting []<-chan response
	for range 5 {
		waiting = append(waiting, start(t.Context(), "POST", "http://"+addr+testQueue+"/recv?waitSeconds=60", ""))
		<-b.waiting
	}
	if w := do(s, "GET", "/readyz", ""); w.Code != 200 {
		t.Fatalf("not ready: %s", w.Body)
	}
	if err := server.Shutdown(t.Context()); err != nil {
		t.Fatal(err)
	}
	for _, got := range waiting {
		if a := <-got; a.status != 503 || a.header.Get("Retry-After") != "1" {
			t.Fatalf("%+v %v", a, a.err)
		}
	}
	w := do(s, "GET", "/readyz", "")
	if w.Code != 503 || fields(t, w)["reason"] == nil {
		t.Fatalf("%d %s", w.Code, w.Body)
	}
}

// TestShutdownDeliversWhatWasGranted checks that a lease granted during a shutdown still
// reaches its client.
func TestShutdownDeliversWhatWasGranted(t *testing.T) {
	asked := make(chan struct{})
	b := &fakeBroker{onDo: func(fsm.Command) (fsm.Result, error) { panic("released") }}
	s := newTestServer(t, b)
	b.onReceive = func() (fsm.Result, error) {
		close(asked)
		<-s.draining.Done()
		return fsm.Result{ID: fsm.MessageID{Queue: 4, Message: 5}, Moves: 6, Payload: "in time"}, nil
	}
	addr, server := listen(t, s)
	got := start(t.Context(), "POST", "http://"+addr+testQueue+"/recv", "")
	<-asked
	if err := server.Shutdown(t.Context()); err != nil {
		t.Fatal(err)
	}
	if a := <-got; a.status != 200 || a.body != "in time" {
		t.Fatalf("%+v", a)
	}
}

// TestNoNewWaitWhileShuttingDown checks that a receive during a shutdown is rejected
// immediately, without a call to the broker.
func TestNoNewWaitWhileShuttingDown(t *testing.T) {
	b := &fakeBroker{}
	s := newTestServer(t, b)
	s.drain(errDraining)
	wantProblem(t, do(s, "POST", testQueue+"/recv", ""), 503, "")
	if _, asked := b.asked(); asked != 0 {
		t.Error("the broker was asked")
	}
	wantStatus(t, do(s, "POST", testQueue+"/send", ""), 201)
}

// limitedBroker rejects receives until its limitedUntil, as a queue with a rate limit does.
type limitedBroker struct{ *localBroker }

func (b *limitedBroker) Receive(ctx context.Context, spool, queue string) (fsm.Result, error) {
	if wait := time.Until(b.limitedUntil); wait > 0 {
		return fsm.Result{Code: fsm.CodeRateLimited, RetryAfterMs: wait.Milliseconds()}, nil
	}
	return b.localBroker.Receive(ctx, spool, queue)
}

func (b *limitedBroker) ReceiveWith(ctx context.Context, c *fsm.Command) (fsm.Result, error) {
	return b.Receive(ctx, c.Spool, c.Queue)
}

func TestLongPollWaitsForARateLimitOnRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := &limitedBroker{newLocalBroker()}
		b.limitedUntil = time.Now().Add(3 * time.Second)
		s := newTestServer(t, b)
		newQueue(t, s, "")
		wantStatus(t, do(s, "POST", testQueue+"/send", "job"), 201)
		wantProblem(t, do(s, "POST", testQueue+"/recv", ""), 429, "rate_limited")
		wantProblem(t, do(s, "POST", testQueue+"/recv", "", "Prefer", "respond-async"), 429, "rate_limited")
		for _, tooShort := range []string{"0", "1"} {
			wantProblem(t, do(s, "POST", testQueue+"/recv?waitSeconds="+tooShort, "", "Prefer", preferWaiting), 429, "rate_limited")
		}
		wantStatus(t, do(s, "POST", testQueue+"/recv", "", "Prefer", "respond-async, Wait-For-Rate-Limit"), 200)
	})
}
