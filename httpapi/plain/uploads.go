package plain

import "sync"

// StreamWindow is how much of their bodies the requests of one HTTP/2 connection may send before a handler reads it.
const StreamWindow = 1 << 20

// uploads counts what an HTTP/2 connection may buffer for the bodies of its requests: their lengths, but at most
// StreamWindow for all of them. When a request ends, another one takes over its part.
type uploads struct {
	mu        sync.Mutex
	counted   map[*stream]int64
	uncounted map[*stream]int64 // the rest of each body, if there is one
	total     int64             // the sum of counted
}

// uploadMemory returns the memory for buffered bytes. It adds a quarter for what follows them without
// being counted: the copies of the bodies, and their garbage.
func uploadMemory(buffered int64) int64 { return buffered + buffered/4 }

func (u *uploads) begin(st *stream, length int64) {
	if length < 0 {
		length = StreamWindow
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.counted == nil {
		u.counted = make(map[*stream]int64)
		u.uncounted = make(map[*stream]int64)
	}
	u.uncounted[st] = length
	u.count()
}

func (u *uploads) end(st *stream) {
	u.mu.Lock()
	defer u.mu.Unlock()
	st.hold.Add(-uploadMemory(u.counted[st]))
	u.total -= u.counted[st]
	delete(u.counted, st)
	delete(u.uncounted, st)
	u.count()
}

func (u *uploads) count() {
	for st, rest := range u.uncounted {
		if u.total == StreamWindow {
			return
		}
		bytes := min(rest, StreamWindow-u.total)
		st.hold.Add(uploadMemory(u.counted[st]+bytes) - uploadMemory(u.counted[st]))
		u.counted[st] += bytes
		u.total += bytes
		u.uncounted[st] -= bytes
		if bytes == rest {
			delete(u.uncounted, st)
		}
	}
}

func (u *uploads) any() bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.total > 0
}
