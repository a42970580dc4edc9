package faulttest

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"os"
	"sync"
	"time"
)

const (
	// maxTranscript is how many bytes of each stream are searched for a report.
	maxTranscript = 16 << 20
	// maxTail is how many bytes of output a failed case keeps. Node prints tens of kilobytes for one error of axios.
	maxTail = 128 << 10
)

// transcript keeps what a producer prints to one stream, and forwards it.
type transcript struct {
	forward io.Writer // may be nil

	mu   sync.Mutex
	text bytes.Buffer
}

func (t *transcript) Write(p []byte) (int, error) {
	_, _ = cmp.Or(t.forward, io.Discard).Write(p) // The verdict does not depend on the copy.
	t.mu.Lock()
	defer t.mu.Unlock()
	t.text.Write(p[:min(len(p), maxTranscript-t.text.Len())])
	return len(p), nil
}

func (t *transcript) String() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.text.String()
}

// outputTail keeps the end of what a program prints, and forwards all of it.
type outputTail struct {
	forward io.Writer // may be nil

	mu      sync.Mutex
	end     []byte
	omitted int
}

func (t *outputTail) Write(p []byte) (int, error) {
	_, _ = cmp.Or(t.forward, io.Discard).Write(p) // The verdict does not depend on the copy.
	t.mu.Lock()
	defer t.mu.Unlock()
	t.end = append(t.end, p...)
	excess := max(0, len(t.end)-maxTail)
	t.end = t.end[excess:]
	t.omitted += excess
	return len(p), nil
}

func (t *outputTail) String() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.omitted > 0 {
		return fmt.Sprintf("[%s left out]\n%s", howMany(t.omitted, "earlier byte"), t.end)
	}
	return string(t.end)
}

// pipeTo returns a file that leads to w, and a function that closes it and awaits the rest of the text. Unlike
// the pipe of package exec, it stays open for the program's background processes.
func pipeTo(w io.Writer) (*os.File, func(), error) {
	read, write, err := os.Pipe()
	if err != nil {
		return nil, nil, err
	}
	copied := make(chan struct{})
	go func() {
		defer close(copied)
		defer read.Close()
		_, _ = io.Copy(w, read) // An error only ends the text.
	}()
	return write, func() {
		write.Close()
		select {
		case <-copied:
		case <-time.After(outputWait):
		}
	}, nil
}
