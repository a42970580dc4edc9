package peer

import (
	"net"
	"testing"
	"testing/synctest"
	"time"
)

// trickle is a connection that receives 100 KiB per second.
type trickle struct{ net.Conn }

func (c trickle) Read(b []byte) (int, error) {
	time.Sleep(100 * time.Millisecond)
	return c.Conn.Read(b[:min(len(b), 10<<10)])
}

// A request and its response take 20 seconds each, and no ping gets past them.
func TestASlowTransferIsNotSilence(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const timeout = 2500 * time.Millisecond
		near, far := net.Pipe()
		l, s := NewLink("b/1", trickle{near}), newSession("a/1", trickle{far})
		go s.Serve(func(f Frame) error {
			s.Respond(f.ID, f.Type+1, f.Payload)
			return nil
		}, timeout)
		done := make(chan error, 2)
		l.Request(FramePing, nil, func(Frame, error) bool { return true })
		l.Request(FrameRead, make([]byte, 2<<20), func(_ Frame, err error) bool {
			done <- err
			return true
		})
		var longest time.Duration
		for len(done) == 0 {
			time.Sleep(timeout / 5)
			l.Request(FramePing, nil, func(Frame, error) bool { return true })
			longest = max(longest, l.Silence())
		}
		if err := <-done; err != nil || longest > timeout {
			t.Errorf("the request ended with the error %v, and the link was silent for %v", err, longest)
		}
		<-l.Done() // The pings have stopped, so the session ends.
		time.Sleep(time.Second)
	})
}
