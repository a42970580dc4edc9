package plain

import (
	"net"
	"net/http"
	"sync"
	"time"
)

// Listener wraps l for server, which must use this package's [ConnState] and [ConnContext]. The listener
// counts connections. Before it closes a connection, it discards the data that the client is still
// sending, because closing immediately would cause a TCP reset.
//
// Without TLS, the listener parses simple ("plain") requests itself and calls the server's Handler
// directly, bypassing net/http. Accept returns a connection, as a [Conn], only once a request that is not
// plain arrives on it. The listener also takes over the connections of waiting long polls (see
// [Conn.Park]).
//
// Closing the listener shuts the server down. Accept then returns once the requests that the listener
// serves itself have finished or timed out.
func (c *Clients) Listener(l net.Listener, server *http.Server) net.Listener {
	if server.TLSConfig != nil {
		return &socketListener{l, c}
	}
	own := &listener{Listener: l, clients: c, server: server, arrivals: make(chan arrival), closed: make(chan struct{})}
	go own.accept()
	return own
}

type listener struct {
	net.Listener
	clients  *Clients
	server   *http.Server
	arrivals chan arrival // what Accept returns

	mu     sync.Mutex
	closed chan struct{}
	held   sync.WaitGroup // counts the connections that the listener serves without net/http; never incremented after Close
}

type arrival struct {
	conn net.Conn
	err  error
}

func (l *listener) accept() {
	for {
		c, err := l.Listener.Accept()
		tcp, ok := c.(*net.TCPConn)
		if !ok {
			if !l.arrive(arrival{c, err}) {
				return
			}
			continue
		}
		if own := l.clients.enter(tcp, false); l.hold() {
			go l.serve(&Conn{socket: own, from: l})
		} else {
			own.Close()
		}
	}
}

// arrive passes a connection or an error to Accept, which returns it. If the listener is closed, arrive
// closes the connection and returns false.
func (l *listener) arrive(a arrival) bool {
	select {
	case l.arrivals <- a:
		return true
	case <-l.closed:
		if a.conn != nil {
			a.conn.Close()
		}
		return false
	}
}

// pass gives a connection to net/http.
func (l *listener) pass(c *Conn) {
	_ = c.SetDeadline(time.Time{})
	c.short = false
	l.arrive(arrival{conn: c})
}

// end closes a connection that net/http does not own, and calls the server's ConnState as
// net/http would.
func (l *listener) end(c *Conn) {
	c.Close()
	l.server.ConnState(c, http.StateClosed)
}

// Accept implements [net.Listener].
func (l *listener) Accept() (net.Conn, error) {
	select {
	case a := <-l.arrivals:
		return a.conn, a.err
	case <-l.closed:
		l.awaitRequests()
		return nil, net.ErrClosed
	}
}

// awaitRequests waits until the requests that the listener serves itself have finished. It needs its own
// timeout, because [http.Server.Shutdown] waits for Accept to return even after the shutdown's context has
// ended.
func (l *listener) awaitRequests() {
	responded := make(chan struct{})
	go func() {
		l.held.Wait()
		close(responded)
	}()
	select {
	case <-responded:
	case <-time.After(l.clients.LastCalls):
		l.clients.logger.Warn("requests were still in progress when the API shut down")
	}
}

// Close implements [net.Listener].
func (l *listener) Close() error {
	l.mu.Lock()
	select {
	case <-l.closed:
	default:
		close(l.closed)
	}
	l.mu.Unlock()
	l.clients.drain()
	return l.Listener.Close()
}

// hold registers a connection that the listener serves itself, so that a shutdown waits for it. It
// returns false if the listener is closed.
func (l *listener) hold() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	select {
	case <-l.closed:
		return false
	default:
		l.held.Add(1)
		return true
	}
}

// socketListener passes all of its connections to net/http.
type socketListener struct {
	net.Listener
	clients *Clients
}

// Accept implements [net.Listener].
func (l *socketListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if tcp, ok := conn.(*net.TCPConn); ok {
		return l.clients.enter(tcp, true), nil
	}
	return conn, err
}
