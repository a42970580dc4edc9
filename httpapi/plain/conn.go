package plain

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/spoolraft/spoolraft/budget"
)

// Conn is a connection that prevents net/http's background read. While a handler runs, net/http
// normally reads from the connection in order to cancel the request's context if the client
// disconnects. That costs a goroutine, a read and a deadline for each request, and only long
// polls need it.
type Conn struct {
	*socket
	from  *listener
	early []byte      // the bytes of the next request that were already read
	busy  atomic.Bool // whether net/http is running a handler or is about to

	short  bool         // whether the current request is on the fast path, and fits into its buffer
	hold   *budget.Hold // the memory of the current request; see [HoldOf]
	parked *bool        // where [Conn.Park] reports that it has taken over the hold
}

// Read implements [net.Conn].
func (c *Conn) Read(p []byte) (int, error) {
	if c.busy.Load() && cap(p) == 1 {
		// net/http reads one byte in the background while a handler runs, to detect a disconnect. No other
		// one-byte read can occur at that time. Returning no bytes ends the background read at once.
		return 0, nil
	}
	if len(c.early) > 0 {
		n := copy(p, c.early)
		c.early = c.early[n:]
		c.head.add(n)
		return n, nil
	}
	return c.socket.Read(p)
}

// Listen blocks until the client sends something. It reads up to len(p) bytes and buffers them as the
// start of the next request. It returns an error if the client has disconnected or the read deadline has
// passed.
func (c *Conn) Listen(p []byte) error {
	n, err := c.socket.Read(p)
	c.early = append(c.early, p[:n]...)
	return err
}

// IsFull reports whether the buffer for the client's next request is full.
func (c *Conn) IsFull() bool { return len(c.early) >= MaxBytes }

// Interrupt unblocks a call of [Conn.Listen].
func (c *Conn) Interrupt() { _ = c.SetReadDeadline(longAgo) }

// hurry prepares the connection for a shutdown. It interrupts [Conn.Listen], which waits for data from the
// client, and shortens the write deadline.
func (c *Conn) hurry() {
	c.Interrupt()
	_ = c.SetWriteDeadline(time.Now().Add(c.from.clients.Closing))
}

// sendsMore waits for the client's next request on a hijacked connection. It reports whether that request
// began to arrive before the idle timeout passed or the server began to shut down.
func (c *Conn) sendsMore() bool {
	_ = c.SetReadDeadline(time.Now().Add(c.from.clients.Idle))
	stop := context.AfterFunc(c.from.clients.draining, c.Interrupt)
	var p [1]byte
	came := len(c.early) > 0 || c.Listen(p[:]) == nil
	return stop() && came
}

// ConnState is the function to set as [http.Server.ConnState].
func ConnState(conn net.Conn, state http.ConnState) {
	switch c := conn.(type) {
	case *Conn:
		c.busy.Store(state == http.StateActive)
		c.head.follow(state)
	case *tls.Conn:
		if s, ok := c.NetConn().(*socket); ok {
			s.head.followEncrypted(c, state)
		}
	}
}

type connKey struct{}

type socketKey struct{}

// ConnContext is the function to set as [http.Server.ConnContext].
func ConnContext(ctx context.Context, conn net.Conn) context.Context {
	switch c := conn.(type) {
	case *Conn:
		return context.WithValue(ctx, connKey{}, c)
	case *tls.Conn:
		if s, ok := c.NetConn().(*socket); ok {
			return context.WithValue(ctx, socketKey{}, s)
		}
	}
	return ctx
}

// socketOf returns the socket on which a request arrived, or nil if this package did not accept it.
func socketOf(r *http.Request) *socket {
	if conn := Of(r); conn != nil {
		return conn.socket
	}
	s, _ := r.Context().Value(socketKey{}).(*socket)
	return s
}

// IsSpare reports whether a request arrived on one of the [SpareConnections], which the node accepts
// beyond its connection limit for clients such as health checks. That is the case if the node has more
// connections than its limit, and [Clients.Claim] has not yet assigned this connection to an API key.
func IsSpare(r *http.Request) bool {
	s := socketOf(r)
	return s != nil && !s.claimed.Load() && s.clients.limit > 0 && s.clients.Connected() > int64(s.clients.limit)
}

// Disconnect closes the connection on which a request arrived.
func Disconnect(r *http.Request) {
	if s := socketOf(r); s != nil {
		_ = s.TCPConn.Close()
	}
}

// Of returns the connection on which a request arrived, or nil if it is not a [Conn].
func Of(r *http.Request) *Conn {
	conn, _ := r.Context().Value(connKey{}).(*Conn)
	return conn
}
