package peer

import (
	"time"

	"github.com/hashicorp/raft"
)

// This file lets a leader leave office without the help of any other node. The Raft library has no call for that.

// Resign ends this node's leadership of a term. The transport sends no more requests of that term, so the lease
// expires, and the followers elect a leader as if this one had died. This node sits out that election.
//
// It keeps its idle connections. If the others elect nobody, those may be the only ones that it can still get.
func (t *Transport) Resign(term uint64) {
	t.resigned.Store(term)
	t.stream.closeWhere(func(c *raftConn) bool {
		isBusy := c.progress.Load() != 0
		return !c.incoming && isBusy
	})
}

// HasResigned reports whether this node has resigned in the given term or a later one.
func (t *Transport) HasResigned(term uint64) bool { return term <= t.resigned.Load() }

// sitsOut reports whether this node withholds its request for a pre-vote, and so leaves the election to the others.
// It still votes. If the others elect nobody in time, it stands again.
func (t *Transport) sitsOut(request *raft.RequestPreVoteRequest) bool {
	r := t.config.Raft.Load()
	if r == nil || time.Since(r.LastContact()) > t.config.SitOutTime() {
		return false
	}
	// A successor's first entry would have given the log a later term.
	awaitsSuccessor := t.HasResigned(request.LastLogTerm)
	return awaitsSuccessor || t.config.SitsOut()
}
