package peer

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"net"
	"sync"
	"testing"

	"github.com/spoolraft/spoolraft/test/support/await"
)

// socketPair returns both ends of a TCP connection, which supports non-blocking writes, or of a
// pipe, which does not.
func socketPair(t *testing.T, tcp bool) (a, b net.Conn) {
	t.Helper()
	if !tcp {
		a, b = net.Pipe()
		return a, b
	}
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	if a, err = net.Dial("tcp", ln.Addr().String()); err != nil {
		t.Fatal(err)
	}
	if b, err = ln.Accept(); err != nil {
		t.Fatal(err)
	}
	return a, b
}

// Several goroutines queue more frames than the connection can take without a reader. None of
// them blocks, and no frame is lost, repeated or reordered.
func TestFrameWriterKeepsOrder(t *testing.T) {
	const callers, frames, size = 4, 200, 32 << 10
	for name, tcp := range map[string]bool{"tcp": true, "pipe": false} {
		t.Run(name, func(t *testing.T) {
			from, to := socketPair(t, tcp)
			defer to.Close()
			w := newFrameWriter(from)
			ended := make(chan error, 1)
			go func() { ended <- w.run() }()
			var putting sync.WaitGroup
			for caller := range callers {
				putting.Go(func() {
					for n := range frames {
						payload := bytes.Repeat([]byte{byte(caller)}, size)
						binary.BigEndian.PutUint32(payload, uint32(n))
						if !w.put(Frame{FramePropose, uint64(caller), payload}) {
							t.Error("refused")
						}
					}
				})
			}
			putting.Wait() // Every put must return although nothing has been read yet.
			r, next := bufio.NewReader(to), [callers]uint32{}
			for range callers * frames {
				f, err := ReadFrame(r)
				if err != nil {
					t.Fatal(err)
				}
				if n := binary.BigEndian.Uint32(f.Payload); n != next[f.ID] || f.Payload[size-1] != byte(f.ID) {
					t.Fatalf("frame %d of caller %d came when %d was due", n, f.ID, next[f.ID])
				}
				next[f.ID]++
			}
			await.Until(t, "the writer is idle", w.idle)
			w.close()
			if err := <-ended; err != nil {
				t.Error(err)
			}
		})
	}
}

// frameWriter.close must return only frames of which no byte has been sent.
func TestFrameWriterReturnsUnwrittenFrames(t *testing.T) {
	from, to := socketPair(t, true)
	defer from.Close()
	w := newFrameWriter(from)
	written := 0
	for eventuallyFull := false; !eventuallyFull; written++ {
		w.put(Frame{FramePropose, 1, make([]byte, coalesceBytes)})
		w.mu.Lock()
		eventuallyFull = len(w.queue) > 0
		w.mu.Unlock()
	}
	if left := w.close(); len(left) != 1 {
		t.Errorf("%d frames are said to be unwritten", len(left))
	}
	if w.put(Frame{FramePropose, 2, nil}) {
		t.Error("taken after the end")
	}
	from.Close()
	r := bufio.NewReader(to)
	got := 0
	for ; ; got++ {
		if _, err := ReadFrame(r); err != nil {
			break
		}
	}
	if got >= written {
		t.Errorf("%d frames arrived of %d, one of which was said to be unwritten", got, written)
	}
}

// frameWriter.run returns if the connection is broken, even if frameWriter.put is the first to get the
// error.
func TestFrameWriterEndsOverABrokenConnection(t *testing.T) {
	from, to := socketPair(t, true)
	to.Close()
	from.Close()
	w := newFrameWriter(from)
	w.put(Frame{FramePropose, 1, nil})
	if err := w.run(); err == nil {
		t.Error("a broken connection was not noticed")
	}
}
