package cluster

import (
	"slices"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"github.com/spoolraft/spoolraft/cluster/member"
)

// raftView tells the other parts who the members are and who leads. Until Raft has started,
// there are no members and no leader.
type raftView struct {
	atomic.Pointer[raft.Raft]
	self member.ID

	committed     atomic.Pointer[configuration] // see [raftFSM]
	leadership    atomic.Pointer[leadership]    // nil unless this node is the serving leader
	leaderChanged broadcast                     // also fires for each new link to a peer
}

func newRaftView() *raftView {
	v := new(raftView)
	v.committed.Store(new(configuration))
	return v
}

// serving reports whether this node is the leader and has applied an entry of its own term.
func (v *raftView) serving() bool { return v.leadership.Load() != nil }

// currentLeadership returns the leadership, or nil if this node is not serving. It also returns
// nil if Raft has seen a later term and the leadership is about to end.
func (v *raftView) currentLeadership() *leadership {
	if l := v.leadership.Load(); l != nil && l.term == v.term() {
		return l
	}
	return nil
}

// Leads reports whether this node is the serving leader, which forwards no requests.
func (n *Node) Leads() bool { return n.raft.serving() }

// isLeader reports Raft's state, which can change at any moment outside Raft's own goroutine.
func (v *raftView) isLeader() bool {
	r := v.Load()
	return r != nil && r.State() == raft.Leader
}

// leaderID is "" if no leader is known.
func (v *raftView) leaderID() member.ID {
	r := v.Load()
	if r == nil {
		return ""
	}
	_, id := r.LeaderWithID()
	return member.ID(id)
}

// remoteLeader is the leader if that is another node, and "" otherwise.
func (v *raftView) remoteLeader() member.ID {
	if id := v.leaderID(); id != v.self {
		return id
	}
	return ""
}

func (v *raftView) term() uint64 {
	if r := v.Load(); r != nil {
		return r.CurrentTerm()
	}
	return 0
}

func (v *raftView) commitIndex() uint64 {
	if r := v.Load(); r != nil {
		return r.CommitIndex()
	}
	return 0
}

// servers returns Raft's latest configuration, which may not be committed yet.
func (v *raftView) servers() []raft.Server {
	if r := v.Load(); r != nil {
		return r.GetConfiguration().Configuration().Servers
	}
	return nil
}

// members returns all members, including this node.
func (v *raftView) members() []member.ID { return v.where(func(raft.Server) bool { return true }) }

// peers returns the other members.
func (v *raftView) peers() []member.ID {
	return v.where(func(s raft.Server) bool { return member.ID(s.ID) != v.self })
}

// peerVoters returns the other voters.
func (v *raftView) peerVoters() []member.ID {
	return v.where(func(s raft.Server) bool { return member.ID(s.ID) != v.self && s.Suffrage == raft.Voter })
}

func (v *raftView) isPeer(id member.ID) bool { return slices.Contains(v.peers(), id) }

func (v *raftView) where(match func(raft.Server) bool) (ids []member.ID) {
	for _, s := range v.servers() {
		if match(s) {
			ids = append(ids, member.ID(s.ID))
		}
	}
	return ids
}

// hasLeft reports whether a node is in neither the committed nor the latest configuration.
// On a confirmed leader, that is final for a node that was a member.
func (v *raftView) hasLeft(id member.ID) bool {
	committed := v.committed.Load()
	return committed.index > 0 && !committed.contains(id) && !slices.Contains(v.members(), id)
}
