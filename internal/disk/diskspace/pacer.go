// Package diskspace measures free disk space, and paces the work that frees it, so that other writes do not stall.
//
// Invariants:
//
//   - Pauses delay a deletion by about 30 seconds at most, a read by a minute, and neither while less than 4 GiB are free.
package diskspace

import (
	"sync"
	"sync/atomic"
	"time"
)

const (
	maxPause = 200 * time.Millisecond
	// pauseFactor is how many times longer a pause is than the work before it.
	pauseFactor = 3
	// Pauses may hold up a deletion or a read for this long.
	maxDeleteDelay = 30 * time.Second
	maxReadDelay   = time.Minute
	// readSlice is how long a read runs between its pauses.
	readSlice = 10 * time.Millisecond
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
		time.Sleep(pause(took, maxDeleteDelay-time.Since(asked), free))
	}
}

// Hurry ends the pauses for good.
func (p *Pacer) Hurry() { p.hurried.Store(true) }

// PaceRead returns a function that a long read in dir calls after each small step. The function pauses now and
// then, until stop is closed.
func PaceRead(dir string, stop <-chan struct{}) func() {
	return paceRead(stop, func() uint64 {
		free, _, _ := Measure(dir) // After an error, nothing counts as free.
		return free
	})
}

func paceRead(stop <-chan struct{}, free func() uint64) func() {
	begun := time.Now()
	resumed := begun
	return func() {
		if took := time.Since(resumed); took >= readSlice {
			select {
			case <-time.After(pause(took, maxReadDelay-time.Since(begun), free())):
			case <-stop:
			}
			resumed = time.Now()
		}
	}
}

func pause(took, delayLeft time.Duration, free uint64) time.Duration {
	if delayLeft <= 0 || free < ampleBytes {
		return 0
	}
	return min(pauseFactor*took, maxPause)
}
