package faults

import (
	"net"
	"slices"
	"sync"
	"time"
)

// reopenPause is the time between attempts to reopen a port that another program has taken.
const reopenPause = 100 * time.Millisecond

// Port is a node's listener. A fault rule can close it for a while.
type Port struct {
	addr net.Addr

	mu       sync.Mutex
	listener net.Listener
	conns    []*net.TCPConn // all open connections, and possibly some closed ones
	reopened chan struct{}  // closed when the port is open again, nil while it is open
	over     bool
}

// NewPort returns a Port that owns l.
func NewPort(l net.Listener) *Port { return &Port{addr: l.Addr(), listener: l} }

// Addr implements [net.Listener].
func (p *Port) Addr() net.Addr { return p.addr }

// Accept implements [net.Listener]. It waits while the port is closed by a rule.
func (p *Port) Accept() (net.Conn, error) {
	for {
		p.mu.Lock()
		l, reopened := p.listener, p.reopened
		p.mu.Unlock()
		if reopened != nil {
			<-reopened
			continue
		}
		conn, err := l.Accept()
		if p.track(l, conn) {
			return conn, err
		}
	}
}

// track records a connection that l has accepted, so that [Port.shut] can close it later. If a rule closed
// the port while Accept was running, track closes the connection and returns false.
func (p *Port) track(l net.Listener, conn net.Conn) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	tcp, ok := conn.(*net.TCPConn)
	switch {
	case p.reopened != nil || p.listener != l:
		if ok {
			abort(tcp)
		}
		return false
	case ok:
		if len(p.conns) == cap(p.conns) {
			p.conns = slices.DeleteFunc(p.conns, isClosed)
		}
		p.conns = append(p.conns, tcp)
	}
	return true
}

// Close implements [net.Listener].
func (p *Port) Close() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.over = true
	if p.reopened != nil {
		close(p.reopened)
		p.reopened = nil
		return nil
	}
	return p.listener.Close()
}

// shut ends all connections and closes the port for d.
func (p *Port) shut(d time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.over || p.reopened != nil {
		return
	}
	p.reopened = make(chan struct{})
	_ = p.listener.Close()
	for _, conn := range p.conns {
		abort(conn)
	}
	p.conns = nil
	time.AfterFunc(d, p.open)
}

func (p *Port) open() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.over || p.reopened == nil {
		return
	}
	l, err := net.Listen(p.addr.Network(), p.addr.String())
	if err != nil {
		time.AfterFunc(reopenPause, p.open)
		return
	}
	p.listener = l
	close(p.reopened)
	p.reopened = nil
}

// abort resets a connection, as the kernel does when a process dies.
func abort(conn *net.TCPConn) {
	_ = conn.SetLinger(0)
	_ = conn.Close()
}

func isClosed(conn *net.TCPConn) bool {
	raw, err := conn.SyscallConn()
	return err != nil || raw.Control(func(uintptr) {}) != nil
}
