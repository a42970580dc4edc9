// Package diskspace measures free disk space, and frees it without stalling other writes.
//
// Invariants:
//
//   - Pauses delay a deletion by about 30 seconds at most, and not at all while less than 4 GiB are free.
package diskspace

import (
	"sync"
	"sync/atomic"
	"time"
)

const (
	maxPause = 200 * time.Millisecond
	// maxDelay is how long a deletion may wait for the pauses of earlier ones.
	maxDelay = 30 * time.Second
	// ampleBytes is the free space below which there are no pauses. It is four times a node's usual reserve.
	ampleBytes = 4 << 30
)

// Pacer runs deletions one at a time, with pauses between them. A file system that discards freed blocks
// keeps the disk busy meanwhile, so many deletions in a row would stall the log's fsyncs.
type Pacer struct {
	turn    sync.Mutex
	hurried atomic.Bool
}

// Delete calls remove, which deletes a file in dir. It blocks until the next deletion may begin.
func (p *Pacer) Delete(dir string, remove func()) {
	asked := time.Now()
	p.turn.Lock()
	defer p.turn.Unlock()
	begun := time.Now()
	remove()
	if took := time.Since(begun); took >= time.Millisecond && !p.hurried.Load() {
		free, _, _ := Measure(dir) // After an error, nothing counts as free.
		time.Sleep(pause(took, time.Since(asked), free))
	}
}

// Hurry ends the pauses for good.
func (p *Pacer) Hurry() { p.hurried.Store(true) }

func pause(took, waited time.Duration, free uint64) time.Duration {
	if waited >= maxDelay || free < ampleBytes {
		return 0
	}
	return min(3*took, maxPause)
}
