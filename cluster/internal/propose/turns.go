package propose

import (
	"slices"
	"time"
)

// If the round-trip time is at least distantRoundTrip, a send would lose too much by waiting for the next commit.
const distantRoundTrip = 4 * time.Millisecond

// turns says which lane gets the next entry. While the ordinary lane is backed up, the two lanes alternate.
type turns struct {
	overtook       bool // whether the express lane had the newest entry
	expedited      bool // whether [Batcher.Expedite] has requested an entry since the newest one
	receiveFollows bool // whether [Batcher.ExpectReceive] was called since an entry last ended
}

// isExpress reports whether it is the turn of the express lane.
func (t turns) isExpress(backedUp bool) bool { return t.expedited || backedUp && !t.overtook }

// awaitsReceive reports whether the express lane puts off its turn until the next commit. An awaited send would
// otherwise take the turn alone, and its receive would need a second entry.
func (t turns) awaitsReceive(roundTrip time.Duration) bool {
	return t.receiveFollows && !t.overtook && roundTrip < distantRoundTrip
}

// ExpectReceive announces a send whose receive will follow after the next commit, so that they can share an entry.
// It returns the commit index, for [Batcher.AfterCommit].
func (b *Batcher) ExpectReceive() (commitIndex uint64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.turns.receiveFollows = len(b.inFlight) > 0
	return b.cfg.CommitIndex()
}

// Expedite gives the queued express commands an entry of their own, if an import has an entry in flight.
// Call it only after a recent commit: if no quorum can store them, their outcome becomes unknown.
func (b *Batcher) Expedite() {
	b.mu.Lock()
	b.turns.expedited = b.queue.express > 0 && slices.ContainsFunc(b.inFlight, (*proposal).storesBulk)
	b.mu.Unlock()
	b.step()
}
