package cluster

import (
	"encoding/json"
	"time"

	"github.com/spoolraft/spoolraft/cluster/internal/peer"
	"github.com/spoolraft/spoolraft/cluster/internal/stalecopy"
	"github.com/spoolraft/spoolraft/cluster/member"
	"github.com/spoolraft/spoolraft/cluster/storage"
	"github.com/spoolraft/spoolraft/fsm"
)

// peerStatus is what nodes report to each other in pings and pongs, twice a second.
type peerStatus struct {
	Applied uint64 // index of the last entry applied
	Commit  uint64 // index of the last entry that it knows to be committed
	Last    uint64 // index of the last entry in the log
	ClockMs int64
	Full    bool         `json:",omitempty"` // its disk is too full for any write
	Saving  bool         `json:",omitempty"` // it is taking a snapshot
	Settled bool         `json:",omitempty"` // it has recorded its membership
	Removed bool         `json:",omitempty"` // from the leader: the receiver is no longer a member
	Hashes  []hashSample `json:",omitempty"`

	Obstacle obstacle `json:",omitzero"` // a known reason why it cannot keep up with the log

	resources
	copyStatus
	payloadStatus

	Knows     fsm.Version    `json:"LastOp,omitempty"` // the last version of the log that it knows
	Noted     fsm.Version    `json:",omitempty"`       // the log version that its data directory records
	Adopted   fsm.Version    `json:",omitempty"`       // the version that the cluster has adopted, as far as it has applied the log
	LastFrame peer.FrameType `json:",omitempty"`       // the last type of frame that it knows
	LogTimeMs int64          `json:",omitempty"`       // its log time, if it trusts it
	Version   string         `json:",omitempty"`
	API       string         `json:",omitempty"` // listen addresses; an empty host means the peer port's host
	Gossip    string         `json:",omitempty"`
	Note      string         `json:",omitempty"` // see [Config.Note]
}

func (v *peerStatus) process() peer.Process {
	return peer.Process{Started: v.start(), LastFrame: v.LastFrame, LogVersion: v.Knows}
}

const hashesPerPing = 8

func (n *Node) peerStatus() peerStatus {
	v := peerStatus{
		Applied: n.replica.index.Load(), ClockMs: n.cfg.Clock().UnixMilli(), Full: n.capacity.disk.full.Load(), Saving: n.snapshots.saving.Load(),
		resources: n.capacity.resources(),
		Settled:   !n.identity.joining(), copyStatus: n.checker.status(),
		Hashes: n.replica.hashes.latest(hashesPerPing),
		Knows:  n.cfg.tuning.version, Noted: n.versions.logVersion(), Adopted: n.Rules(), LastFrame: peer.LastFrameType,
		Version: n.cfg.Version, API: n.cfg.API, Gossip: n.cfg.Gossip.Listen,
		LogTimeMs: n.clock.steady.trustedMs(), Obstacle: n.ownObstacle(), Note: n.cfg.note(),
	}
	if r := n.raft.Load(); r != nil {
		v.Commit, v.Last = r.CommitIndex(), r.LastIndex()
	}
	v.payloadStatus = n.repair.status() // Read this after Applied, so that Applied never describes a newer state.
	index, hash := n.replica.hash()
	v.Hashes = append(v.Hashes, hashSample{index, hash})
	return v
}

func (s *server) ping(f peer.Frame) error {
	var v peerStatus
	if err := json.Unmarshal(f.Payload, &v); err != nil {
		return err
	}
	s.knows.Store(uint32(v.Knows))
	pong := func(verdict stalecopy.Verdict, removed bool) {
		mine := s.n.peerStatus()
		mine.Removed = removed
		mine.setVerdict(verdict)
		if answer, err := json.Marshal(mine); err == nil { // A struct of numbers and strings always encodes.
			s.Respond(f.ID, peer.FramePong, answer)
		}
	}
	check := func() {
		verdict := s.n.checker.checkCaller(s.Peer, &v)
		if verdict == stalecopy.Accept {
			s.n.compareHashes(s.Peer, v.Hashes)
			s.n.mesh.onPing(s.Peer, &v)
			s.n.capacity.update()
			s.n.versions.follow(&v)
		}
		pong(verdict, false)
	}
	switch isMember := s.n.raft.isPeer(s.Peer); {
	case v.Probe:
		pong(stalecopy.Wait, false)
	case isMember && s.n.checker.isAccepted(s.Peer, &v):
		check()
	case isMember:
		s.n.life.tasks.start(check) // The check may block, because it probes the previously accepted process.
	case !s.n.raft.serving():
		pong(stalecopy.Accept, false)
	default:
		s.n.confirmer.confirm(func(leads bool) { pong(stalecopy.Accept, leads && s.n.raft.hasLeft(s.Peer)) })
	}
	return nil
}

// payloadsOf returns which payloads this node or a reachable member lacks.
func (n *Node) payloadsOf(id member.ID) payloadStatus {
	if id == n.self {
		return n.repair.status()
	}
	v, _ := n.mesh.view(id)
	return v.payloadStatus
}

// peerView is a peer's last status, with what this node derives from it.
type peerView struct {
	peerStatus
	at      time.Time     // when it arrived
	rtt     time.Duration // the ping's round-trip time
	lag     uint64        // how many entries the peer is behind this node
	behind  obstacle      // why it does not keep up with the log
	offset  time.Duration // how far the peer's clock is ahead of this node's
	differs bool          // whether its state differs from this node's at the same index
}

// onPeerStatus passes the status of an accepted process to the parts that act on it.
func (n *Node) onPeerStatus(id member.ID, v peerView) {
	n.versions.follow(&v.peerStatus)
	v.differs = n.compareHashes(id, v.Hashes)
	v.behind = judgeProgress(&v.peerStatus, n.dueIndex(v.at))
	n.mesh.setView(id, v)
	n.capacity.update()
	n.checker.checkLeader(id, &v.peerStatus)
	n.retireIfDiverged()
	if v.Removed {
		n.identity.onRemoved(id)
	}
}

// retireIfDiverged retires this node if its state differs from that of a quorum.
func (n *Node) retireIfDiverged() {
	voters, differ := n.raft.peerVoters(), 0
	for _, id := range voters {
		if v, ok := n.mesh.view(id); ok && v.differs {
			differ++
		}
	}
	if differ > (len(voters)+1)/2 {
		n.identity.retire(storage.RetiredOdd, "")
	}
}

// compareHashes compares a peer's state digests with this node's. States that differ at the
// same index never converge, and any response may be wrong.
func (n *Node) compareHashes(peer member.ID, samples []hashSample) (differ bool) {
	index, hash := n.replica.hash()
	for _, s := range samples {
		mine, ok := n.replica.hashes.at(s.Index)
		if s.Index == index {
			mine, ok = hash, true
		}
		if !ok || mine == s.Hash || s.Index == 0 {
			continue
		}
		n.metrics.divergences.Inc()
		if n.diverged.allow() {
			n.log.Error("the states of two nodes differ at the same log index: stop both, keep their data directories and report this as a bug",
				"peer", peer, "index", s.Index)
		}
		return true
	}
	return false
}
