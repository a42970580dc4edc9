package capacity

import (
	"fmt"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/spoolraft/spoolraft/cluster/internal/mesh"
	"github.com/spoolraft/spoolraft/cluster/internal/raftview"
	"github.com/spoolraft/spoolraft/cluster/member"
	"github.com/spoolraft/spoolraft/fsm"
)

// neededAfterStall is how long a follower assumes that the quorum needs it, after the leader has failed to
// commit entries in time. During that period, the follower accepts entries even if its disk is nearly
// full.
const neededAfterStall = time.Minute

// ErrHeadroom is the error with which a follower rejects entries to keep space for a snapshot.
var ErrHeadroom = fmt.Errorf("the rest of the disk is kept for a snapshot: %w", syscall.ENOSPC)

// Headroom makes a follower reject log entries before they use up the disk space that its next snapshot
// needs. The log can be truncated only after a snapshot. If the log filled the disk, no snapshot could be
// written, so the disk would stay full even after the state had shrunk. As an exception, a follower that
// the cluster needs for its quorum keeps accepting entries.
type Headroom struct {
	disk *Disk
	raft *raftview.View
	mesh *mesh.Mesh

	spare       atomic.Bool   // whether the other voters can commit without this node
	proposed    mesh.Progress // recent samples of the leader's last index
	neededUntil time.Time
}

// NewHeadroom returns a [Headroom] that rejects no log entries until its first update.
func NewHeadroom(disk *Disk, raft *raftview.View, mesh *mesh.Mesh) *Headroom {
	return &Headroom{disk: disk, raft: raft, mesh: mesh}
}

// Check returns an error if this follower should reject the leader's log entries, to keep disk space for
// its next snapshot. It does so only if the other voters can commit without this node.
func (h *Headroom) Check() error {
	if !h.spare.Load() || !h.disk.Tight() {
		return nil
	}
	// Measure again, because the last measurement can be a second old and a small disk can fill up in
	// that time.
	if free, err := h.disk.MeasureFree(); err != nil || int64(free) >= h.disk.NextSnapshotBytes() {
		return nil
	}
	return ErrHeadroom
}

// Update decides whether the cluster can commit without this node. It is not enough that the other
// voters are healthy, because the leader may be unable to reach them. Update therefore also checks
// that the leader's commit index keeps up with its log.
func (h *Headroom) Update(now time.Time) {
	leader, up := h.mesh.View(h.raft.RemoteLeader())
	if h.proposed.Record(now, leader.Last); up && leader.Commit < h.proposed.Due(now) {
		h.neededUntil = now.Add(neededAfterStall)
	}
	voters, able := h.raft.PeerVoters(), 0
	for _, id := range voters {
		if h.canStore(id) {
			able++
		}
	}
	h.spare.Store(up && able > (len(voters)+1)/2 && now.After(h.neededUntil))
}

func (h *Headroom) canStore(id member.ID) bool {
	v, up := h.mesh.View(id)
	return up && v.Lacks != fsm.OnDisk && !v.Lags()
}
