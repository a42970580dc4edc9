package sim

import (
	"context"
	"io"
	"net"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// network connects the processes with streams that behave like TCP. Data arrives in order after a random
// delay. Data that is sent during a partition arrives when the partition heals.
type network struct {
	dice  *dice
	delay time.Duration

	mu        sync.Mutex // also guards all hosts and connections
	listeners map[string]*listener
	conns     []*conn
	cuts      map[direction]bool
	refused   map[direction]bool       // the directions in which dials fail, from the caller to the callee
	dialLost  atomic.Bool              // A dial got no response, so nodes may still be reconnecting. Cleared when the simulation waits for them.
	extra     map[string]time.Duration // added to the delay of whatever a machine sends
}

type direction struct{ from, to string }

func newNetwork(d *dice, delay time.Duration) *network {
	return &network{dice: d, delay: delay, listeners: map[string]*listener{}, cuts: map[direction]bool{}, refused: map[direction]bool{}, extra: map[string]time.Duration{}}
}

// change runs f under the lock, and then wakes all readers.
func (n *network) change(f func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	f()
	for _, c := range n.conns {
		c.wakeReader()
	}
}

func (n *network) cut(from, to string) { n.change(func() { n.cuts[direction{from, to}] = true }) }

func (n *network) slowDown(machine string, by time.Duration) {
	n.change(func() { n.extra[machine] = by })
}

// reset breaks a machine's connections, and drops the data in transit.
func (n *network) reset(machine string) {
	n.change(func() {
		for _, c := range n.conns {
			if c.host.name == machine || c.peer.host.name == machine {
				c.incoming = []segment{{err: syscall.ECONNRESET}}
			}
		}
	})
}

// refuse breaks the connections that one machine has opened to another, and makes new ones fail.
func (n *network) refuse(from, to string) {
	n.change(func() {
		n.refused[direction{from, to}] = true
		for _, c := range n.conns {
			if c.dialed && c.host.name == from && c.peer.host.name == to {
				c.incoming, c.peer.incoming = []segment{{err: syscall.ECONNRESET}}, []segment{{err: syscall.ECONNRESET}}
			}
		}
	})
}

// heal ends all partitions and extra delays, also for the data in transit.
func (n *network) heal() {
	n.change(func() {
		clear(n.cuts)
		clear(n.refused)
		clear(n.extra)
		latest := time.Now().Add(2 * n.delay)
		for _, c := range n.conns {
			for i := range c.incoming {
				if c.incoming[i].arrives.After(latest) {
					c.incoming[i].arrives = latest
				}
			}
		}
	})
}

func (n *network) passes(from, to *host) bool {
	return !from.silent && !to.silent && !n.cuts[direction{from.name, to.name}]
}

// host is one process's access to the network. It implements cluster.Network.
type host struct {
	net    *network
	name   string
	dead   bool // The process has ended.
	silent bool // The machine has lost power, so its peers get no reset.
}

// end closes the connections of a process. After a power loss, the peers do not notice that the
// connections are closed until [host.reboot] is called.
func (h *host) end(powerLoss bool) {
	h.net.change(func() {
		h.dead, h.silent = true, h.silent || powerLoss
		for _, c := range h.net.conns {
			if c.host != h {
				continue
			}
			if powerLoss {
				c.peer.incoming = []segment{{err: syscall.ECONNRESET}}
			}
			c.closeLocked()
		}
	})
}

func (h *host) reboot() { h.net.change(func() { h.silent = false }) }

// Listen implements cluster.Network.
func (h *host) Listen(at string) (net.Listener, error) {
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	l := &listener{host: h, address: address(at), backlog: make(chan net.Conn, 256), closed: make(chan struct{})}
	h.net.listeners[at] = l
	return l, nil
}

// Dial implements cluster.Network. Like TCP, it repeats a lost attempt after a second.
func (h *host) Dial(ctx context.Context, to string) (net.Conn, error) {
	for wait := 2 * h.net.delay; ; wait = time.Second {
		select {
		case <-time.After(wait):
		case <-ctx.Done():
			return nil, ctx.Err()
		}
		if c, err := h.connect(to); c != nil || err != nil {
			return c, err
		}
	}
}

// connect returns neither a connection nor an error if the attempt is lost.
func (h *host) connect(to string) (net.Conn, error) {
	n := h.net
	n.mu.Lock()
	defer n.mu.Unlock()
	l := n.listeners[to]
	if l == nil || h.dead {
		return nil, syscall.ECONNREFUSED
	}
	if !n.passes(h, l.host) || !n.passes(l.host, h) || len(l.backlog) == cap(l.backlog) {
		n.dialLost.Store(true)
		return nil, nil
	}
	refused := n.refused[direction{h.name, l.host.name}]
	if l.host.dead || l.isClosed || refused && n.dice.oneIn(2) {
		return nil, syscall.ECONNREFUSED
	}
	caller, callee := newConn(h), newConn(l.host)
	caller.peer, callee.peer, caller.dialed = callee, caller, true
	n.conns = append(slices.DeleteFunc(n.conns, func(c *conn) bool { return c.closed && c.peer.closed }), caller, callee)
	if refused {
		callee.closeLocked() // Behave like a proxy, which accepts the connection and then closes it.
	} else {
		l.backlog <- callee
	}
	return caller, nil
}

type address string

func (address) Network() string  { return "sim" }
func (a address) String() string { return string(a) }

type listener struct {
	host     *host
	address  address
	backlog  chan net.Conn
	closed   chan struct{}
	isClosed bool
}

func (l *listener) Addr() net.Addr { return l.address }

func (l *listener) Accept() (net.Conn, error) {
	select {
	case c := <-l.backlog:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *listener) Close() error {
	l.host.net.mu.Lock()
	defer l.host.net.mu.Unlock()
	if !l.isClosed {
		l.isClosed = true
		close(l.closed)
	}
	return nil
}

// segment is data in transit, or the error that ends a stream.
type segment struct {
	data    []byte
	err     error
	arrives time.Time
}

// conn is one end of a connection. Its send buffer has no limit, so a write never blocks.
type conn struct {
	host     *host
	peer     *conn
	dialed   bool // This end opened the connection.
	incoming []segment
	deadline time.Time
	closed   bool
	wake     chan struct{}
	timer    *time.Timer // wakes the reader
}

func newConn(h *host) *conn {
	return &conn{host: h, wake: make(chan struct{}, 1), timer: time.NewTimer(0)}
}

func (c *conn) wakeReader() {
	select {
	case c.wake <- struct{}{}:
	default:
	}
}

func (c *conn) send(s segment) {
	n := c.host.net
	s.arrives = time.Now().Add(n.delay + n.dice.upTo(n.delay) + n.extra[c.host.name])
	if c.peer.incoming = append(c.peer.incoming, s); len(c.peer.incoming) == 1 {
		c.peer.wakeReader()
	}
}

func (c *conn) Write(b []byte) (int, error) {
	c.host.net.mu.Lock()
	defer c.host.net.mu.Unlock()
	if c.closed {
		return 0, net.ErrClosed
	}
	if len(b) > 0 {
		c.send(segment{data: slices.Clone(b)})
	}
	return len(b), nil
}

func (c *conn) Read(b []byte) (int, error) {
	for {
		n, next, err := c.tryRead(b)
		if n > 0 || err != nil || len(b) == 0 {
			return n, err
		}
		if c.timer.Stop(); !next.IsZero() {
			c.timer.Reset(time.Until(next))
		}
		select {
		case <-c.wake:
		case <-c.timer.C:
		}
	}
}

// tryRead reads the data that has arrived. If there is none, it returns the time at which to
// retry, or the zero time to wait for a wakeup.
func (c *conn) tryRead(b []byte) (n int, next time.Time, err error) {
	c.host.net.mu.Lock()
	defer c.host.net.mu.Unlock()
	now := time.Now()
	switch {
	case c.closed:
		return 0, next, net.ErrClosed
	case !c.deadline.IsZero() && !now.Before(c.deadline):
		return 0, next, os.ErrDeadlineExceeded
	case len(c.incoming) == 0 || !c.host.net.passes(c.peer.host, c.host):
		return 0, c.deadline, nil
	}
	first := &c.incoming[0]
	if first.arrives.After(now) {
		if next = first.arrives; !c.deadline.IsZero() && c.deadline.Before(next) {
			next = c.deadline
		}
		return 0, next, nil
	}
	if first.err != nil {
		return 0, next, first.err
	}
	n = copy(b, first.data)
	if first.data = first.data[n:]; len(first.data) == 0 {
		c.incoming = c.incoming[1:]
	}
	return n, next, nil
}

func (c *conn) Close() error {
	c.host.net.mu.Lock()
	defer c.host.net.mu.Unlock()
	c.closeLocked()
	return nil
}

func (c *conn) closeLocked() {
	if !c.closed {
		c.closed = true
		c.send(segment{err: io.EOF})
		c.wakeReader()
	}
}

func (c *conn) SetReadDeadline(t time.Time) error {
	c.host.net.mu.Lock()
	defer c.host.net.mu.Unlock()
	c.deadline = t
	c.wakeReader()
	return nil
}

func (c *conn) SetDeadline(t time.Time) error    { return c.SetReadDeadline(t) }
func (c *conn) SetWriteDeadline(time.Time) error { return nil }
func (c *conn) LocalAddr() net.Addr              { return address(c.host.name + ":1") }
func (c *conn) RemoteAddr() net.Addr             { return address(c.peer.host.name + ":1") }
