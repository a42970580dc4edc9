package propose

import (
	"slices"
	"time"
)

// This file lets a command wait for a commit. A commit shows that a quorum can store entries, which the responses
// to a [Confirmer] do not.

// commitWait is a call of [Batcher.AfterCommit] that awaited a commit.
type commitWait struct {
	index   uint64
	timeout *time.Timer
	then    func(committed bool)
}

// AfterCommit calls then once: with true when the batcher sees that Raft has committed an entry beyond the index, or with false
// after the timeout or once the batcher is closed. It may do so before it returns. The callback must not block, because
// it can run while an entry is being applied.
func (b *Batcher) AfterCommit(index uint64, timeout time.Duration, then func(committed bool)) {
	b.mu.Lock()
	committed := b.open && b.cfg.CommitIndex() > index
	mustWait := b.open && !committed
	if mustWait {
		b.commitWaits = append(b.commitWaits, commitWait{index, time.AfterFunc(timeout, func() { then(false) }), then})
	}
	b.mu.Unlock()
	if !mustWait {
		then(committed)
	}
}

// endCommitWaits ends the waits whose commit has happened. Raft does not announce commits, so the batcher calls it
// whenever one of its entries has been applied.
func (b *Batcher) endCommitWaits() {
	var ended []commitWait
	b.mu.Lock()
	b.commitWaits = slices.DeleteFunc(b.commitWaits, func(w commitWait) bool {
		committed := b.cfg.CommitIndex() > w.index
		if committed {
			ended = append(ended, w)
		}
		return committed
	})
	b.mu.Unlock()
	for _, w := range ended {
		if inTime := w.timeout.Stop(); inTime {
			w.then(true)
		}
	}
}

// expireCommitWaits makes all waits for a commit time out now. The caller holds the lock.
func (b *Batcher) expireCommitWaits() {
	for _, w := range b.commitWaits {
		if pending := w.timeout.Stop(); pending {
			go w.then(false)
		}
	}
	b.commitWaits = nil
}
