package httpapi

import (
	"net"
	"net/http"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
)

// TestSendSurvivesHalfClose checks that a client may close its side of the connection while its send is in
// progress. This works because the listener prevents net/http's background read, which would treat the
// half-close as a disconnect.
func TestSendSurvivesHalfClose(t *testing.T) {
	proposed, left := make(chan struct{}), make(chan struct{})
	b := &fakeBroker{onDo: func(fsm.Command) (fsm.Result, error) {
		close(proposed)
		<-left
		return fsm.Result{ID: fsm.MessageID{Queue: 1, Message: 1}}, nil
	}}
	addr, _ := listen(t, newTestServer(t, b))
	c := dial(t, addr)
	c.write(head("Content-Length: 5") + "12345")
	<-proposed
	if err := c.CloseWrite(); err != nil {
		t.Fatal(err)
	}
	close(left)
	if w, body := c.read(); w.StatusCode != 201 {
		t.Fatalf("%d %s", w.StatusCode, body)
	}
}

// TestLineInPieces sends a long request line in two pieces. The first piece leaves one byte free in
// net/http's buffer, so net/http next asks the connection for a single byte. The connection suppresses
// net/http's background read, which also asks for one byte, and must not confuse the two.
func TestLineInPieces(t *testing.T) {
	text := "GET /" + strings.Repeat("x", 5000) + " HTTP/1.1\r\nHost: x\r\n\r\n"
	const cut = 4095 // one byte less than the buffer of net/http
	taken := make(chan struct{})
	addr, _ := listen(t, newTestServer(t, &fakeBroker{}), func(s *http.Server) {
		s.ConnState = func(_ net.Conn, state http.ConnState) {
			if state == http.StateNew {
				close(taken)
			}
		}
	})
	c := dial(t, addr)
	c.write(text[:cut])
	<-taken
	c.write(text[cut:])
	if w, body := c.read(); w.StatusCode != 404 {
		t.Errorf("%d %s", w.StatusCode, body)
	}
}
