package raftview

import (
	"slices"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"github.com/spoolraft/spoolraft/cluster/internal/lifecycle"
	"github.com/spoolraft/spoolraft/cluster/member"
)

// View reports who the members are and who leads. Until Raft has started, there are no members
// and no leader.
type View struct {
	self     member.ID
	instance *atomic.Pointer[raft.Raft]

	committed  atomic.Pointer[Configuration]
	leadership atomic.Pointer[Leadership] // nil unless this node leads and is ready to serve requests
	changed    lifecycle.Broadcast
	reloading  sync.Mutex
}

// New returns the view of the member self. The caller must store the Raft object in instance once Raft has
// started.
func New(self member.ID, instance *atomic.Pointer[raft.Raft]) *View {
	v := &View{self: self, instance: instance}
	v.committed.Store(new(Configuration))
	return v
}

// Self returns this node's id.
func (v *View) Self() member.ID { return v.self }

// Instance returns Raft, or nil if it has not started yet.
func (v *View) Instance() *raft.Raft { return v.instance.Load() }

// Changed returns a channel that is closed when the leader next changes or a new link to a peer opens.
func (v *View) Changed() <-chan struct{} { return v.changed.Wait() }

// OnChange calls f once, at the next event that closes the channel of [View.Changed]. Calling drop before
// that event cancels the call. f must not block.
func (v *View) OnChange(f func()) (drop func()) { return v.changed.Call(f) }

// NotifyChange wakes the callers of [View.Changed] and [View.OnChange].
func (v *View) NotifyChange() { v.changed.Fire() }

// IsLeader reports whether Raft is in the leader state. Unless the caller runs on Raft's main goroutine,
// that state can change at any moment.
func (v *View) IsLeader() bool {
	r := v.Instance()
	return r != nil && r.State() == raft.Leader
}

// LeaderID returns the leader, or "" if none is known.
func (v *View) LeaderID() member.ID {
	r := v.Instance()
	if r == nil {
		return ""
	}
	_, id := r.LeaderWithID()
	return member.ID(id)
}

// RemoteLeader returns the leader if that is another node, and "" otherwise.
func (v *View) RemoteLeader() member.ID {
	if id := v.LeaderID(); id != v.self {
		return id
	}
	return ""
}

// Term returns Raft's current term.
func (v *View) Term() uint64 {
	if r := v.Instance(); r != nil {
		return r.CurrentTerm()
	}
	return 0
}

// CommitIndex returns the last index that this node knows to be committed.
func (v *View) CommitIndex() uint64 {
	if r := v.Instance(); r != nil {
		return r.CommitIndex()
	}
	return 0
}

// Servers returns Raft's latest configuration, which may not be committed yet.
func (v *View) Servers() []raft.Server {
	if r := v.Instance(); r != nil {
		return r.GetConfiguration().Configuration().Servers
	}
	return nil
}

// Members returns all members, including this node.
func (v *View) Members() []member.ID { return v.where(func(raft.Server) bool { return true }) }

// Peers returns the other members.
func (v *View) Peers() []member.ID {
	return v.where(func(s raft.Server) bool { return member.ID(s.ID) != v.self })
}

// PeerVoters returns the other voters.
func (v *View) PeerVoters() []member.ID {
	return v.where(func(s raft.Server) bool { return member.ID(s.ID) != v.self && s.Suffrage == raft.Voter })
}

// IsPeer reports whether id is one of the other members.
func (v *View) IsPeer(id member.ID) bool { return slices.Contains(v.Peers(), id) }

func (v *View) where(match func(raft.Server) bool) (ids []member.ID) {
	for _, s := range v.Servers() {
		if match(s) {
			ids = append(ids, member.ID(s.ID))
		}
	}
	return ids
}

// HasLeft reports whether the node id is in neither the committed nor the latest configuration. This
// node's configurations may be outdated. A true result therefore proves that a former member was removed
// only if this node has confirmed that it is the leader.
func (v *View) HasLeft(id member.ID) bool {
	committed := v.committed.Load()
	return committed.Index > 0 && !committed.Contains(id) && !slices.Contains(v.Members(), id)
}
