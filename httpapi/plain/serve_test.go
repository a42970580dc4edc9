package plain

import (
	"net/http"
	"testing"
	"time"
)

// After any request, the server must keep the connection open for at least Times.Idle, even though it does
// not renew the read deadline for every request. Otherwise it could close an idle connection that a client
// still expects to reuse.
func TestIdleTime(t *testing.T) {
	clients := &Clients{Times: Times{Idle: 2 * time.Minute}}
	p := &plainConn{Conn: &Conn{from: &listener{clients: clients}}}
	now := time.Unix(1e9, 0)
	closes := now.Add(p.nextWait(now))
	for range 100 {
		now = now.Add(7 * time.Second)
		if wait := p.nextWait(now); wait > 0 {
			closes = now.Add(wait)
		}
		if left := closes.Sub(now); left < clients.Idle {
			t.Fatalf("closes after %v", left)
		}
	}
}

// A header value that contains a line break is left out of the response.
func TestHeaderValuesCannotInjectLines(t *testing.T) {
	got := string(appendFields(nil, http.Header{"B": {"1"}, "A": {"x\r\nC: 2", "3"}}))
	if got != "\r\nA: 3\r\nB: 1\r\n\r\n" {
		t.Errorf("%q", got)
	}
}
