package propose

import (
	"sync/atomic"
	"time"

	"github.com/spoolraft/spoolraft/cluster/internal/lifecycle"
)

// Noticed lets the leader wait until it has caught up with its followers. A follower can apply an entry,
// and respond to the client, before the leader has applied that entry. This happens after a commit notice,
// a request with which the leader lets a follower commit an entry one round trip early (see package peer).
// Until the leader applies the entry, its state may lack a change that a client already knows of.
type Noticed struct {
	last    func() uint64
	timeout time.Duration

	ended atomic.Uint64 // the index of the last log entry that the leader has applied; set by [Noticed.OnEnded]
	moved lifecycle.Broadcast
}

// NewNoticed returns a [Noticed] whose waits last at most for the timeout. The function last returns the
// index of the last entry that a follower may have applied before the leader, or 0.
func NewNoticed(last func() uint64, timeout time.Duration) *Noticed {
	return &Noticed{last: last, timeout: timeout}
}

// OnEnded records that the leader has applied the entry at index. Call it after [Batcher.OnApplied], so
// that the batcher no longer treats the entry's deduplication keys as belonging to sends in progress.
func (e *Noticed) OnEnded(index uint64) {
	e.ended.Store(index)
	e.moved.Fire()
}

// Pending returns the index of the last entry that a follower may have applied before the leader. That can
// happen because the leader lets a follower commit an entry one round trip early (see [Noticed]). Pending
// returns 0 if there is no such entry, or if the leader has since applied it too.
func (e *Noticed) Pending() uint64 {
	if index := e.last(); index > e.ended.Load() {
		return index
	}
	return 0
}

// after calls the given function once the leader has applied the entry at index, as reported by
// [Noticed.OnEnded], or once the timeout has passed. The function's argument is false after a timeout. The
// after method itself never blocks.
func (e *Noticed) after(index uint64, then func(ended bool)) {
	if e.ended.Load() >= index {
		then(true)
		return
	}
	go func() { then(e.await(index)) }()
}

func (e *Noticed) await(index uint64) bool {
	timeout := time.NewTimer(e.timeout)
	defer timeout.Stop()
	for {
		moved := e.moved.Wait()
		if e.ended.Load() >= index {
			return true
		}
		select {
		case <-moved:
		case <-timeout.C:
			return false
		}
	}
}
