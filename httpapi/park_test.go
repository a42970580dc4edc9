package httpapi

import (
	"io"
	"net"
	"net/http"
	"runtime"
	"strings"
	"testing"
	"time"
	"weak"

	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi/plain"
	"github.com/spoolraft/spoolraft/test/await"
)

// parkable is a server that parks each long poll as soon as it waits. Parking takes the request's
// connection from net/http, so that the poll needs little memory while it waits.
type parkable struct {
	*Server
	broker *localBroker
	addr   string
	http   *http.Server
	parked chan weak.Pointer[plain.Conn] // receives each connection that is parked
}

func newParkable(t *testing.T, change ...func(*Config)) *parkable {
	b := newLocalBroker()
	p := &parkable{Server: newTestServer(t, b, change...), broker: b, parked: make(chan weak.Pointer[plain.Conn], 100)}
	newQueue(t, p.Server, "")
	p.addr, p.http = listen(t, p.Server, func(s *http.Server) {
		track := s.ConnState
		s.ConnState = func(c net.Conn, state http.ConnState) {
			track(c, state)
			if state == http.StateHijacked {
				p.parked <- weak.Make(c.(*plain.Conn))
			}
		}
	})
	return p
}

func (p *parkable) send(t *testing.T, payload string) {
	t.Helper()
	wantStatus(t, do(p.Server, "POST", testQueue+"/send", payload), 201)
}

const receiveRequest = "POST " + testQueue + "/recv HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer k\r\n"

// TestParkedRequestsKeepTheirConnection alternates long polls and other requests on one
// connection.
func TestParkedRequestsKeepTheirConnection(t *testing.T) {
	var log syncBuffer
	p := newParkable(t, withLog(&log), func(c *Config) { c.MaxConnections = 1 })
	c := dial(t, p.addr)
	large := strings.Repeat("x", 1<<20)
	for i, payload := range []string{"hello", "", large} {
		c.write(receiveRequest + "\r\n")
		<-p.parked
		if n := testutil.ToFloat64(p.metrics.inFlight); n != 1 {
			t.Errorf("%v calls under way", n)
		}
		p.send(t, payload)
		w, body := c.read()
		if w.StatusCode != 200 || body != payload || w.Header.Get(headerLease) == "" || w.Header.Get("Date") == "" || w.Close {
			t.Fatalf("%d: %d, %d bytes, %v", i, w.StatusCode, len(body), w.Header)
		}
		c.write("POST /v1/spools/default/ack HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer k\r\n" + headerLease + ": " + w.Header.Get(headerLease) + "\r\n\r\n")
		if w, body := c.read(); w.StatusCode != 204 {
			t.Fatalf("ack: %d %s", w.StatusCode, body)
		}
	}
	if n := p.clients.Connected(); n != 1 {
		t.Errorf("%d connections are counted", n)
	}
	if n := strings.Count(log.String(), `"operation":"receive"`); n != 3 {
		t.Errorf("%d lines about receives in\n%s", n, log.String())
	}
	c.Close()
	await.Until(t, "the connection is no longer counted", func() bool { return p.clients.Connected() == 0 })
}

// TestPipelinedRequestsDuringLongPoll checks that a request that arrives during a long poll is served
// after the poll. The request may arrive before or after the poll is parked, that is, moved with its
// connection to a goroutine that needs little memory. The poll may be served by net/http, or by package
// plain, which serves simple requests faster.
func TestPipelinedRequestsDuringLongPoll(t *testing.T) {
	for i := range 4 {
		before, end := i%2 == 0, "\r\n"
		if i/2 == 0 {
			end = notPlain + end
		}
		p := newParkable(t)
		c := dial(t, p.addr)
		for range 3 {
			ahead := "\r\n" + head("Content-Length: 5") + "ahead" // Some clients send an extra empty line.
			if before {
				c.write(receiveRequest + end + ahead)
				<-p.parked
			} else {
				c.write(receiveRequest + end)
				<-p.parked
				c.write(ahead)
			}
			p.send(t, "hello")
			if w, body := c.read(); w.StatusCode != 200 || body != "hello" {
				t.Fatalf("%d %s", w.StatusCode, body)
			}
			if w, body := c.read(); w.StatusCode != 201 {
				t.Fatalf("%d %s", w.StatusCode, body)
			}
			if w := do(p.Server, "POST", testQueue+"/recv", ""); w.Code != 200 || w.Body.String() != "ahead" {
				t.Fatalf("%d %s", w.Code, w.Body)
			}
		}
	}
}

// TestParkedRequestClosesIfAsked checks that the connection is closed if the client asked for
// that.
func TestParkedRequestClosesIfAsked(t *testing.T) {
	p := newParkable(t)
	for _, request := range []string{receiveRequest + "Connection: close\r\n\r\n", strings.Replace(receiveRequest, "HTTP/1.1", "HTTP/1.0", 1) + "\r\n"} {
		c := dial(t, p.addr)
		c.write(request)
		<-p.parked
		p.send(t, "hello")
		if w, body := c.read(); w.StatusCode != 200 || body != "hello" || !w.Close {
			t.Errorf("%d %s %v", w.StatusCode, body, w.Header)
		}
		if _, err := c.in.ReadByte(); err != io.EOF {
			t.Errorf("not closed: %v", err)
		}
	}
}

// TestShutdownEndsParkedRequests checks that a shutdown responds to parked requests, which are long polls
// whose connections the server has hijacked from net/http. It also checks that a shutdown closes a
// connection that is idle after an earlier parked request.
func TestShutdownEndsParkedRequests(t *testing.T) {
	p := newParkable(t)
	idle, waiting := dial(t, p.addr), dial(t, p.addr)
	idle.write(receiveRequest + "\r\n")
	<-p.parked
	p.send(t, "hello")
	if w, _ := idle.read(); w.StatusCode != 200 {
		t.Fatal(w.Status)
	}
	waiting.write(receiveRequest + "\r\n")
	<-p.parked
	if err := p.http.Shutdown(t.Context()); err != nil {
		t.Fatal(err)
	}
	if w, body := waiting.read(); w.StatusCode != 503 || !w.Close {
		t.Errorf("%d %s", w.StatusCode, body)
	}
	for what, c := range map[string]*rawConn{"idle": idle, "answered": waiting} {
		if _, err := c.in.ReadByte(); err != io.EOF {
			t.Errorf("the %s connection is not closed: %v", what, err)
		}
	}
}

// TestParkedRequestPanics checks that a panic still produces a response if it occurs in a parked request,
// which is a long poll whose connection has been taken over from net/http.
func TestParkedRequestPanics(t *testing.T) {
	p := newParkable(t)
	c := dial(t, p.addr)
	c.write(receiveRequest + "\r\n")
	<-p.parked
	p.broker.mu.Lock()
	p.broker.machine = nil
	p.broker.wakeLocked()
	p.broker.mu.Unlock()
	if w, body := c.read(); w.StatusCode != 500 || !strings.Contains(body, "operation_unconfirmed") {
		t.Errorf("%d %s", w.StatusCode, body)
	}
}

// TestParkedRequestsLeakNothing checks that parked requests are freed after their clients
// disconnect.
func TestParkedRequestsLeakNothing(t *testing.T) {
	p := newParkable(t)
	c := dial(t, p.addr)
	c.write(receiveRequest + "\r\n")
	conn := <-p.parked
	p.send(t, "hello")
	if w, _ := c.read(); w.StatusCode != 200 {
		t.Fatal(w.Status)
	}
	c.Close()
	await.Until(t, "the connection is forgotten", func() bool {
		runtime.GC()
		return conn.Value() == nil
	})
}

// TestDisconnectAfterPipelinedRequest checks that a long poll leaves no message leased if its client
// pipelines another request and then disconnects.
func TestDisconnectAfterPipelinedRequest(t *testing.T) {
	p := newParkable(t)
	c := dial(t, p.addr)
	c.write(receiveRequest + "\r\n" + head())
	<-p.parked
	c.Close()
	p.broker.apply(fsm.Command{Op: fsm.OpSend, Spool: "default", Queue: "orders"})
	await.Until(t, "the call has ended", func() bool { return p.clients.Connected() == 0 })
	r := p.broker.apply(fsm.Command{Op: fsm.OpReceive, Spool: "default", Queue: "orders"})
	if r.Code != fsm.CodeOK {
		t.Errorf("%+v", r)
	}
}

// TestDisconnectAfterStrayBytes checks that the server notices a disconnect during a long poll, even if
// the client sent unexpected bytes first.
func TestDisconnectAfterStrayBytes(t *testing.T) {
	for _, stray := range []string{"x", "\r\n", strings.Repeat("x", 1000)} {
		p := newParkable(t)
		c := dial(t, p.addr)
		c.write(receiveRequest + "\r\n")
		<-p.parked
		c.write(stray)
		c.Close()
		await.Until(t, "the call has ended", func() bool { return p.clients.Connected() == 0 })
	}
}

// TestSlowReaders checks the write timeout for a client that is slow to read the response to a long poll
// whose connection was taken over from net/http (parked). The client normally gets the usual timeout, but
// only a short timeout during a shutdown.
func TestSlowReaders(t *testing.T) {
	p := newParkable(t, func(c *Config) { c.MaxPayloadBytes = fsm.MaxPayloadBytes })
	p.clients.Closing = time.Nanosecond
	large := strings.Repeat("x", fsm.MaxPayloadBytes) // more than a connection can buffer
	reading, stuck := dial(t, p.addr), dial(t, p.addr)
	reading.write(receiveRequest + "\r\n")
	<-p.parked
	p.send(t, large)
	if w, body := reading.read(); w.StatusCode != 200 || body != large {
		t.Fatalf("%d, %d bytes", w.StatusCode, len(body))
	}
	stuck.write(receiveRequest + "\r\n")
	<-p.parked
	p.send(t, large)
	if _, err := stuck.in.Peek(1); err != nil {
		t.Fatal(err)
	}
	if err := p.http.Shutdown(t.Context()); err != nil {
		t.Fatal(err)
	}
	if r := p.broker.apply(fsm.Command{Op: fsm.OpReceive, Spool: "default", Queue: "orders"}); r.Code != fsm.CodeOK {
		t.Errorf("the message was not given back: %v", r.Code)
	}
}
