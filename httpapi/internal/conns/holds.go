package conns

import (
	"context"
	"net/http"
	"sync"
	"time"

	"github.com/spoolraft/spoolraft/internal/budget"
)

// This file counts the memory of requests in progress, from the start of their handlers. Before that, heads.go
// counts what has arrived.

const (
	// ShortBytes is the length up to which a body or a response counts as a part of its request, and never waits for memory.
	ShortBytes = 4 << 10
	// requestBytes is the memory of a request without its headers and body: a stack of 16 KiB, and the state of
	// net/http. TestMessageRequestsFitTheirStack in test/limits checks the stack.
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

type streamKey struct{}

// HoldOf returns the memory that is counted for a request, or nil if [Clients.Counted] does not count it.
func HoldOf(r *http.Request) *budget.Hold {
	if st, ok := r.Context().Value(streamKey{}).(*stream); ok {
		return &st.hold
	}
	if s := socketOf(r); s != nil {
		return s.hold
	}
	return nil
}

// EndBody declares that no more of a request's body waits in a buffer, because the handler has read it or discards it.
func EndBody(r *http.Request) {
	st, ok := r.Context().Value(streamKey{}).(*stream)
	if !ok {
		return
	}
	st.socket.head.forget() // What has arrived last was the body.
	st.endUpload()
}

// BytesAfterBody returns the memory that a request takes once it has read its body, and that its hold lacks until then.
// Some HTTP/2 clients send the headers of thousands of requests before any body.
func BytesAfterBody(r *http.Request) int64 {
	if r.ProtoMajor == 2 && r.ContentLength != 0 {
		return afterBodyBytes
	}
	return 0
}

// Counted returns a handler that counts the memory of each request while it runs.
func (c *Clients) Counted(next http.Handler) http.Handler {
	if c.memory == nil {
		return next
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch s := socketOf(r); {
		case s == nil:
			next.ServeHTTP(w, r)
		case r.ProtoMajor == 2:
			s.serveStream(next, w, r)
		default:
			s.serveRequest(next, w, r)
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

// serveRequest serves an HTTP/1 request.
func (s *socket) serveRequest(next http.Handler, w http.ResponseWriter, r *http.Request) {
	bytes := headerBytes(r)
	if !s.encrypted {
		bytes += requestBytes
	}
	s.hold = new(budget.Hold)
	s.clients.memory.Begin(s.hold, s.address, bytes, s)
	defer s.hold.Release()
	next.ServeHTTP(w, r)
}

// serveStream serves an HTTP/2 request.
func (s *socket) serveStream(next http.Handler, w http.ResponseWriter, r *http.Request) {
	st := &stream{Context: r.Context(), socket: s, w: w}
	st.request = *r.WithContext(st)
	defer st.end()
	bytes := requestBytes - BytesAfterBody(r) + headerBytes(r)
	st.isUpload = r.ContentLength < 0 || r.ContentLength > ShortBytes
	if st.isUpload {
		bytes += ShortBytes // The handler reads the start of a long body into a buffer of that size.
	} else {
		bytes += r.ContentLength
	}
	s.clients.memory.Begin(&st.hold, s.address, bytes, st)
	defer st.hold.Release()
	s.streams.Add(1)
	defer s.streams.Add(-1)
	s.head.forget()
	if st.isUpload {
		s.uploads.begin(st, r.ContentLength)
		defer st.endUpload()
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
	request  http.Request
	socket   *socket
	hold     budget.Hold
	isUpload bool // whether [uploads] counts the body, because it is long and has not ended

	mu sync.Mutex
	w  http.ResponseWriter // nil once the request has ended
}

func (st *stream) endUpload() {
	if st.isUpload {
		st.isUpload = false
		st.socket.uploads.end(st)
	}
}

// Value implements [context.Context].
func (st *stream) Value(key any) any {
	if key == (streamKey{}) {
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
