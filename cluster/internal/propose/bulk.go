package propose

import (
	"slices"
	"sync/atomic"
	"time"
)

// bulkTime is how long after an entry of bulk work the batcher expects more.
const bulkTime = 100 * time.Millisecond

// storesBulk reports whether a batch has large commands, and more bytes than a small call may have.
func (b *batch) storesBulk() bool { return b.hasLarge() && b.bytes > smallCallBytes }

// bulkWork remembers when the last entry of an import or a drain was proposed.
type bulkWork struct{ last atomic.Pointer[time.Time] }

func (w *bulkWork) note(p *proposal) {
	if bundled := p.commands - len(p.items); p.storesBulk() || bundled >= bulkCommands {
		w.last.Store(new(p.begun))
	}
}

// CarriesBulk reports whether the log is busy with bulk work, which lengthens the time of every entry.
func (b *Batcher) CarriesBulk() bool {
	last := b.bulk.last.Load()
	return last != nil && time.Since(*last) < bulkTime
}

// ExpectJob announces a send whose receive will follow after the next commit, so that they can share an entry.
// It returns the commit index, for [Batcher.AfterCommit].
func (b *Batcher) ExpectJob() (commitIndex uint64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.jobWaits = len(b.inFlight) > 0
	return b.cfg.CommitIndex()
}

// Expedite gives the queued small commands an entry of their own, if an import has an entry in flight.
// Call it only after a recent commit: if no quorum can store them, their outcome becomes unknown.
func (b *Batcher) Expedite() {
	b.mu.Lock()
	b.expedited = b.queue.small > 0 && slices.ContainsFunc(b.inFlight, (*proposal).storesBulk)
	b.mu.Unlock()
	b.step()
}

// IsSmallAndAlone reports whether the item is small, and the only command of its call.
func (i *Item) IsSmallAndAlone() bool { return i.call == (callID{}) && i.small() }
