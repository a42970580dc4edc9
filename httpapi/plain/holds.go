package plain

import (
	"context"
	"net/http"
	"sync"
	"time"

	"github.com/spoolraft/spoolraft/budget"
)

// This file counts the memory of requests in progress, from the start of their handlers. Before that, heads.go
// counts what has arrived.

const (
	// requestBytes is the memory of a request without its headers and body: a stack, and the state of net/http or
	// the buffer of the fast path.
	requestBytes = 27 << 10
	// afterBodyBytes is the part of requestBytes that a request takes only after it has read its body: a larger stack, and its command.
	afterBodyBytes = 10 << 10
	// fieldBytes is the memory of a header field, apart from its text. Half of it is for the garbage of a growing map.
	fieldBytes = 200

	// blockedAfter is how long a write takes before the connection counts as one whose client does not read.
	blockedAfter = 250 * time.Millisecond
	// slowWrite is how long a write takes before it may be the start of that. Shorter ones are usual on a busy connection.
	slowWrite = time.Millisecond
	// busyStreams is the number of requests from which an HTTP/2 connection waits for the clients that were cut off.
	busyStreams = 32
	// burstBytes is the length of a read above which an HTTP/2 connection is paced. A request can take as few as ten bytes.
	burstBytes = 512
)

type holdKey struct{}

// HoldOf returns the memory that is counted for a request. It is nil for a short request on the fast path or over
// HTTP/1 with TLS, which needs no more than its connection is allowed.
func HoldOf(r *http.Request) *budget.Hold {
	if conn := Of(r); conn != nil {
		return conn.hold
	}
	switch v := r.Context().Value(holdKey{}).(type) {
	case *budget.Hold:
		return v
	case *stream:
		return &v.hold
	}
	return nil
}

// EndBody declares that no more of a request's body waits in a buffer, because the handler has read it or discards it.
// It reports whether there is memory to carry out the request.
func EndBody(r *http.Request) bool {
	if r.ProtoMajor != 2 {
		return true
	}
	st, ok := r.Context().Value(holdKey{}).(*stream)
	if !ok {
		return true
	}
	if st.isUpload {
		st.socket.uploads.end(st)
	}
	bytes := st.laterBytes
	st.laterBytes = 0
	return bytes == 0 || st.hold.Proceed(bytes)
}

// NewHold begins to count the memory of a request without a hold, which has turned out to need more. The
// caller must release the hold. It is nil for a request that this package has not accepted.
func NewHold(r *http.Request) *budget.Hold {
	s := socketOf(r)
	if s == nil {
		return nil
	}
	return s.clients.memory.Hold(s.address, requestBytes, s)
}

// Counted returns a handler that counts the memory of each request while it runs.
func (c *Clients) Counted(next http.Handler) http.Handler {
	if c.memory == nil {
		return next
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if conn := Of(r); conn != nil {
			conn.serveCounted(next, w, r)
		} else if s := socketOf(r); s == nil {
			next.ServeHTTP(w, r)
		} else if r.ProtoMajor == 2 {
			s.serveStream(next, w, r)
		} else {
			s.serveEncrypted(next, w, r)
		}
	})
}

// headerBytes returns the memory of a request's parsed target and headers.
func headerBytes(r *http.Request) int64 {
	bytes := len(r.Host) + 2*len(r.RequestURI)
	for name, values := range r.Header {
		for _, value := range values {
			bytes += fieldBytes + len(name) + len(value)
		}
	}
	return int64(bytes + fieldBytes*len(r.Trailer))
}

// serveCounted serves a request without TLS. [Conn.Park] may take over its hold.
func (c *Conn) serveCounted(next http.Handler, w http.ResponseWriter, r *http.Request) {
	if c.short {
		next.ServeHTTP(w, r)
		return
	}
	hold := c.clients.memory.Hold(c.address, requestBytes+headerBytes(r), c.socket)
	c.hold = hold
	parked := false
	c.parked = &parked
	defer func() {
		if !parked { // Otherwise, the connection now belongs to another goroutine.
			c.hold = nil
			hold.Release()
		}
	}()
	next.ServeHTTP(w, r)
}

// serveEncrypted serves an HTTP/1 request over TLS. The limit on connections already allows for its requestBytes.
func (s *socket) serveEncrypted(next http.Handler, w http.ResponseWriter, r *http.Request) {
	bytes := headerBytes(r)
	if bytes <= MaxBytes {
		next.ServeHTTP(w, r)
		return
	}
	hold := s.clients.memory.Hold(s.address, bytes, s)
	defer hold.Release()
	next.ServeHTTP(w, r.WithContext(context.WithValue(r.Context(), holdKey{}, hold)))
}

// serveStream serves an HTTP/2 request.
func (s *socket) serveStream(next http.Handler, w http.ResponseWriter, r *http.Request) {
	st := &stream{Context: r.Context(), socket: s, w: w}
	st.request = *r.WithContext(st)
	defer st.end()
	if r.ContentLength != 0 { // Some clients send the headers of thousands of requests before any body.
		st.laterBytes = afterBodyBytes
	}
	bytes := requestBytes - st.laterBytes + headerBytes(r)
	st.isUpload = r.ContentLength < 0 || r.ContentLength > MaxBytes
	if !st.isUpload {
		bytes += r.ContentLength
	}
	s.clients.memory.Begin(&st.hold, s.address, bytes, st)
	defer st.hold.Release()
	s.streams.Add(1)
	defer s.streams.Add(-1)
	s.head.forget()
	if st.isUpload {
		s.uploads.begin(st, r.ContentLength)
		defer s.uploads.end(st)
	}
	next.ServeHTTP(w, &st.request)
	// net/http would send the rest after the hold has ended, and a client could make that take minutes.
	if mayBlock := w.Header()["Content-Type"] != nil || s.hasWrittenFor(slowWrite); mayBlock {
		_ = http.NewResponseController(w).Flush()
	}
}

// stream is an HTTP/2 request in progress. It is also that request's context, so that all of it takes one allocation.
type stream struct {
	context.Context
	request    http.Request
	socket     *socket
	hold       budget.Hold
	isUpload   bool  // whether the body is long enough to be counted by [uploads]
	laterBytes int64 // what [EndBody] adds to the hold

	mu sync.Mutex
	w  http.ResponseWriter // nil once the request has ended
}

// Value implements [context.Context].
func (st *stream) Value(key any) any {
	if key == (holdKey{}) {
		return st
	}
	return st.Context.Value(key)
}

// Interrupt implements [budget.Client]. It resets only the stream, because the connection may belong to a proxy
// and carry the requests of other clients. A connection that is blocked cannot carry the reset, and is closed.
func (st *stream) Interrupt() {
	if st.socket.hasWrittenFor(blockedAfter) {
		st.socket.Interrupt()
		return
	}
	go st.reset()
}

func (st *stream) reset() {
	st.mu.Lock()
	defer st.mu.Unlock()
	if st.w == nil {
		return
	}
	time.AfterFunc(2*blockedAfter, func() {
		if st.socket.hasWrittenFor(blockedAfter) {
			st.socket.Interrupt()
		}
	})
	_ = http.NewResponseController(st.w).SetWriteDeadline(longAgo)
}

func (st *stream) end() {
	st.mu.Lock()
	defer st.mu.Unlock()
	st.w = nil
}
