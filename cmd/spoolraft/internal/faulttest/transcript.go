package faulttest

import (
	"bytes"
	"cmp"
	"io"
	"os"
	"sync"
	"time"
)

// maxTranscript is how many bytes of each stream are kept.
const maxTranscript = 16 << 20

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

// pipe returns a file that leads to t, and a function that closes it and awaits the rest of the text. Unlike
// the pipe of package exec, it stays open for the producer's background processes.
func (t *transcript) pipe() (*os.File, func(), error) {
	read, write, err := os.Pipe()
	if err != nil {
		return nil, nil, err
	}
	copied := make(chan struct{})
	go func() {
		defer close(copied)
		defer read.Close()
		_, _ = io.Copy(t, read) // An error only ends the text.
	}()
	return write, func() {
		write.Close()
		select {
		case <-copied:
		case <-time.After(outputWait):
		}
	}, nil
}
