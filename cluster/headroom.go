package cluster

import (
	"fmt"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/spoolraft/spoolraft/cluster/member"
	"github.com/spoolraft/spoolraft/fsm"
)

// neededAfterStall is how long a follower keeps appending after the leader could not commit.
const neededAfterStall = time.Minute

var errHeadroom = fmt.Errorf("the rest of the disk is kept for a snapshot: %w", syscall.ENOSPC)

// headroom stops a follower's log before it takes the space for the next snapshot. Only a snapshot
// frees the log, so a disk that the log has filled would stay full however small the state became.
// A follower that the cluster needs for its quorum uses that space too.
type headroom struct {
	disk *diskGuard
	raft *raftView
	mesh *mesh

	spare       atomic.Bool // the other voters commit without this node
	proposed    progress    // recent samples of the leader's last index
	neededUntil time.Time
}

// check returns an error if this node should reject the leader's entries.
func (h *headroom) check() error {
	if !h.spare.Load() || !h.disk.tight() {
		return nil
	}
	// The last measurement can be a second old, in which a small disk fills up.
	if free, _, err := h.disk.space(h.disk.dir); err != nil || int64(free) >= h.disk.snapshot.Load() {
		return nil
	}
	return errHeadroom
}

// update decides whether the cluster can do without this node. Healthy voters do not prove that,
// because the leader may be unable to reach them.
func (h *headroom) update(now time.Time) {
	leader, up := h.mesh.view(h.raft.remoteLeader())
	if h.proposed.record(now, leader.Last); up && leader.Commit < h.proposed.due(now) {
		h.neededUntil = now.Add(neededAfterStall)
	}
	voters, able := h.raft.peerVoters(), 0
	for _, id := range voters {
		if h.canStore(id) {
			able++
		}
	}
	h.spare.Store(up && able > (len(voters)+1)/2 && now.After(h.neededUntil))
}

func (h *headroom) canStore(id member.ID) bool {
	v, up := h.mesh.view(id)
	return up && v.Lacks != fsm.OnDisk && !v.lags()
}
