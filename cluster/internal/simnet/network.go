// Package simnet is an in-memory network for nodes that run in the virtual time of testing/synctest. The
// simulator and the tests of package cluster use it instead of sockets.
//
// Invariants:
//
//   - No goroutine waits while it holds the network's lock, so virtual time can always advance.
//   - Every delivery takes time, so a loop of requests cannot keep virtual time from advancing.
package simnet

import (
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// Network connects processes with streams that behave like TCP. Data arrives in order after a random
// delay. Data that is sent during a partition arrives when the partition heals. Faults apply to machines,
// which are known by name.
type Network struct {
	delay    time.Duration
	dialLost atomic.Bool

	mu        sync.Mutex // also guards all links, hosts and connections
	random    *rand.Rand
	listeners map[string]*listener
	conns     []*conn
	links     map[[2]string]*link
}

// link carries the data of all connections in one direction between two machines.
type link struct {
	cut       bool
	narrow    bool          // Writes above the MTU do not arrive.
	refused   bool          // Dials in this direction fail.
	delay     time.Duration // added to the network's delay
	rate      int           // bytes per second, or 0 for no limit
	busyUntil time.Time
}

// New returns a network in which data travels for a random time between delay and twice that.
func New(random rand.Source, delay time.Duration) *Network {
	return &Network{random: rand.New(random), delay: delay, listeners: map[string]*listener{}, links: map[[2]string]*link{}}
}

func (n *Network) link(from, to string) *link {
	key := [2]string{from, to}
	if n.links[key] == nil {
		n.links[key] = new(link)
	}
	return n.links[key]
}

// change runs f under the lock, and then wakes all readers.
func (n *Network) change(f func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	f()
	for _, c := range n.conns {
		c.wakeReader()
	}
}

// Cut holds back the data that one machine sends to another.
func (n *Network) Cut(from, to string) { n.change(func() { n.link(from, to).cut = true }) }

// Isolate cuts a machine off from the others, in both directions.
func (n *Network) Isolate(machine string, others ...string) {
	for _, other := range others {
		n.Cut(machine, other)
		n.Cut(other, machine)
	}
}

// MTU is the size of the largest write that passes after [Network.LoseLarge].
const MTU = 1400

// LoseLarge makes a link lose large packets. Each connection then stands still at its first large write.
func (n *Network) LoseLarge(from, to string) { n.change(func() { n.link(from, to).narrow = true }) }

// Forget makes a machine's current connections deliver nothing more, as after the restart of a firewall. Neither end
// gets an error, and new connections work.
func (n *Network) Forget(machine string) {
	n.change(func() {
		for _, c := range n.conns {
			c.forgotten = c.forgotten || c.host.name == machine || c.peer.host.name == machine
		}
	})
}

// Path describes the faults between two machines, in both directions together.
type Path struct {
	Cut      bool
	Impaired bool          // Dials are refused, or large packets are lost.
	Delay    time.Duration // added to each round trip
}

// Path returns the current faults between two machines.
func (n *Network) Path(a, b string) Path {
	n.mu.Lock()
	defer n.mu.Unlock()
	out, back := n.link(a, b), n.link(b, a)
	return Path{out.cut || back.cut, out.refused || back.refused || out.narrow || back.narrow, out.delay + back.delay}
}

// Delay makes the data that one machine sends to another arrive later.
func (n *Network) Delay(from, to string, by time.Duration) {
	n.change(func() { n.link(from, to).delay = by })
}

// Limit sets the bandwidth from one machine to another. Their connections share it by taking turns, and a
// write blocks until its data has been transmitted.
func (n *Network) Limit(from, to string, bytesPerSecond int) {
	n.change(func() { n.link(from, to).rate = bytesPerSecond })
}

// DialWasLost reports whether a dial has got no response since the last call. If so, processes may still
// be reconnecting.
func (n *Network) DialWasLost() bool { return n.dialLost.Swap(false) }

// Reset breaks a machine's connections, and drops the data in transit.
func (n *Network) Reset(machine string) {
	n.change(func() {
		for _, c := range n.conns {
			if c.host.name == machine || c.peer.host.name == machine {
				c.incoming = []segment{{err: syscall.ECONNRESET}}
			}
		}
	})
}

// Refuse breaks the connections that one machine has opened to another, and makes new ones fail.
func (n *Network) Refuse(from, to string) {
	n.change(func() {
		n.link(from, to).refused = true
		for _, c := range n.conns {
			if c.dialed && c.host.name == from && c.peer.host.name == to {
				c.incoming, c.peer.incoming = []segment{{err: syscall.ECONNRESET}}, []segment{{err: syscall.ECONNRESET}}
			}
		}
	})
}

// RefuseNew is like [Network.Refuse], but lets the current connections continue.
func (n *Network) RefuseNew(from, to string) { n.change(func() { n.link(from, to).refused = true }) }

// Heal ends all partitions, bandwidth limits and extra delays, also for the data in transit. Forgotten connections work again.
func (n *Network) Heal() {
	n.change(func() {
		clear(n.links)
		for _, c := range n.conns {
			c.forgotten = false
			c.hurry()
		}
	})
}

// Mend ends the faults of one link, but keeps its bandwidth limit. Its forgotten connections stay so.
func (n *Network) Mend(from, to string) {
	n.change(func() {
		l := n.link(from, to)
		*l = link{rate: l.rate, busyUntil: l.busyUntil}
		for _, c := range n.conns {
			if c.peer.host.name == from && c.host.name == to {
				c.hurry()
			}
		}
	})
}

// hurry ends the extra delay of the data that is on its way to c.
func (c *conn) hurry() {
	latest := time.Now().Add(2 * c.host.net.delay)
	for i := range c.incoming {
		if c.incoming[i].arrives.After(latest) {
			c.incoming[i].arrives = latest
		}
	}
}

func (n *Network) passes(from, to *Host) bool {
	return !from.silent && !to.silent && !n.link(from.name, to.name).cut
}

// Host is one process's access to the network. It implements cluster.Network.
type Host struct {
	net    *Network
	name   string
	dead   bool // The process has ended.
	silent bool // The machine has lost power, so its peers get no reset.
}

// Host returns the access of a new process on a machine.
func (n *Network) Host(machine string) *Host { return &Host{net: n, name: machine} }

// End closes the connections of a process. After a power loss, the peers do not notice that the
// connections are closed until [Host.Reboot] is called.
func (h *Host) End(powerLoss bool) {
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

// Reboot lets the peers notice that a power loss has closed their connections.
func (h *Host) Reboot() { h.net.change(func() { h.silent = false }) }

// Listen implements cluster.Network. Port 0 stands for a port that has never been used.
func (h *Host) Listen(at string) (net.Listener, error) {
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	if strings.HasSuffix(at, ":0") {
		at = strings.TrimSuffix(at, "0") + strconv.Itoa(10_000+len(h.net.listeners))
	}
	l := &listener{host: h, address: address(at), backlog: make(chan net.Conn, 256), closed: make(chan struct{})}
	h.net.listeners[at] = l
	return l, nil
}

// Dial implements cluster.Network. Like TCP, it repeats a lost attempt after a second.
func (h *Host) Dial(ctx context.Context, to string) (net.Conn, error) {
	for wait := 2 * h.net.delay; ; wait = time.Second {
		select {
		case <-time.After(wait):
		case <-ctx.Done():
			return nil, &net.OpError{Op: "dial", Net: "sim", Err: ctx.Err()}
		}
		if c, err := h.connect(to); c != nil || err != nil {
			return c, err
		}
	}
}

// connect returns neither a connection nor an error if the attempt is lost.
func (h *Host) connect(to string) (net.Conn, error) {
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
	refused := n.link(h.name, l.host.name).refused
	if l.host.dead || l.isClosed || refused && n.random.Int64N(2) == 0 {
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
	host     *Host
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

// conn is one end of a connection. Its buffer has no limit, so a write waits only for bandwidth.
type conn struct {
	host      *Host
	peer      *conn
	dialed    bool // This end opened the connection.
	incoming  []segment
	closed    bool
	forgotten bool // Nothing arrives any more.
	wake      chan struct{}
	timer     *time.Timer // wakes the reader

	readDeadline, writeDeadline time.Time
}

func newConn(h *Host) *conn {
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
	s.arrives = time.Now().Add(n.delay + time.Duration(n.random.Int64N(int64(n.delay))) + n.link(c.host.name, c.peer.host.name).delay)
	if c.peer.incoming = append(c.peer.incoming, s); len(c.peer.incoming) == 1 {
		c.peer.wakeReader()
	}
}

// packetBytes is how much a connection transmits in one turn on a link with limited bandwidth.
const packetBytes = 4 << 10

// alertBytes is the size of the alert that closes a TLS connection. So small a write takes no bandwidth,
// because Raft closes connections under a mutex, and virtual time stops while a goroutine waits for one.
const alertBytes = 24

func (c *conn) Write(b []byte) (written int, err error) {
	n := c.host.net
	n.mu.Lock()
	defer n.mu.Unlock()
	for written < len(b) {
		packet := b[written:]
		if l := n.link(c.host.name, c.peer.host.name); l.rate > 0 && len(b) > alertBytes {
			packet = packet[:min(len(packet), packetBytes)]
			wait := max(time.Until(l.busyUntil), 0) + time.Duration(len(packet))*time.Second/time.Duration(l.rate)
			l.busyUntil = time.Now().Add(wait)
			n.mu.Unlock()
			time.Sleep(wait)
			n.mu.Lock()
			if !c.writeDeadline.IsZero() && time.Now().After(c.writeDeadline) {
				return written, os.ErrDeadlineExceeded
			}
		}
		if c.closed {
			return written, net.ErrClosed
		}
		c.send(segment{data: slices.Clone(packet)})
		written += len(packet)
	}
	return written, nil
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
	case !c.readDeadline.IsZero() && !now.Before(c.readDeadline):
		return 0, next, os.ErrDeadlineExceeded
	case len(c.incoming) == 0 || c.forgotten || !c.host.net.passes(c.peer.host, c.host),
		len(c.incoming[0].data) > MTU && c.host.net.link(c.peer.host.name, c.host.name).narrow:
		return 0, c.readDeadline, nil
	}
	first := &c.incoming[0]
	if first.arrives.After(now) {
		if next = first.arrives; !c.readDeadline.IsZero() && c.readDeadline.Before(next) {
			next = c.readDeadline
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
	c.readDeadline = t
	c.wakeReader()
	return nil
}

func (c *conn) SetWriteDeadline(t time.Time) error {
	c.host.net.mu.Lock()
	defer c.host.net.mu.Unlock()
	c.writeDeadline = t
	return nil
}

func (c *conn) SetDeadline(t time.Time) error {
	return errors.Join(c.SetReadDeadline(t), c.SetWriteDeadline(t))
}

func (c *conn) LocalAddr() net.Addr  { return address(c.host.name + ":1") }
func (c *conn) RemoteAddr() net.Addr { return address(c.peer.host.name + ":1") }
