package conns

import (
	"net/http"
	"sync"
)

const (
	// ConnectionWindow is how much of their bodies the requests of one HTTP/2 connection may send before a handler reads it.
	ConnectionWindow = 1 << 20
	// StreamWindow is the part of that for one request. The rest lets a settlement pass an upload that waits for memory.
	StreamWindow = ConnectionWindow - 128<<10
)

// SharesWindow reports whether another long body is arriving on the request's HTTP/2 connection. If the request left
// its own unread, it could hold up the other.
func SharesWindow(r *http.Request) bool {
	st, ok := r.Context().Value(streamKey{}).(*stream)
	return ok && st.socket.uploads.number() > 1
}

// uploads counts what an HTTP/2 connection may buffer for the bodies of its requests: their lengths, but at most
// ConnectionWindow for all of them. When a request ends, another one takes over its part.
type uploads struct {
	mu        sync.Mutex
	counted   map[*stream]int64
	uncounted map[*stream]int64 // the rest of each body, if there is one
	open      int               // the number of bodies
	total     int64             // the sum of counted
}

// uploadMemory returns the memory for buffered bytes. It adds a quarter for what follows them without
// being counted: the copies of the bodies, and their garbage.
func uploadMemory(buffered int64) int64 { return buffered + buffered/4 }

func (u *uploads) begin(st *stream, length int64) {
	if length < 0 {
		length = ConnectionWindow
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.counted == nil {
		u.counted = make(map[*stream]int64)
		u.uncounted = make(map[*stream]int64)
	}
	u.open++
	u.uncounted[st] = length
	u.count()
}

func (u *uploads) end(st *stream) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.open--
	st.hold.Add(-uploadMemory(u.counted[st]))
	u.total -= u.counted[st]
	delete(u.counted, st)
	delete(u.uncounted, st)
	u.count()
}

func (u *uploads) count() {
	for st, rest := range u.uncounted {
		if u.total == ConnectionWindow {
			return
		}
		bytes := min(rest, ConnectionWindow-u.total)
		st.hold.Add(uploadMemory(u.counted[st]+bytes) - uploadMemory(u.counted[st]))
		u.counted[st] += bytes
		u.total += bytes
		u.uncounted[st] -= bytes
		if bytes == rest {
			delete(u.uncounted, st)
		}
	}
}

func (u *uploads) number() int {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.open
}
