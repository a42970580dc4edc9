package cluster

import (
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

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
	NowMs              int64    // log time
	Voters             []string // the voters' node ids
	DiskFull           bool
}

// Status returns the node's view.
func (n *Node) Status() Status {
	s := Status{
		NodeID: n.store.ID.NodeID, InstanceID: n.store.ID.InstanceID, ClusterID: n.identity.clusterID(), State: "Founding",
		Serving: n.raft.serving(), LeaderID: n.raft.leaderID().Node(), DiskFull: n.capacity.disk.full.Load(),
	}
	n.replica.mu.RLock()
	s.AppliedIndex, s.Hash, s.NowMs = n.replica.m.AppliedIndex(), n.replica.m.Hash(), n.replica.m.NowMs()
	n.replica.mu.RUnlock()
	r := n.raft.Load()
	if r == nil {
		return s
	}
	s.State, s.Term, s.CommitIndex, s.LastIndex = r.State().String(), r.CurrentTerm(), r.CommitIndex(), r.LastIndex()
	for _, server := range n.raft.servers() {
		if server.Suffrage == raft.Voter {
			s.Voters = append(s.Voters, member.ID(server.ID).Node())
		}
	}
	return s
}

// Notes returns the latest [Config.Note] of this node and of each reachable member, by node id.
// It omits the nodes that have no note.
func (n *Node) Notes() map[string]string {
	notes := make(map[string]string)
	if n.raft.Load() != nil {
		for _, id := range n.raft.peers() {
			if v, ok := n.mesh.view(id); ok && v.Note != "" && n.mesh.alive(id) {
				notes[id.Node()] = v.Note
			}
		}
	}
	if note := n.cfg.note(); note != "" {
		notes[n.self.Node()] = note
	}
	return notes
}

// maxLag is how many entries a node that is ready may be behind the leader.
const maxLag = 4096

var (
	errNoLeader    = errors.New("no leader is known: the cluster has lost its quorum or is electing a leader")
	errRejected    = errors.New("another member rejects this process as a stale copy or a clone, and the cluster may be running without it: see this node's log")
	errNotReached  = errors.New("the leader cannot be reached from this node")
	errBehind      = errors.New("this node is still catching up with the leader")
	errNoVote      = errors.New("this node is not a voter yet: it is promoted once it has kept up with the leader for a moment")
	errNoSecret    = errors.New("this node has not received the cluster's state yet")
	errStarting    = errors.New("this node is starting")
	errNodeClosing = errors.New("this node is shutting down")
)

// Ready returns nil if this node can serve requests and is a voter, and a human-readable reason
// otherwise. An operator who replaces nodes one by one must wait for it, because the cluster
// cannot spare the next node until the new one votes.
func (n *Node) Ready() error {
	if why := n.identity.retired.Load(); why != nil {
		return *why
	}
	select {
	case <-n.life.requests.closing:
		return errNodeClosing
	default:
	}
	switch why := n.joiner.waiting.Load(); {
	case why != nil:
		return errors.New(*why)
	case n.raft.Load() == nil:
		return errStarting
	}
	if dispute, ok := errors.AsType[*clockDispute](n.clock.check()); ok {
		return dispute
	}
	if _, ok := n.Sealer(); !ok {
		return errNoSecret
	}
	if n.raft.serving() {
		return nil
	}
	leader := n.raft.leaderID()
	switch {
	case leader == "" && n.checker.copies.flagged(n.self):
		return errRejected
	case leader == "" || leader == n.self:
		return errNoLeader
	case n.mesh.link(leader) == nil:
		return errNotReached
	}
	v, ok := n.mesh.view(leader)
	if !ok {
		return errNotReached
	}
	own, due := peerStatus{Applied: n.replica.index.Load(), Commit: n.raft.commitIndex(), Obstacle: n.ownObstacle()}, n.dueIndex(time.Now())
	if own.Applied >= v.Applied {
		n.caughtUp.Store(true)
	} else if !n.caughtUp.Load() || v.Applied-own.Applied > maxLag {
		due = v.Applied
	}
	if o := judgeProgress(&own, due); o.Reason != "" {
		return fmt.Errorf("%w: %s", errBehind, o.Detail)
	}
	if missing := n.replica.backlog.Health().MissingBytes; missing > 0 {
		return fmt.Errorf("%w: it has %d bytes of payloads left to fetch", errBehind, missing)
	}
	if !n.raft.committed.Load().votes(n.self) {
		return errNoVote
	}
	return nil
}
