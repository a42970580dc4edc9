package peer

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"sync"
	"syscall"
	"time"

	"github.com/spoolraft/spoolraft/cluster/member"
	"github.com/spoolraft/spoolraft/internal/throttle"
)

const (
	preambleTimeout = 5 * time.Second
	// MaxHandshakes limits the connections that have not yet sent their [Preamble], the opening message that
	// identifies both nodes.
	MaxHandshakes = 64
)

// Acceptor owns the peer port. It passes on the connections whose preamble is addressed to
// this node, and closes all others. Set the exported fields, then call [Acceptor.Start].
type Acceptor struct {
	Self        member.ID
	Credentials Credentials // nil if connections are not encrypted
	Log         *slog.Logger

	Cluster        func() string                            // returns this node's cluster id, or "" while the node accepts no connections
	AcceptsVersion func(Preamble) bool                      // reports whether the preamble's version is acceptable
	OnAdmitted     func(Preamble, net.Addr)                 // is called for every admitted connection
	AcceptsRaft    func(from member.ID, started int64) bool // reports whether to accept a Raft connection, and may block; started identifies the peer's process
	ServeLink      func(*Session)                           // must not block

	ln         net.Listener
	raft       chan incoming
	handshakes chan struct{} // a semaphore that enforces MaxHandshakes
	stop       chan struct{}
	done       sync.WaitGroup
	warned     throttle.Log

	mu    sync.Mutex
	conns map[net.Conn]struct{} // connections that are still in their handshake or preamble
}

// incoming is a Raft connection that another member has opened.
type incoming struct {
	from    member.ID
	started int64
	conn    net.Conn
}

// Start accepts connections on ln until [Acceptor.Close].
func (a *Acceptor) Start(ln net.Listener) {
	a.ln, a.raft, a.stop = ln, make(chan incoming), make(chan struct{})
	a.handshakes, a.conns = make(chan struct{}, MaxHandshakes), make(map[net.Conn]struct{})
	a.done.Go(a.accept)
}

// Addr returns the address of the peer port.
func (a *Acceptor) Addr() net.Addr { return a.ln.Addr() }

func (a *Acceptor) accept() {
	for {
		conn, err := a.ln.Accept()
		if err != nil {
			if errors.Is(err, net.ErrClosed) {
				return
			}
			a.Log.Warn("cannot accept a connection on the peer port", "error", err)
			select {
			case <-time.After(100 * time.Millisecond):
				continue
			case <-a.stop:
				return
			}
		}
		select {
		case a.handshakes <- struct{}{}:
			a.done.Go(func() { a.handle(conn) })
		default:
			conn.Close()
		}
	}
}

// handle completes the TLS handshake of an incoming connection, if connections are encrypted, and checks
// the [Preamble] with which the caller identifies itself. It then hands an accepted connection to
// a.ServeLink or to Raft, depending on the connection's kind.
func (a *Acceptor) handle(raw net.Conn) {
	a.mu.Lock()
	a.conns[raw] = struct{}{}
	a.mu.Unlock()
	conn, err := serverHandshake(a.Credentials, raw, preambleTimeout)
	var (
		p  Preamble
		ok bool
	)
	switch {
	case err == nil:
		p, ok = a.admit(conn)
	case errors.Is(err, io.EOF), errors.Is(err, syscall.ECONNRESET): // A TCP health check closes its connection without a handshake.
		conn = raw
		a.Log.Debug("closed a connection to the peer port", "remote", raw.RemoteAddr().String(), "error", err)
	default:
		conn = raw
		a.warn("rejected a connection to the peer port", "remote", raw.RemoteAddr().String(), "error", err)
	}
	a.mu.Lock()
	delete(a.conns, raw)
	a.mu.Unlock()
	<-a.handshakes
	switch {
	case !ok:
		conn.Close()
	case p.Kind == KindLink:
		a.ServeLink(newSession(p.From, conn))
	case !a.AcceptsRaft(p.From, p.Started):
		conn.Close()
	default:
		select {
		case a.raft <- incoming{p.From, p.Started, conn}:
		case <-a.stop:
			conn.Close()
		}
	}
}

// warn logs a rejected connection. It logs at warning level at most once a minute, and otherwise at debug
// level, so that a misconfigured node or an unrelated client cannot fill the log.
func (a *Acceptor) warn(msg string, args ...any) {
	level := slog.LevelDebug
	if a.warned.Allow(time.Minute) {
		level = slog.LevelWarn
	}
	a.Log.Log(context.Background(), level, msg, args...)
}

// admit reads the preamble and responds to it.
func (a *Acceptor) admit(conn net.Conn) (p Preamble, ok bool) {
	if conn.SetDeadline(time.Now().Add(preambleTimeout)) != nil {
		return p, false
	}
	p, err := ReadPreamble(conn)
	if err != nil {
		a.Log.Debug("closed a connection to the peer port", "remote", conn.RemoteAddr().String(), "error", err)
		return p, false
	}
	response := p.Check(a.Self, a.Cluster())
	if response == Admitted && !a.AcceptsVersion(p) {
		response = WrongVersion
	}
	if err := verifyName(conn, p.From.Node()); err != nil {
		response = WrongName
		a.warn("rejected a node whose certificate does not name it", "peer", p.From, "remote", conn.RemoteAddr().String(), "error", err)
	} else if response == WrongCluster {
		a.warn("rejected a node of another cluster", "peer", p.From, "itsCluster", p.Cluster)
	} else if response != Admitted {
		a.Log.Debug("rejected a peer", "peer", p.From, "because", response.Err())
	}
	if response == Admitted {
		a.OnAdmitted(p, conn.RemoteAddr())
	}
	_, err = conn.Write([]byte{byte(response)})
	return p, response == Admitted && err == nil && conn.SetDeadline(time.Time{}) == nil
}

// Close closes the port and waits for the handshakes in progress.
func (a *Acceptor) Close() {
	close(a.stop)
	a.ln.Close()
	a.mu.Lock()
	for c := range a.conns {
		c.Close()
	}
	a.mu.Unlock()
	a.done.Wait()
}
