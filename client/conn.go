package client

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"time"
)

const (
	pingAfter     = 4 * time.Second
	maxSilence    = 8 * time.Second
	checkEvery    = 500 * time.Millisecond
	noPingTimeout = 365 * 24 * time.Hour
)

// These settings end a connection 10 and 150 seconds after its host has vanished, or into an outage of the network.
// The kernel answers for a busy process, and sends no probes while data is on its way.
var (
	quickKeepAlive   = net.KeepAliveConfig{Enable: true, Idle: 3 * time.Second, Interval: time.Second, Count: 7}
	patientKeepAlive = net.KeepAliveConfig{Enable: true, Idle: 15 * time.Second, Interval: 15 * time.Second, Count: 9}
)

var errDead = errors.New("the server stopped responding on this connection")

// watchedConn is a connection that notices whether anything arrives on it.
type watchedConn struct {
	net.Conn
	used       atomic.Bool  // whether it has carried a request
	heard      atomic.Bool  // whether bytes have arrived since the last check
	dead       atomic.Bool  // whether it was closed for its silence
	unanswered atomic.Int64 // the size of the bodies whose requests await a response
	closed     chan struct{}
	closing    sync.Once

	mu        sync.Mutex
	protected int // how many of its requests must not be abandoned early
}

type dialer = func(ctx context.Context, network, address string) (net.Conn, error)

// watchingDialer makes dial, which may be nil, return a [watchedConn] that probes its host.
func watchingDialer(dial dialer) dialer {
	if dial == nil {
		dial = new(net.Dialer).DialContext
	}
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		c, err := dial(ctx, network, address)
		if err != nil {
			return nil, err
		}
		watched := &watchedConn{Conn: c, closed: make(chan struct{})}
		watched.setKeepAlive(quickKeepAlive)
		return watched, nil
	}
}

// watchedBelow returns the [watchedConn] that carries a connection, or nil if there is none.
func watchedBelow(used net.Conn) *watchedConn {
	if secure, ok := used.(*tls.Conn); ok {
		return watchedBelow(secure.NetConn()) // An HTTPS proxy adds a second layer.
	}
	c, _ := used.(*watchedConn)
	return c
}

func isHTTP2(used net.Conn) bool {
	secure, ok := used.(*tls.Conn)
	return ok && secure.ConnectionState().NegotiatedProtocol == "h2"
}

func (c *watchedConn) setKeepAlive(config net.KeepAliveConfig) {
	if tcp, ok := c.Conn.(*net.TCPConn); ok {
		_ = tcp.SetKeepAliveConfig(config) // A system that lacks these options keeps its defaults.
	}
}

// protect keeps the connection open through a short silence, until the matching call of unprotect.
func (c *watchedConn) protect() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.protected++; c.protected == 1 {
		c.setKeepAlive(patientKeepAlive)
	}
}

func (c *watchedConn) unprotect() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.protected--; c.protected == 0 {
		c.setKeepAlive(quickKeepAlive)
	}
}

func (c *watchedConn) closeUnlessProtected() (closed bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.protected > 0 {
		return false
	}
	c.dead.Store(true)
	_ = c.Close() // The requests fail with errDead.
	return true
}

// Read implements [net.Conn].
func (c *watchedConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if n > 0 {
		c.heard.Store(true)
	}
	if err != nil && c.dead.Load() {
		err = errDead
	}
	return n, err
}

// Close implements [net.Conn].
func (c *watchedConn) Close() error {
	c.closing.Do(func() { close(c.closed) })
	return c.Conn.Close()
}

// closeWhenDead runs until the connection is closed. It counts its checks instead of reading the clock, so that
// a pause of this process is not taken for the server's silence. It calls avoid if the connection must stay open.
func (c *watchedConn) closeWhenDead(addressAccepts func() bool, avoid func()) {
	var silence time.Duration
	var replaceable bool
	for {
		select {
		case <-c.closed:
			return
		case <-time.After(checkEvery):
		}
		silence += checkEvery
		buffered := time.Duration(c.unanswered.Load()/slowestLink) * time.Second // A ping may wait behind the bodies.
		switch {
		case c.heard.Swap(false):
			silence, replaceable = 0, false
		case replaceable: // A server that had only just resumed would have answered the ping by now.
			if !c.closeUnlessProtected() {
				avoid()
			}
		case silence >= maxSilence+buffered:
			replaceable = addressAccepts()
		}
	}
}
