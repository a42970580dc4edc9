package proxy

import (
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/spoolraft/spoolraft/test/support/dice"
)

// Link is one direction between two parties. A party is a named end of a connection, such as a node.
type Link struct{ From, To string }

// Condition describes the faults of a link. The zero value is a healthy link.
type Condition struct {
	Cut         bool          // whether the link withholds all data
	Latency     time.Duration // the delay of every chunk of data that the proxy forwards
	Jitter      time.Duration // the maximum additional random delay
	StallChance float64       // the probability that a chunk is delayed by Stall, as after packet loss
	Stall       time.Duration
	ResetChance float64 // the probability that a chunk resets its connection
	DropAnswers float64 // the probability that a response is dropped and its connection reset
}

// Identify returns the name of the party that opened a connection, or "" if it is unknown.
type Identify func(remote, local *net.TCPAddr) string

// Mesh holds all listeners and the conditions of all links.
type Mesh struct {
	seed uint64

	mu        sync.Mutex
	links     map[Link]Condition
	delay     time.Duration // added to the latency of every link, except those to or from exempt
	exempt    string
	changed   chan struct{} // closed and replaced on every change
	listeners map[string]*listener
	accepted  int
	closed    bool
	working   sync.WaitGroup
}

// listener is the proxy in front of one address.
type listener struct {
	mesh     *Mesh
	party    string
	identify Identify
	net      net.Listener

	mu     sync.Mutex
	target string
}

// New returns a mesh in which all links are healthy.
func New(seed uint64) *Mesh {
	return &Mesh{
		seed: seed, links: map[Link]Condition{}, changed: make(chan struct{}),
		listeners: map[string]*listener{},
	}
}

// Listen starts a proxy in front of the address target, and returns the proxy's address. The argument
// party names the owner of that address, such as a node. The argument name distinguishes several listeners
// of one owner. A new listener replaces an earlier one with the same name.
func (m *Mesh) Listen(name, party, target string, identify Identify) (string, error) {
	l, err := net.Listen("tcp4", "127.0.0.1:0")
	if err != nil {
		return "", fmt.Errorf("listen for %s: %w", name, err)
	}
	in := &listener{mesh: m, party: party, identify: identify, net: l, target: target}
	m.mu.Lock()
	old := m.listeners[name]
	m.listeners[name] = in
	m.working.Add(1)
	m.mu.Unlock()
	if old != nil {
		old.net.Close()
	}
	go in.accept()
	return l.Addr().String(), nil
}

// Set sets the condition of a link.
func (m *Mesh) Set(l Link, c Condition) {
	m.change(func() { m.links[l] = c })
}

// SetDelay adds a constant latency to every link that neither starts nor ends at the endpoint named
// exempt. The latency adds to any fault that a link's [Condition] injects, and Clear does not remove it.
func (m *Mesh) SetDelay(d time.Duration, exempt string) {
	m.change(func() { m.delay, m.exempt = d, exempt })
}

// Clear removes the conditions of the given links, or of all links if none are given.
func (m *Mesh) Clear(links ...Link) {
	m.change(func() {
		if len(links) == 0 {
			clear(m.links)
		}
		for _, l := range links {
			delete(m.links, l)
		}
	})
}

func (m *Mesh) change(f func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	f()
	close(m.changed)
	m.changed = make(chan struct{})
}

// Close closes all listeners and connections, and waits for their goroutines to return.
func (m *Mesh) Close() {
	m.change(func() {
		m.closed = true
		for _, l := range m.listeners {
			l.net.Close()
		}
	})
	m.working.Wait()
}

// condition returns the link's condition, and a channel that is closed when the mesh changes.
func (m *Mesh) condition(l Link) (c Condition, changed <-chan struct{}, closed bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	c = m.links[l]
	if l.From != m.exempt && l.To != m.exempt {
		c.Latency += m.delay
	}
	return c, m.changed, m.closed
}

// passable waits until none of the links is cut, and returns true. It gives up and returns false if the
// mesh or the gone channel is closed first.
func (m *Mesh) passable(gone <-chan struct{}, links ...Link) bool {
	for {
		open := true
		var changed <-chan struct{}
		for _, l := range links {
			c, ch, closed := m.condition(l)
			if closed {
				return false
			}
			if changed == nil {
				// Keep the first link's change signal, so that a change at any time during this loop ends the wait below.
				changed = ch
			}
			open = open && !c.Cut
		}
		if open {
			return true
		}
		select {
		case <-changed:
		case <-gone:
			return false
		}
	}
}

// accept serves the listener until it is closed.
func (in *listener) accept() {
	m := in.mesh
	defer m.working.Done()
	for {
		conn, err := in.net.Accept()
		if err != nil {
			return
		}
		m.mu.Lock()
		m.accepted++
		n := m.accepted
		if m.closed {
			m.mu.Unlock()
			conn.Close()
			return
		}
		m.working.Add(1)
		m.mu.Unlock()
		go func() {
			defer m.working.Done()
			in.serve(conn.(*net.TCPConn), n)
		}()
	}
}

// serve proxies one connection.
func (in *listener) serve(client *net.TCPConn, n int) {
	defer client.Close()
	m := in.mesh
	from := in.identify(client.RemoteAddr().(*net.TCPAddr), client.LocalAddr().(*net.TCPAddr))
	there, back := Link{from, in.party}, Link{in.party, from}
	// Wait until neither direction is cut, because a TCP handshake needs both.
	if !m.passable(nil, there, back) {
		return
	}
	in.mu.Lock()
	target := in.target
	in.mu.Unlock()
	up, err := net.DialTimeout("tcp", target, 5*time.Second)
	if err != nil {
		_ = client.SetLinger(0) // Reset the connection, as a closed port would.
		return
	}
	defer up.Close()
	p := newPair(m, client, up.(*net.TCPConn))
	var both sync.WaitGroup
	both.Go(func() { p.pump(client, p.up, there, dice.New(m.seed, "proxy", in.party, from, n, "there"), false) })
	both.Go(func() { p.pump(p.up, client, back, dice.New(m.seed, "proxy", in.party, from, n, "back"), true) })
	both.Wait()
}

// Retarget sends the new connections of a listener to another address.
func (m *Mesh) Retarget(name, target string) {
	m.mu.Lock()
	l := m.listeners[name]
	m.mu.Unlock()
	if l == nil {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.target = target
}
