package propose

import "time"

// This file lets a command wait for a commit. A commit shows that a quorum can store entries, which the responses
// to a [Confirmer] do not.

// commitWait is a call of [Batcher.AfterCommit] that awaited a commit.
type commitWait struct {
	timeout *time.Timer
	then    func(committed bool)
}

// AfterCommit calls then once: with true as soon as the batcher has more than the given number of commits, or with false
// after the timeout or once the batcher is closed. It may do so before it returns. The callback must not block, because
// it can run while an entry is being applied.
func (b *Batcher) AfterCommit(commits uint64, timeout time.Duration, then func(committed bool)) {
	b.mu.Lock()
	committed := b.commits > commits
	mustWait := b.open && !committed
	if mustWait {
		b.commitWaits = append(b.commitWaits, commitWait{time.AfterFunc(timeout, func() { then(false) }), then})
	}
	b.mu.Unlock()
	if !mustWait {
		then(committed)
	}
}

// countCommit records that an entry has been committed and applied, and ends the waits for it.
func (b *Batcher) countCommit() {
	b.mu.Lock()
	b.commits++
	waits := b.commitWaits
	b.commitWaits = nil
	b.mu.Unlock()
	for _, w := range waits {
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
