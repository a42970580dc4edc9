package peer

import (
	"net"
	"sync"
	"syscall"
	"time"

	"github.com/spoolraft/spoolraft/cluster/internal/scratch"
)

const (
	writeTimeout  = 10 * time.Second
	coalesceBytes = 64 << 10 // queued frames share one write up to this size
)

// frameWriter writes frames to a connection in order, and tracks which frames are still entirely
// unwritten.
//
// Waking a goroutine costs more than a write. [frameWriter.put] therefore writes directly from its
// caller's goroutine, as much as the socket accepts without blocking. The goroutine that executes
// [frameWriter.run] writes only the remaining bytes.
type frameWriter struct {
	conn net.Conn
	raw  syscall.RawConn // nil if the connection has no non-blocking write

	mu     sync.Mutex
	queue  []Frame
	by     writer
	closed bool
	kick   chan struct{} // wakes [frameWriter.run]

	// Only the function that is currently writing, as recorded in the field "by", may use these buffers.
	buf scratch.Buffer
	out []byte // the unwritten part of buf
}

// writer identifies which method of a [frameWriter], if any, is currently writing to the connection and
// may therefore use the write buffers.
type writer int

const (
	writtenByNobody writer = iota
	writtenByPut
	writtenByRun
)

func newFrameWriter(conn net.Conn) *frameWriter {
	return &frameWriter{conn: conn, raw: rawConn(conn), kick: make(chan struct{}, 1)}
}

// put queues a frame without blocking. It reports false if the writer is closed.
func (w *frameWriter) put(f Frame) bool {
	w.mu.Lock()
	if w.closed {
		w.mu.Unlock()
		return false
	}
	w.queue = append(w.queue, f)
	direct := false
	if w.by == writtenByNobody {
		if direct = w.raw != nil; direct {
			w.take(writtenByPut)
		} else {
			w.wake()
		}
	}
	w.mu.Unlock()
	if direct {
		w.writeNow()
	}
	return true
}

// wake wakes the goroutine in [frameWriter.run]. The caller holds the lock, which keeps w.kick from being
// closed during the send.
func (w *frameWriter) wake() {
	select {
	case w.kick <- struct{}{}:
	default:
	}
}

// take moves the next queued frames into w.buf, and reports whether there were any. If so, it records in
// w.by which function will write them. The caller holds the lock.
func (w *frameWriter) take(by writer) bool {
	size, n := 0, 0
	for n < len(w.queue) && (n == 0 || size+len(w.queue[n].Payload) <= coalesceBytes) {
		size += frameHeadBytes + len(w.queue[n].Payload)
		n++
	}
	if n == 0 {
		w.by = writtenByNobody
		return false
	}
	w.by = by
	w.out = w.buf.Get(size)
	for _, f := range w.queue[:n] {
		w.out = f.Append(w.out)
	}
	clear(w.queue[:n])
	if w.queue = w.queue[n:]; len(w.queue) == 0 {
		w.queue = nil
	}
	return true
}

// writeNow writes as much of w.out as the socket accepts without blocking. [frameWriter.run] then writes
// the remaining bytes. writeNow ignores a write error, because that later write gets the error again.
func (w *frameWriter) writeNow() {
	n := 0
	err := w.raw.Write(func(fd uintptr) bool {
		n = writeNonBlocking(fd, w.out)
		return true
	})
	if err == nil && n > 0 {
		w.out = w.out[n:]
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.by = writtenByNobody
	if len(w.out) > 0 {
		w.by = writtenByRun
	}
	if !w.closed && (len(w.out) > 0 || len(w.queue) > 0) {
		w.wake()
	}
}

// close stops the writer and returns the frames that are still queued. No byte of these frames has been
// written.
func (w *frameWriter) close() (unwritten []Frame) {
	w.mu.Lock()
	defer w.mu.Unlock()
	unwritten, w.queue = w.queue, nil
	if !w.closed {
		w.closed = true
		close(w.kick)
	}
	return unwritten
}

// idle reports whether everything has been written.
func (w *frameWriter) idle() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.closed || (len(w.queue) == 0 && w.by == writtenByNobody)
}

// run writes the data that [frameWriter.put] could not write without blocking. It returns when the writer
// is closed or a write fails.
func (w *frameWriter) run() error {
	for range w.kick {
		for w.more() {
			if err := w.write(); err != nil {
				return err
			}
		}
	}
	return nil
}

// more reports whether [frameWriter.run] has something to write. It takes the next queued frames if w.out
// is empty.
func (w *frameWriter) more() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	switch {
	case w.by == writtenByPut: // writeNow is active, and wakes this goroutine if it leaves anything unwritten.
		return false
	case len(w.out) > 0:
		return true
	}
	return w.take(writtenByRun)
}

// write writes all of w.out, and fails if that takes longer than writeTimeout plus the time for its size.
func (w *frameWriter) write() error {
	if err := w.conn.SetWriteDeadline(time.Now().Add(writeTimeout + time.Duration(len(w.out))*time.Second/minBytesPerSecond)); err != nil {
		return err
	}
	if _, err := w.conn.Write(w.out); err != nil {
		return err
	}
	w.out = nil
	if w.raw == nil {
		return nil
	}
	return w.conn.SetWriteDeadline(time.Time{}) // Clear the deadline, or it would make later non-blocking writes fail.
}
