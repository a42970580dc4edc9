package proxy

import (
	"sync"
	"time"
)

// bufferBytes is how much data a wire buffers while a slow receiver or a network partition blocks it.
const bufferBytes = 4 << 20

// chunk holds the bytes of one read, and the time at which they are due at the receiver.
type chunk struct {
	data []byte
	due  time.Time
}

// wire holds the chunks in transit in one direction of a connection. The limit bufferBytes applies only
// while the oldest chunk is overdue. If it also applied while chunks merely wait out the simulated
// latency, a high latency would reduce the bandwidth.
type wire struct {
	mu      sync.Mutex
	changed sync.Cond
	chunks  []chunk
	bytes   int
	closed  bool
}

func newWire() *wire {
	w := &wire{}
	w.changed.L = &w.mu
	return w
}

// put adds a chunk of data to the buffer. It waits while the buffer is full and the oldest chunk is past
// the time at which it should have been forwarded. It returns false if w is closed.
func (w *wire) put(c chunk) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	for !w.closed && w.bytes >= bufferBytes && time.Now().After(w.chunks[0].due) {
		w.changed.Wait()
	}
	if w.closed {
		return false
	}
	w.chunks, w.bytes = append(w.chunks, c), w.bytes+len(c.data)
	w.changed.Broadcast()
	return true
}

// take waits for the oldest chunk. It returns false if the wire is closed and empty.
func (w *wire) take() (chunk, bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for !w.closed && len(w.chunks) == 0 {
		w.changed.Wait()
	}
	if len(w.chunks) == 0 {
		return chunk{}, false
	}
	c := w.chunks[0]
	w.chunks[0] = chunk{}
	w.chunks, w.bytes = w.chunks[1:], w.bytes-len(c.data)
	w.changed.Broadcast()
	return c, true
}

func (w *wire) close() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.closed = true
	w.changed.Broadcast()
}
