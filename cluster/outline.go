package cluster

import (
	"slices"

	"github.com/spoolraft/spoolraft/cluster/member"
	"github.com/spoolraft/spoolraft/fsm"
)

// This file decides whether the leader sends a member an outline or the whole state.

// quorumSurvey counts the voters other than one that needs a snapshot. It includes the leader.
type quorumSurvey struct {
	quorum        int
	working       int  // voters that are reachable and keep up with the log
	complete      int  // voters that have not reported an incomplete payload file
	allReachable  bool // if set, the leader can fetch its missing payloads from the others
	leaderPartial bool
}

func (r *repairer) surveyWithout(absent member.ID) quorumSurvey {
	voters := r.raft.peerVoters()
	s := quorumSurvey{quorum: (len(voters)+1)/2 + 1, working: 1, allReachable: true, leaderPartial: r.replica.backlog.Health().Partial}
	if !s.leaderPartial {
		s.complete++
	}
	for _, id := range voters {
		if id == absent {
			continue
		}
		c, alive := r.mesh.contact(id), r.mesh.alive(id)
		if alive && c.view != nil && !c.view.lags() {
			s.working++
		}
		if !c.partial {
			s.complete++
		}
		s.allReachable = s.allReachable && alive
	}
	return s
}

// outlinesOldVoter reports whether a voter from before [fsm.PayloadIdentity] gets an outline, which
// makes it discard the copies in its log. It does only if nothing can be committed without it, and
// if a leader of its own release would send one too.
func (s quorumSurvey) outlinesOldVoter() bool {
	return s.working < s.quorum && (s.complete >= s.quorum || s.leaderPartial && s.allReachable)
}

// isOldVoter reports whether a member is a voter that may be from before [fsm.PayloadIdentity].
// Once the cluster has adopted that version, no such release can take part, so a voter without a
// link is merely unreachable.
func (r *repairer) isOldVoter(id member.ID) bool {
	if fsm.Version(r.replica.rules.Load()) >= fsm.PayloadIdentity {
		return false
	}
	l := r.mesh.link(id)
	return (l == nil || l.Process().LogVersion < fsm.PayloadIdentity) && slices.Contains(r.raft.peerVoters(), id)
}

// mayOutline reports whether a member may be sent a snapshot without its payloads.
func (r *repairer) mayOutline(to member.ID) bool {
	return !r.isOldVoter(to) || r.surveyWithout(to).outlinesOldVoter()
}

// strandedVoter is an old voter that needs the whole state, while the leader lacks a payload of it.
type strandedVoter struct {
	Name        string
	StopsWrites bool `json:",omitempty"` // whether the other voters are too few for a quorum
}

func (v strandedVoter) String() string {
	return v.Name + " runs an earlier release and needs a snapshot, but the leader lacks a payload, and a snapshot without it could make " +
		v.Name + " discard the last good copy. Upgrade " + v.Name + ", or bring back a node that has the payload"
}

// findStranded returns a voter that this node cannot bring up to date as the leader, or nil.
func (r *repairer) findStranded() *strandedVoter {
	if h := r.replica.backlog.Health(); h.Unavailable.Count+h.Lost.Count == 0 || !r.raft.isLeader() {
		return nil
	}
	first, err := r.store.Log.FirstIndex()
	if err != nil {
		return nil
	}
	if first == 0 { // The log is empty.
		first = r.store.Log.Snapshot().Index + 1
	}
	for _, id := range r.raft.peerVoters() {
		// The voter's snapshot may be ahead of its log.
		if v, ok := r.mesh.view(id); ok && max(v.Last, v.Applied)+1 < first && !r.mayOutline(id) {
			s := r.surveyWithout(id)
			return &strandedVoter{id.Node(), s.working < s.quorum}
		}
	}
	return nil
}

// watchStranded finds out whether a voter is stranded, from the leader's status if this node follows.
func (r *repairer) watchStranded() {
	now := r.findStranded()
	if leader, ok := r.mesh.view(r.raft.remoteLeader()); ok {
		now = leader.Stranded
	}
	if was := r.stranded.Swap(now); now != nil && was == nil {
		r.log.Warn(now.String())
	}
}

// strandedError says why nothing can be committed, if a stranded voter is the reason.
func (r *repairer) strandedError() error {
	if v := r.stranded.Load(); v != nil && v.StopsWrites {
		return fsm.NotAppliedError(v.String())
	}
	return nil
}
