package peer

import (
	"bufio"
	"net"
	"time"

	"github.com/spoolraft/spoolraft/cluster/member"
)

// Session is the responding end of a [Link].
type Session struct {
	Peer member.ID

	conn net.Conn
	w    *frameWriter
}

// newSession wraps a link connection that the acceptor has admitted.
func newSession(peer member.ID, conn net.Conn) *Session {
	return &Session{Peer: peer, conn: conn, w: newFrameWriter(conn)}
}

// Serve passes each request to the function handle, which must not block. Serve returns when the
// connection ends or handle fails. Once the peer has sent a ping, Serve also returns if the peer is silent
// for longer than timeout. Without that timeout, the long polls that a dead peer had forwarded would keep
// waiting, and would be woken before the long polls of live nodes.
func (s *Session) Serve(handle func(Frame) error, timeout time.Duration) {
	written := make(chan struct{})
	go func() {
		defer close(written)
		if s.w.run() != nil {
			s.conn.Close()
		}
	}()
	requests := &requestReader{session: s, timeout: timeout}
	for r := bufio.NewReaderSize(requests, coalesceBytes); ; {
		f, err := ReadFrame(r)
		if err == nil {
			err = handle(f)
		}
		if f.Type == FramePing {
			requests.ponged = time.Now()
		}
		if err != nil {
			break
		}
	}
	s.conn.Close()
	s.w.close()
	<-written
}

// requestReader reads a session's connection, and keeps both ends from taking a slow transfer for silence.
// The peer's pings wait behind its long requests, so requestReader sends pongs unasked while bytes arrive.
// They have the id 0, which no request has, so the peer discards them.
type requestReader struct {
	session *Session
	timeout time.Duration
	ponged  time.Time // when the last pong was due; zero until the first ping
}

func (r *requestReader) Read(b []byte) (int, error) {
	conn := r.session.conn
	if r.ponged.IsZero() {
		return conn.Read(b)
	}
	now := time.Now()
	if now.Sub(r.ponged) > r.timeout/4 {
		r.ponged = now
		r.session.Respond(0, FramePong, nil)
	}
	if err := conn.SetReadDeadline(now.Add(r.timeout)); err != nil {
		return 0, err
	}
	return conn.Read(b)
}

// Respond sends a response to the request with the given id, without blocking.
func (s *Session) Respond(id uint64, typ FrameType, payload []byte) { s.w.put(Frame{typ, id, payload}) }

// Flushed reports whether all responses have been written.
func (s *Session) Flushed() bool { return s.w.idle() }

// RemoteAddr returns the peer's source address.
func (s *Session) RemoteAddr() net.Addr { return s.conn.RemoteAddr() }

// Close makes Serve return.
func (s *Session) Close() { s.conn.Close() }
