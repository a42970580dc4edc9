package cluster

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/spoolraft/spoolraft/cluster/internal/lifecycle"
	"github.com/spoolraft/spoolraft/cluster/internal/logtime"
	"github.com/spoolraft/spoolraft/cluster/internal/mesh"
	"github.com/spoolraft/spoolraft/cluster/member"
)

// Status is a node's view of itself and of its cluster.
type Status struct {
	NodeID, InstanceID string
	ClusterID          string // "" until the node has bootstrapped or joined a cluster
	State              string // Raft's state (Follower, Candidate, Leader or Shutdown), or Founding before Raft starts
	Serving            bool   // whether the node leads and has applied all earlier entries
	LeaderID           string // the leader's node id, or "" if none is known
	Term               uint64
	AppliedIndex       uint64 // the index of the last applied entry with commands
	CommitIndex        uint64
	LastIndex          uint64
	Hash               uint64   // the state's digest at AppliedIndex
	NowMs              int64    // the state machine's clock, which log entries advance
	Voters             []string // the voters' node ids
	DiskFull           bool
}

// Status returns this node's identity and its own view of the cluster.
func (n *Node) Status() Status {
	s := Status{
		NodeID: n.store.ID.NodeID, InstanceID: n.store.ID.InstanceID, ClusterID: n.identity.ClusterID(), State: "Founding",
		Serving: n.raft.Serving(), LeaderID: n.raft.LeaderID().Node(), DiskFull: n.disk.Full(),
	}
	s.AppliedIndex, s.Hash, s.NowMs = n.replica.Position()
	r := n.raft.Instance()
	if r == nil {
		return s
	}
	s.State, s.Term, s.CommitIndex, s.LastIndex = r.State().String(), r.CurrentTerm(), r.CommitIndex(), r.LastIndex()
	for _, server := range n.raft.Servers() {
		if server.Suffrage == raft.Voter {
			s.Voters = append(s.Voters, member.ID(server.ID).Node())
		}
	}
	return s
}

// Notes returns, by node id, the latest short text that this node and each reachable member have shared
// through [Config.Note]. It omits the nodes that share no text.
func (n *Node) Notes() map[string]string {
	notes := make(map[string]string)
	if n.raft.Instance() != nil {
		for _, id := range n.raft.Peers() {
			if v, ok := n.mesh.View(id); ok && v.Note != "" && n.mesh.Alive(id) {
				notes[id.Node()] = v.Note
			}
		}
	}
	if note := n.cfg.note(); note != "" {
		notes[n.self.Node()] = note
	}
	return notes
}

// PeerNames returns the names of the other members, according to this node's own state.
func (n *Node) PeerNames() (names []string) {
	if n.raft.Instance() == nil {
		return nil
	}
	for _, id := range n.raft.Peers() {
		names = append(names, id.Node())
	}
	return names
}

// DiskReserve returns the disk space that must stay free for this node to accept sends.
func (n *Node) DiskReserve() uint64 { return n.disk.ReservedBytes() }

var (
	errNoLeader   = errors.New("no leader is known: the cluster has lost its quorum or is electing a leader")
	errRejected   = errors.New("another member rejects this process as a stale copy or a clone, and the cluster may be running without it: see this node's log")
	errNotReached = errors.New("the leader cannot be reached from this node")
	errUnusable   = errors.New("this node leads, but no quorum can use it: run spoolraft cluster status for the cause")
	errBehind     = errors.New("this node is still catching up with the leader")
	errPreparing  = errors.New("the leader does not serve yet, usually because it is still applying its log after a restart: see its /readyz and its log")
	errNotAdopted = errors.New("the leader has not finished the previous upgrade: start every member, or restart the leader with this node's release")
	errNoVote     = errors.New("this node is not a voter yet: it is promoted once it has kept up with the leader for a moment")
	errNoSecret   = errors.New("this node has not received the cluster's state yet")
	errStarting   = errors.New("this node is starting")
)

// Ready returns nil if this node can serve requests and is a voter, and a human-readable reason otherwise.
// A non-voter is not ready, because an operator who replaces nodes one by one stops the next node as soon
// as the new node is ready. If the new node could not vote yet, that could cost the cluster its quorum.
func (n *Node) Ready() error {
	if why := n.identity.Retired(); why != nil {
		return why
	}
	select {
	case <-n.life.Requests().Closing():
		return lifecycle.ErrClosing
	default:
	}
	switch why := n.joiner.Waiting(); {
	case why != nil:
		return why
	case n.raft.Instance() == nil:
		return errStarting
	}
	if why := n.versions.Waiting(); why != nil {
		return why
	}
	if dispute, ok := errors.AsType[*logtime.Dispute](n.clock.Check()); ok {
		return dispute
	}
	if _, ok := n.Sealer(); !ok {
		return errNoSecret
	}
	if n.raft.Serving() {
		if n.unusable.Load() {
			return errUnusable
		}
		return checkStall(time.Duration(n.stalled.Load()))
	}
	leader := n.raft.LeaderID()
	cutOff := n.mesh.Unreached(leader) && !n.mesh.StillLinked(leader)
	switch {
	case leader == "" && n.checker.Flagged(n.self):
		return errRejected
	case leader == "" || leader == n.self:
		return errNoLeader
	case n.mesh.Link(leader) == nil || cutOff:
		return errNotReached
	}
	v, ok := n.mesh.View(leader)
	if !ok || slices.Contains(v.Health.Lossy, n.self) {
		return errNotReached
	}
	if v.Obstacle.Reason == mesh.ReasonLogWriteFailed { // That leader has stepped down.
		return errNoLeader
	}
	if n.awaitsLeader() {
		return errPreparing
	}
	if n.versions.Adopted() < n.versions.Floor() {
		return errNotAdopted
	}
	n.catchUpTo.CompareAndSwap(nil, new(v.Applied))
	due := max(n.dueIndex(time.Now()), *n.catchUpTo.Load())
	own := mesh.Status{Applied: n.replica.AppliedIndex(), Commit: n.raft.CommitIndex(), Obstacle: n.ownObstacle()}
	if o := mesh.JudgeProgress(&own, due); o.Reason != "" {
		return fmt.Errorf("%w: %s", errBehind, o.Detail)
	}
	if missing := n.replica.Payloads().Health().MissingBytes; missing > 0 {
		return fmt.Errorf("%w: it has %d bytes of payloads left to fetch", errBehind, missing)
	}
	if !n.raft.Committed().Votes(n.self) {
		if ahead := n.clock.FarOff(n.self); ahead != 0 && n.logTime.Trusted() {
			return errors.New(clockWarning(n.self.Node(), ahead, false))
		}
		return errNoVote
	}
	return checkStall(v.Health.Stalled)
}

// awaitsLeader reports whether a follower is not ready because its leader does not serve. A follower stays ready
// through an ordinary change of leader. But after a restart, only a leader that serves can say how far to catch up.
func (n *Node) awaitsLeader() bool {
	if restarted := n.store.LastIndexAtOpen() > 0; restarted && !n.preparation.EverEnded() {
		return true
	}
	return n.preparation.Overdue(time.Now(), n.mesh.StepTime())
}

// Leads reports whether this node is the leader and is ready to serve requests itself.
func (n *Node) Leads() bool { return n.raft.Serving() }
