package conns

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
)

// Listener wraps l for a server that uses this package's [ConnState] and [ConnContext].
func (c *Clients) Listener(l net.Listener, encrypted bool) net.Listener {
	return &listener{l, c, encrypted}
}

type listener struct {
	net.Listener
	clients   *Clients
	encrypted bool
}

// Accept implements [net.Listener].
func (l *listener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if tcp, ok := conn.(*net.TCPConn); ok {
		return l.clients.enter(tcp, l.encrypted), nil
	}
	return conn, err
}

// ConnState is the function to set as [http.Server.ConnState].
func ConnState(conn net.Conn, state http.ConnState) {
	switch c := conn.(type) {
	case *socket:
		c.head.follow(state)
	case *tls.Conn:
		if s, ok := c.NetConn().(*socket); ok {
			s.head.followEncrypted(c, state)
		}
	}
}

type socketKey struct{}

// ConnContext is the function to set as [http.Server.ConnContext].
func ConnContext(ctx context.Context, conn net.Conn) context.Context {
	if encrypted, ok := conn.(*tls.Conn); ok {
		conn = encrypted.NetConn()
	}
	return context.WithValue(ctx, socketKey{}, conn)
}

// socketOf returns the socket on which a request arrived, or nil if this package did not accept it.
func socketOf(r *http.Request) *socket {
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

// MayBeHalfClosed reports whether the client of a request may still be reading, although it has closed its side of the
// connection. [IsReset] tells that after a write.
func MayBeHalfClosed(r *http.Request) bool {
	s := socketOf(r)
	return s != nil && !s.encrypted
}
