package cluster

import (
	"errors"
	"maps"
	"time"

	"github.com/hashicorp/raft"

	"github.com/spoolraft/spoolraft/cluster/internal/mesh"
	"github.com/spoolraft/spoolraft/cluster/internal/replica"
	"github.com/spoolraft/spoolraft/cluster/member"
	"github.com/spoolraft/spoolraft/cluster/storage"
	"github.com/spoolraft/spoolraft/fsm"
)

// This file holds the callbacks through which the storage, the transport and the replica call the node's
// higher-level components.

// storageHooks returns the callbacks that the data directory uses. The directory is opened before the rest
// of the node is built, so some callbacks must check for a nil component.
func (n *Node) storageHooks() storage.Hooks {
	return storage.Hooks{
		Fsync: n.onLogWritten, Fatal: n.onStorageError, Stop: n.life.Tasks().Stopping(),
		Leads:        func() bool { return n.raft != nil && n.raft.IsLeader() },
		NeedsEntries: func(first, last uint64) bool { return n.repair != nil && n.repair.NeedsEntries(first, last) },
		Applied:      func() uint64 { return n.checker.EverApplied() },
		InMemory:     func() uint64 { return n.replica.AppliedIndex() },
		Silence:      func(stalled bool) { n.leader.SetDiskStalled(stalled) },
		Room:         func() error { return n.headroom.Check() },
	}
}

func (n *Node) suspendRaft() {
	if n.transport != nil {
		n.transport.Suspend(true)
	}
}

// onStorageError stops the node after a fatal storage error.
func (n *Node) onStorageError(err error) {
	if err == storage.RetiredAhead {
		n.identity.Retire(storage.RetiredAhead, n.raft.LeaderID())
		return
	}
	n.life.Fail(err)
}

func (n *Node) onLogWritten(took time.Duration) {
	n.metrics.fsynced(took)
	n.meter.Record(time.Now(), took, 0)
	if n.batcher != nil {
		n.batcher.OnStored()
	}
}

// onResults passes the results of an applied entry to the callers on this node that wait for them.
func (n *Node) onResults(l *raft.Log, a *replica.Applied) {
	n.batcher.OnApplied(l.Data, a)
	n.forwarder.OnApplied(l.Extensions, a.Results)
	n.noticed.OnEnded(l.Index)
}

// onApplied updates the memory budget, the long polls and the metrics after a batch has been applied. It
// does not count deduplication hits or expiries in entries that were already in the log at startup, because
// the previous process counted them.
func (n *Node) onApplied(b *fsm.Batch, a *replica.Applied) {
	n.capacity.OnApplied(b, a.Results)
	n.waits.Applied(b, a.Results)
	if a.Index <= n.store.Held {
		return
	}
	n.expiries.add(a.Expired)
	if a.EndsWaits {
		n.transport.AnnounceCommit() // A waiter may be at a follower.
	}
	for i := range a.Results {
		c := &b.Commands[i]
		if hits := dedupHits(c, &a.Results[i]); hits > 0 {
			n.metrics.dedupHits.WithLabelValues(c.Spool).Add(float64(hits))
		}
	}
}

// dedupHits returns how many of a command's messages were duplicates.
func dedupHits(c *fsm.Command, r *fsm.Result) uint32 {
	mayRepeat := c.Keyed || c.Call != nil
	wasKnown := r.Code == fsm.CodeDuplicate || r.Code == fsm.CodeDedupClaimed
	switch {
	case c.Op == fsm.OpSendMany:
		return r.Retries
	case mayRepeat && wasKnown:
		return 1
	}
	return 0
}

// lastNoticed returns the index of the last entry that a follower may have applied before this leader did,
// or 0 if this node is not the leader. A follower can get ahead of the leader in two ways:
//
//   - The follower receives a commit notice: an AppendEntries request whose commit index is ahead of the
//     leader's own. The leader sends a notice if that follower's copy of an entry will complete the
//     entry's quorum.
//   - The follower receives the ordinary commit index. The leader sends that index as soon as it has
//     fsynced a committed entry, possibly before it has applied the entry.
func (n *Node) lastNoticed() uint64 {
	if l := n.raft.Leadership(); l != nil {
		return max(n.transport.Noticed(l.Term), n.store.Log.Late.Limit(n.raft.CommitIndex()))
	}
	return 0
}

// needsSnapshot reports whether a member should get this node's snapshot because the member's disk is too
// full to store the log entries that the snapshot covers. Those entries may delete the messages that fill
// the disk. A snapshot lets the member free that space without first writing the entries to its log.
func (n *Node) needsSnapshot(id member.ID) bool {
	v, _ := n.mesh.View(id)
	if v.Behind.Reason != mesh.ReasonLogWriteFailed || v.Last >= n.store.Log.Snapshot().Index {
		return false
	}
	first, err := n.store.Log.FirstIndex()
	return err == nil && first != 1
}

// raftAddress returns the address for a Raft connection to a member, if this node may open one.
func (n *Node) raftAddress(id member.ID) (string, error) {
	if n.versions.BelowFloor() {
		return "", errBelowFloor
	}
	return n.checker.RaftAddress(id)
}

var errBelowFloor = errors.New("this node has not upgraded its data yet")

// acceptsPipeline reports whether to open an append stream to a member, which is a connection that
// carries only pipelined AppendEntries requests in package peer's own encoding. It is false while
// new connections to the member fail, because Raft would wait for another attempt before each entry.
func (n *Node) acceptsPipeline(id member.ID) bool {
	return n.mesh.Link(id) != nil && !n.mesh.Unreached(id)
}

// appliedSnapshot returns the index and term of the last entry in the newest snapshot. It returns zeros
// until Raft has applied that snapshot.
func (n *Node) appliedSnapshot() (index, term uint64) {
	if r, s := n.raft.Instance(), n.store.Log.Snapshot(); r != nil && s.Index <= r.AppliedIndex() {
		return s.Index, s.Term
	}
	return 0, 0
}

// acceptedCluster returns the id of the cluster whose nodes may connect, or "" until Raft runs.
func (n *Node) acceptedCluster() string {
	if n.raft.Instance() == nil {
		return ""
	}
	return n.identity.ClusterID()
}

// accounts returns the node's counts of the work that is under way, for the simulator. All are 0 while it has none.
func (n *Node) accounts() map[string]int {
	all := n.batcher.Accounts()
	maps.Copy(all, n.forwarder.Accounts())
	maps.Copy(all, n.admission.Accounts())
	return all
}
