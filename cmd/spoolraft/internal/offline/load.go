package offline

import (
	"context"
	"fmt"
	"io"
	"runtime/debug"
	"time"

	"github.com/spoolraft/spoolraft/cluster/backlog"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/term"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/internal/budget"
)

// This file has helpers for the commands that load a node's whole state without a server.

// limitMemory sets Go's memory limit to the budget that a node would have in this environment. The garbage
// collector then keeps the process within its container's limit.
func limitMemory() {
	if limit := budget.Find(0); limit.Size > 0 {
		debug.SetMemoryLimit(int64(limit.Size))
	}
}

// forget discards the payloads of a state that is only checked or counted.
func forget(m *fsm.Machine) error {
	backlog.Forget(m)
	return nil
}

// progressLine shows the current stage of a long-running command. It prints nothing unless the output is a
// terminal.
type progressLine struct {
	to    io.Writer // nil if the output is not a terminal
	next  time.Time
	shown bool
}

const progressInterval = 250 * time.Millisecond

func newProgressLine(stderr io.Writer) *progressLine {
	if !term.IsTerminal(stderr) {
		return new(progressLine)
	}
	return &progressLine{to: stderr}
}

// show implements storage.Progress.
func (p *progressLine) show(stage string, done, total int64) {
	if p.to == nil || total <= 0 || time.Now().Before(p.next) {
		return
	}
	fmt.Fprintf(p.to, "%s%s: %d%%", term.EraseLine, stage, 100*min(done, total)/total)
	p.next, p.shown = time.Now().Add(progressInterval), true
}

func (p *progressLine) clear() {
	if p.shown {
		fmt.Fprint(p.to, term.EraseLine)
	}
	p.shown = false
}

// watchedReader reports how much has been read, and fails once its context has ended.
type watchedReader struct {
	ctx      context.Context
	r        io.Reader
	read     int64
	progress func(read int64)
}

func (w *watchedReader) Read(b []byte) (int, error) {
	if err := context.Cause(w.ctx); err != nil {
		return 0, err
	}
	n, err := w.r.Read(b)
	w.read += int64(n)
	w.progress(w.read)
	return n, err
}
