package cluster

import (
	"encoding/json"
	"errors"
	"strings"
	"syscall"
	"time"

	"github.com/spoolraft/spoolraft/cluster/internal/lifecycle"
	"github.com/spoolraft/spoolraft/cluster/internal/mesh"
	"github.com/spoolraft/spoolraft/cluster/internal/peer"
	"github.com/spoolraft/spoolraft/cluster/internal/replica"
	"github.com/spoolraft/spoolraft/cluster/internal/stalecopy"
	"github.com/spoolraft/spoolraft/cluster/member"
	"github.com/spoolraft/spoolraft/cluster/storage"
)

const hashesPerPing = 8

func (n *Node) peerStatus() mesh.Status {
	v := mesh.Status{
		Applied: n.replica.AppliedIndex(), ClockMs: n.cfg.Clock().UnixMilli(), Full: n.disk.Full(), Saving: n.snapshots.Saving(),
		Resources: n.capacity.Resources(),
		Settled:   !n.identity.Joining(), CopyStatus: n.checker.Status(), AddressStatus: n.mesh.AddressStatus(),
		Hashes: n.replica.RecentHashes(hashesPerPing),
		Knows:  n.cfg.tuning.version, Floor: n.cfg.tuning.minVersion, Noted: n.versions.LogVersion(), Adopted: n.Rules(), LastFrame: peer.LastFrameType,
		Version: n.cfg.Version, API: n.cfg.API, Gossip: n.cfg.Gossip.Listen,
		LogTimeMs: n.logTime.TrustedMs(), Obstacle: n.ownObstacle(), Note: n.cfg.note(), ManualUpgrade: n.cfg.ManualUpgrade,
	}
	if r := n.raft.Instance(); r != nil {
		v.Commit, v.Last = r.CommitIndex(), r.LastIndex()
		v.Health = n.healthReport()
	}
	if n.versions.BelowFloor() {
		v.Applied = 0 // The node gets no entries, so even the members of an idle cluster must count it as behind.
	}
	v.PayloadStatus = n.repair.Status() // Read this after v.Applied, so that the payload status is at least as new as that index.
	index, hash := n.replica.Hash()
	v.Hashes = append(v.Hashes, replica.HashSample{Index: index, Hash: hash})
	return v
}

func (s *server) ping(f peer.Frame) error {
	var v mesh.Status
	if err := json.Unmarshal(f.Payload, &v); err != nil {
		return err
	}
	if v.Knows < s.n.cfg.tuning.minVersion && !v.Probe {
		return mesh.ErrTooOld
	}
	pong := func(verdict stalecopy.Verdict, removed bool) {
		mine := s.n.peerStatus()
		mine.Removed = removed
		mine.SetVerdict(verdict)
		if response, err := json.Marshal(mine); err == nil { // A struct of numbers and strings always encodes.
			s.Respond(f.ID, peer.FramePong, response)
		}
	}
	check := func() {
		verdict := s.n.checker.CheckCaller(s.Peer, &v)
		if verdict == stalecopy.Accept {
			s.n.compareHashes(s.Peer, v.Hashes)
			s.n.mesh.OnPing(s.Peer, &v)
			s.n.mesh.CallBack(s.Peer)
			s.n.capacity.Update()
			s.n.versions.Follow(&v)
		}
		pong(verdict, false)
	}
	switch isMember := s.n.raft.IsPeer(s.Peer); {
	case v.Probe:
		pong(stalecopy.Wait, false)
	case isMember && s.n.checker.IsAccepted(s.Peer, &v):
		check()
	case isMember:
		// Run the check in the background, because it may block. To detect a copied data directory, it may contact
		// the process that this node last accepted as this member.
		s.n.life.Tasks().Go(check)
	case !s.n.raft.Serving():
		pong(stalecopy.Accept, false)
	default:
		s.n.confirmer.Confirm(func(leads bool) { pong(stalecopy.Accept, leads && s.n.raft.HasLeft(s.Peer)) })
	}
	return nil
}

// payloadsOf returns a member's report on the message payloads that it lacks. The member may be this node.
// The report is empty if the member is unreachable.
func (n *Node) payloadsOf(id member.ID) mesh.PayloadStatus {
	if id == n.self {
		return n.repair.Status()
	}
	v, _ := n.mesh.View(id)
	return v.PayloadStatus
}

// onPeerStatus passes a peer's status to the components that act on it. The [mesh.Checker], which rejects
// a process that runs on an outdated or cloned data directory, must have accepted the peer.
func (n *Node) onPeerStatus(id member.ID, v mesh.View) {
	n.versions.Follow(&v.Status)
	v.Differs = n.compareHashes(id, v.Hashes)
	v.Behind = mesh.JudgeProgress(&v.Status, n.dueIndex(v.At))
	n.mesh.SetView(id, v)
	if id == n.raft.RemoteLeader() {
		n.preparation.Observe(v.At, v.Serves())
	}
	n.capacity.Update()
	n.checker.CheckLeader(id, &v.Status)
	n.retireIfDiverged()
	if v.Removed {
		n.identity.OnRemoved(id)
	}
}

// retireIfDiverged stops this node if its state differs from that of a quorum. See [storage.Retirement].
func (n *Node) retireIfDiverged() {
	voters, differ := n.raft.PeerVoters(), 0
	for _, id := range voters {
		if v, ok := n.mesh.View(id); ok && v.Differs {
			differ++
		}
	}
	if differ > (len(voters)+1)/2 {
		n.identity.Retire(storage.RetiredOdd, "")
	}
}

// compareHashes compares a peer's state digests with this node's, and logs an error if they differ at the
// same index. Such states never converge again, so any response from the two nodes may be wrong.
func (n *Node) compareHashes(peer member.ID, samples []replica.HashSample) (differ bool) {
	index, hash := n.replica.Hash()
	for _, s := range samples {
		mine, ok := n.replica.HashAt(s.Index)
		if s.Index == index {
			mine, ok = hash, true
		}
		if !ok || mine == s.Hash || s.Index == 0 {
			continue
		}
		n.metrics.divergences.Inc()
		if n.diverged.Allow(time.Minute) {
			n.log.Error("the states of two nodes differ at the same log index: stop both, keep their data directories and report this as a bug",
				"peer", peer, "index", s.Index)
		}
		return true
	}
	return false
}

// dueIndex returns the index that a healthy member must have applied by now. It normally comes from a
// sample of the leader's progress that is several seconds old. A node that has just started has no such
// sample. It instead uses its own applied index, limited to the entries that were in its log at startup.
// Those entries predate the start, so a healthy member has had time to apply them.
func (n *Node) dueIndex(now time.Time) uint64 {
	return max(n.progress.Due(now), min(n.store.LastIndexAtOpen(), n.replica.AppliedIndex()))
}

// trackProgress periodically records the leader's applied index, or this node's if that is higher.
// [Node.dueIndex] uses these samples to decide how far a healthy member must have applied the log. Each
// round also updates whether the cluster can commit without this node.
func (n *Node) trackProgress(stop <-chan struct{}) {
	lifecycle.Every(n.cfg.tuning.pingInterval, stop, func() {
		leader, _ := n.mesh.View(n.raft.RemoteLeader())
		n.progress.Record(time.Now(), max(leader.Applied, n.replica.AppliedIndex()))
		n.headroom.Update(time.Now())
	})
}

// ownObstacle returns a known reason why this node cannot keep up with the log. The reason matters only if
// the node is actually behind.
func (n *Node) ownObstacle() mesh.Obstacle {
	if n.raft.Instance() == nil {
		return mesh.Obstacle{}
	}
	switch snapshot, write := n.transport.SnapshotState(), n.store.Log.WriteFailure(); {
	case n.versions.BelowFloor():
		return mesh.Obstacle{Reason: mesh.ReasonNotReceived, Detail: "its release takes no entries until you run spoolraft cluster finish-upgrade, or restart all nodes with that release"}
	case n.leader.DiskStalled():
		return mesh.Obstacle{Reason: mesh.ReasonDiskStalled, Detail: "its disk does not respond"}
	case snapshot.Err != nil:
		return mesh.Obstacle{Reason: mesh.ReasonSnapshotFailed, Detail: "it cannot install the leader's snapshot: " + briefly(snapshot.Err)}
	case snapshot.Installing:
		return mesh.Obstacle{Reason: mesh.ReasonInstalling, Detail: "it is installing the leader's snapshot"}
	case write != nil:
		return mesh.Obstacle{Reason: mesh.ReasonLogWriteFailed, Detail: "it cannot write to its log: " + briefly(write)}
	}
	return mesh.Obstacle{}
}

// briefly shortens an error to one line, and omits the file name of a system error. The node's
// log has the full text.
func briefly(err error) string {
	if errno, ok := errors.AsType[syscall.Errno](err); ok {
		return errno.Error()
	}
	line, _, _ := strings.Cut(err.Error(), "\n")
	return line
}
