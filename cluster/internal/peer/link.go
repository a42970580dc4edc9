package peer

import (
	"bufio"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spoolraft/spoolraft/cluster/member"
	"github.com/spoolraft/spoolraft/fsm"
)

var (
	// ErrNotSent is the error of a request if none of its bytes were written.
	ErrNotSent = errors.New("the request was not sent")
	// ErrBroken is the error of a request that may have reached the peer before the link broke.
	ErrBroken = errors.New("the link broke before the response arrived")
)

// Link is the requesting end of a connection between two nodes. Each request and each response on it is a
// [Frame].
type Link struct {
	Peer member.ID

	conn net.Conn
	w    *frameWriter
	done chan struct{}

	lastRead  atomic.Int64 // when the last bytes arrived, in Unix nanoseconds
	roundTrip atomic.Int64 // see [Link.RoundTrip]
	process   atomic.Pointer[Process]

	mu      sync.Mutex
	closed  bool
	nextID  uint64 // starts at a random value, so that ids are unique across links
	pending map[uint64]ResponseFunc
}

// Process describes the peer's running process, as the peer has reported it over a link. The description
// is valid only for that link, because the peer may restart with an older version before the next link
// opens.
type Process struct {
	Started    int64 // a number that identifies this start of the peer; each restart has a higher one
	LastFrame  FrameType
	LogVersion fsm.Version
}

// ResponseFunc receives a response frame, or the error that ended the request, and reports whether the
// request is complete. It runs in the goroutine that reads the link, so it must not block.
type ResponseFunc func(Frame, error) (last bool)

// NewLink starts a link on a connection that the peer has admitted.
func NewLink(peer member.ID, conn net.Conn) *Link {
	l := &Link{
		Peer: peer, conn: conn, w: newFrameWriter(conn), done: make(chan struct{}),
		pending: make(map[uint64]ResponseFunc), nextID: rand.Uint64() / 2,
	}
	l.lastRead.Store(time.Now().UnixNano())
	go func() {
		if l.w.run() != nil {
			l.Close()
		}
	}()
	go l.read()
	return l
}

// Request sends a request. It calls respond for each response frame, or once with an error.
func (l *Link) Request(typ FrameType, payload []byte, respond ResponseFunc) (id uint64) {
	if typ == FramePing {
		respond = l.timed(respond)
	}
	l.mu.Lock()
	if l.closed {
		l.mu.Unlock()
		respond(Frame{}, ErrNotSent)
		return 0
	}
	l.nextID++
	id = l.nextID
	l.pending[id] = respond
	// Queue the frame before unlocking. Close reports ErrNotSent only for frames that it finds in the queue,
	// so it could otherwise report ErrBroken for a request that was never sent.
	l.w.put(Frame{typ, id, payload})
	l.mu.Unlock()
	return id
}

// timed wraps respond so that the request also measures the round trip.
func (l *Link) timed(respond ResponseFunc) ResponseFunc {
	start := time.Now()
	return func(f Frame, err error) bool {
		if took, shortest := time.Since(start), l.RoundTrip(); err == nil && (shortest == 0 || took < shortest) {
			l.roundTrip.Store(int64(took))
		}
		return respond(f, err)
	}
}

// RoundTrip returns the shortest time that a ping has taken on this link, or 0 if no ping has completed
// yet.
func (l *Link) RoundTrip() time.Duration { return time.Duration(l.roundTrip.Load()) }

// SetProcess records what the peer has reported about its running process over this link: which start of
// the peer it is, and which frame types and log version it supports.
func (l *Link) SetProcess(p Process) { l.process.Store(&p) }

// Process returns what the peer has reported about its running process over this link, or the zero value
// before its first report.
func (l *Link) Process() Process {
	if p := l.process.Load(); p != nil {
		return *p
	}
	return Process{}
}

// Supports reports whether the peer is known to understand a frame type.
func (l *Link) Supports(typ FrameType) bool { return typ <= l.Process().LastFrame }

// Cancel cancels a long poll. It calls [Link.Abandon], and also asks the peer to end the poll.
func (l *Link) Cancel(id uint64) {
	l.Abandon(id)
	l.w.put(Frame{Type: FrameForget, ID: id})
}

// Abandon discards any further response to a request.
func (l *Link) Abandon(id uint64) {
	l.mu.Lock()
	delete(l.pending, id)
	l.mu.Unlock()
}

// progressReader calls a function whenever bytes have arrived.
type progressReader struct {
	io.Reader
	arrived func()
}

func (r progressReader) Read(b []byte) (int, error) {
	n, err := r.Reader.Read(b)
	if n > 0 {
		r.arrived()
	}
	return n, err
}

func (l *Link) read() {
	defer l.Close()
	r := bufio.NewReaderSize(progressReader{l.conn, func() { l.lastRead.Store(time.Now().UnixNano()) }}, coalesceBytes)
	for {
		f, err := ReadFrame(r)
		if err != nil {
			return
		}
		l.mu.Lock()
		respond := l.pending[f.ID]
		l.mu.Unlock()
		if respond != nil && respond(f, nil) {
			l.Abandon(f.ID)
		}
	}
}

// Close closes the link and ends each pending request with [ErrNotSent] or [ErrBroken].
func (l *Link) Close() {
	l.mu.Lock()
	if l.closed {
		l.mu.Unlock()
		return
	}
	l.closed = true
	unwritten := l.w.close()
	pending := l.pending
	l.pending = nil
	l.mu.Unlock()
	l.conn.Close()
	close(l.done)
	for _, f := range unwritten {
		if respond := pending[f.ID]; respond != nil {
			delete(pending, f.ID)
			respond(Frame{}, ErrNotSent)
		}
	}
	for _, respond := range pending {
		respond(Frame{}, ErrBroken)
	}
}

// Done returns a channel that is closed when the link closes.
func (l *Link) Done() <-chan struct{} { return l.done }

// Alive reports whether the link is still open.
func (l *Link) Alive() bool {
	select {
	case <-l.done:
		return false
	default:
		return true
	}
}

// Silence returns the time since the last bytes arrived, so a link that carries a long frame is not silent.
func (l *Link) Silence() time.Duration { return time.Since(time.Unix(0, l.lastRead.Load())) }
