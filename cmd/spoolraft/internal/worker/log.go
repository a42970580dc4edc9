package worker

import (
	"bytes"
	"io"
	"time"
)

const (
	// logBacklog is how many log lines may wait for a slow reader.
	logBacklog = 1000
	// logFlushWait limits how long the worker waits for queued log lines to be written before it exits.
	logFlushWait = time.Second
)

// backgroundLog writes log lines without making the caller wait, and drops them if its backlog is full. A
// stalled log must not hold up a lease renewal, an ack or nack, or the shutdown.
type backgroundLog struct {
	lines chan []byte // a nil line ends the log
	ended chan struct{}
}

func newBackgroundLog(w io.Writer) backgroundLog {
	l := backgroundLog{make(chan []byte, logBacklog), make(chan struct{})}
	go func() {
		defer close(l.ended)
		for line := <-l.lines; line != nil; line = <-l.lines {
			_, _ = w.Write(line)
		}
	}()
	return l
}

// Write queues one line.
func (l backgroundLog) Write(line []byte) (int, error) {
	select {
	case l.lines <- bytes.Clone(line):
	default:
	}
	return len(line), nil
}

// close waits up to logFlushWait for the queued lines to be written.
func (l backgroundLog) close() {
	go func() { l.lines <- nil }()
	select {
	case <-l.ended:
	case <-time.After(logFlushWait):
	}
}
