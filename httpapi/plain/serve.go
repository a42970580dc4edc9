package plain

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"runtime/debug"
	"sync"
	"time"
)

// MaxBytes is the size of the request buffer that each connection has.
const MaxBytes = 4 << 10

const (
	// maxWholeBytes is the maximum size of a request on the fast path, including its body.
	maxWholeBytes = MaxBytes + 16<<10
	// bodyWait is how long the fast path, which serves simple requests without net/http's server, waits for
	// the rest of a request body. If the body takes longer, the request is handed to net/http, so that the
	// client is authenticated before the server waits further.
	bodyWait = 20 * time.Millisecond
)

var wholeRequests = sync.Pool{New: func() any { return new([maxWholeBytes]byte) }}

// plainConn is the fast path. It serves simple HTTP requests, called plain requests, without net/http's
// server. At the first request that is not plain, it passes the connection to net/http, including all
// bytes of that request.
type plainConn struct {
	*Conn
	request  *request
	response plainResponse
	in       [MaxBytes]byte
	have     int       // the number of valid bytes in the buffer
	size     int       // the number of those bytes that belong to the current request
	limited  time.Time // when the deadlines were last renewed
	readBy   time.Time // the read deadline that the last renewal set
}

// serve serves a connection's requests on the fast path. It passes the connection to net/http if a request
// is not eligible.
func (l *listener) serve(c *Conn) {
	defer l.held.Done()
	stop := context.AfterFunc(l.clients.draining, c.hurry)
	defer stop()
	if len(c.early) > MaxBytes {
		l.pass(c)
		return
	}
	p := &plainConn{Conn: c, request: newRequest(context.WithValue(l.clients.draining, connKey{}, c), c.RemoteAddr().String(), l.clients.headerNames)}
	p.response = plainResponse{response: response{conn: c, proto: p.request.Proto, header: make(http.Header)}, plain: p}
	// If more than one byte of a request has already arrived, p.run handles that request before it calls
	// p.receive. The first p.receive then waits for a later request, so it needs the idle timeout instead of
	// the header timeout. Setting p.limited to a past time makes p.nextWait choose the idle timeout.
	if len(c.early) > 1 {
		p.limited = time.Now().Add(-l.clients.Idle)
	}
	p.keep(c.early)
	c.early = nil
	switch p.run() {
	case errOther:
		l.pass(c)
	case errOver:
		l.end(c)
	}
}

// These errors say why a plainConn has ended.
var (
	errOther  = errors.New("the request is not eligible for the fast path")
	errOver   = errors.New("the connection cannot be reused")
	errHijack = errors.New("a handler hijacked the connection")
)

func (p *plainConn) run() error {
	if p.have == 1 && !p.receive() { // [Conn.sendsMore] reads a single byte to detect a request. If only that byte is buffered, wait for more.
		return errOver
	}
	for {
		for p.have == 0 {
			if !p.receive() {
				return errOver
			}
		}
		if err := p.serveOne(); err != nil {
			return err
		}
	}
}

// serveOne serves the request at the start of the buffer.
func (p *plainConn) serveOne() error {
	arrived := p.in[:p.have]
	size := p.request.read(arrived)
	if size > p.have {
		whole := wholeRequests.Get().(*[maxWholeBytes]byte)
		defer wholeRequests.Put(whole)
		defer p.request.body.Reset(nil)
		arrived = p.receiveRest(whole[:size])
		size = p.request.read(arrived)
	}
	if size == 0 || size > len(arrived) {
		p.early = bytes.Clone(arrived)
		return errOther
	}
	p.size = min(size, p.have)
	p.short = size <= MaxBytes
	if ok := p.respond(); p.response.hijacked {
		return errHijack
	} else if !ok {
		return errOver
	}
	return nil
}

// receiveRest copies the incomplete request into the caller's larger buffer, and waits up to bodyWait for
// the rest of the request. It returns the bytes that have arrived.
func (p *plainConn) receiveRest(whole []byte) []byte {
	have := copy(whole, p.in[:p.have])
	_ = p.SetReadDeadline(time.Now().Add(bodyWait))
	n, _ := io.ReadFull(p.socket, whole[have:]) // If an error persists, net/http gets it on its next read.
	_ = p.SetReadDeadline(p.readBy)
	if p.from.clients.draining.Err() != nil {
		p.Interrupt() // A shutdown interrupts reads through the deadline, which the calls above may have overwritten.
	}
	return whole[:have+n]
}

// receive waits for more bytes from the client. It returns false if none will arrive.
func (p *plainConn) receive() bool {
	// Setting deadlines for each request is expensive, so the deadlines include a margin and are renewed only
	// occasionally. The write deadline is the read deadline plus the write timeout, so that a request that
	// arrives just before the read deadline still has the full time for its response.
	now := time.Now()
	if wait := p.nextWait(now); wait > 0 {
		p.readBy = now.Add(wait)
		_ = p.SetReadDeadline(p.readBy)
		_ = p.SetWriteDeadline(now.Add(wait + p.from.clients.Write))
	}
	if p.from.clients.draining.Err() != nil {
		// The server is shutting down. A read could block, because the calls above may have overwritten the
		// deadline by which the shutdown interrupts reads.
		return false
	}
	n, err := p.socket.Read(p.in[p.have:])
	p.keep(p.in[:p.have+n])
	return err == nil
}

// nextWait returns the timeout for a new read deadline. It returns 0 if the current deadline needs no
// renewal, because it is still at least the idle timeout away.
func (p *plainConn) nextWait(now time.Time) time.Duration {
	idle := p.from.clients.Idle
	switch {
	case p.limited.IsZero():
		p.limited = now.Add(-idle)
		return p.from.clients.Header
	case now.Sub(p.limited) > idle/4:
		p.limited = now
		return idle + idle/4
	default:
		return 0
	}
}

// keep moves b to the start of the buffer, without the blank lines that some clients send
// between requests.
func (p *plainConn) keep(b []byte) { p.have = copy(p.in[:], bytes.TrimLeft(b, "\r\n")) }

// respond runs the handler and flushes its response. It returns false if the connection cannot
// be reused.
func (p *plainConn) respond() (ok bool) {
	defer func() {
		if v := recover(); v != nil && v != http.ErrAbortHandler {
			p.from.clients.logger.Error("a handler panicked", "stack", string(debug.Stack()))
		}
	}()
	a := &p.response
	clear(a.header)
	a.status = 0
	p.from.server.Handler.ServeHTTP(a, p.request.Request)
	if a.hijacked {
		return false
	}
	if a.status == 0 {
		a.WriteHeader(http.StatusOK)
	}
	p.keep(p.in[p.size:p.have])
	return a.FlushError() == nil && !a.last
}

// plainResponse is the [http.ResponseWriter] of a plain request.
type plainResponse struct {
	response
	plain    *plainConn
	hijacked bool
}

// Hijack implements [http.Hijacker].
func (a *plainResponse) Hijack() (net.Conn, *bufio.ReadWriter, error) {
	a.hijacked = true
	c, p := a.conn, a.plain
	_ = c.SetDeadline(time.Time{})
	c.from.server.ConnState(c, http.StateHijacked)
	c.early = bytes.Clone(p.in[p.size:p.have])
	ahead := bufio.NewReaderSize(c, len(c.early))
	_, _ = ahead.Peek(len(c.early))
	return c, bufio.NewReadWriter(ahead, bufio.NewWriter(c)), nil
}

// SetReadDeadline is called through an [http.ResponseController]. It does nothing, because the
// whole body has already been read.
func (a *plainResponse) SetReadDeadline(time.Time) error { return nil }

// SetWriteDeadline is called through an [http.ResponseController]. The next request gets new deadlines.
func (a *plainResponse) SetWriteDeadline(deadline time.Time) error {
	a.plain.limited = time.Now().Add(-a.conn.from.clients.Idle)
	return a.response.SetWriteDeadline(deadline)
}
