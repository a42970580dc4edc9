package repair

import (
	"slices"

	"github.com/spoolraft/spoolraft/cluster/internal/mesh"
	"github.com/spoolraft/spoolraft/cluster/member"
	"github.com/spoolraft/spoolraft/fsm"
)

// This file decides whether the leader sends a member the whole state or an outline, which is a
// snapshot without the payloads that are in files.

// quorumSurvey describes the voters, including the leader but excluding the voter that needs a snapshot.
type quorumSurvey struct {
	quorum        int
	working       int  // the number of voters that are reachable and keep up with the log
	complete      int  // the number of voters that have not reported that they still lack payloads
	allReachable  bool // whether the leader can reach all surveyed voters, and can thus ask each for the payloads that the leader lacks
	leaderPartial bool
}

func (r *Repairer) surveyWithout(absent member.ID) quorumSurvey {
	voters := r.cfg.Raft.PeerVoters()
	s := quorumSurvey{quorum: (len(voters)+1)/2 + 1, working: 1, allReachable: true, leaderPartial: r.cfg.Replica.Payloads().Health().Partial}
	if !s.leaderPartial {
		s.complete++
	}
	for _, id := range voters {
		if id == absent {
			continue
		}
		c, alive := r.cfg.Mesh.Contact(id), r.cfg.Mesh.Alive(id)
		if alive && c.View != nil && !c.View.Lags() {
			s.working++
		}
		if !c.Partial {
			s.complete++
		}
		s.allReachable = s.allReachable && alive
	}
	return s
}

// outlinesOldVoter reports whether the leader may send an outline to a voter whose release predates log
// version [fsm.PayloadIdentity]. An outline is a snapshot that omits the payloads stored in files. Sending
// one is risky, because such a voter then discards the copies of payloads in its log, and the outline does
// not replace them.
//
// The leader takes that risk only if nothing can be committed without that voter. In addition, one of the
// two conditions under which the voter's own release sends an outline must hold:
//   - Even without that voter, a quorum has all payloads.
//   - The leader lacks some payloads, so it cannot send a complete snapshot, and it can reach all other
//     voters to ask for them.
func (s quorumSurvey) outlinesOldVoter() bool {
	return s.working < s.quorum && (s.complete >= s.quorum || s.leaderPartial && s.allReachable)
}

// isOldVoter reports whether a member is a voter that may run a release too old to support log version
// [fsm.PayloadIdentity]. The cluster upgrades to a version only if every member supports it, so no voter
// is old after that upgrade. Before the upgrade, a voter to which this node has no link counts as old,
// because its release is unknown.
func (r *Repairer) isOldVoter(id member.ID) bool {
	if r.cfg.Replica.Rules() >= fsm.PayloadIdentity {
		return false
	}
	l := r.cfg.Mesh.Link(id)
	return (l == nil || l.Process().LogVersion < fsm.PayloadIdentity) && slices.Contains(r.cfg.Raft.PeerVoters(), id)
}

// MayOutline reports whether the leader may send a member an outline, which is a snapshot without the
// payloads that are in files. The answer can be false only for a voter whose release may predate log
// version [fsm.PayloadIdentity]; see [quorumSurvey.outlinesOldVoter].
func (r *Repairer) MayOutline(to member.ID) bool {
	return !r.isOldVoter(to) || r.surveyWithout(to).outlinesOldVoter()
}

// findStranded returns a voter that needs a snapshot which this leader cannot send. That happens if the
// leader lacks some payloads, so that it cannot send a complete snapshot, and [Repairer.MayOutline]
// forbids sending a snapshot without the payloads. findStranded returns nil if there is no such voter, or
// if this node is not the leader.
func (r *Repairer) findStranded() *mesh.StrandedVoter {
	if h := r.cfg.Replica.Payloads().Health(); h.Unavailable.Count+h.Lost.Count == 0 || !r.cfg.Raft.IsLeader() {
		return nil
	}
	first, err := r.cfg.Store.Log.FirstIndex()
	if err != nil {
		return nil
	}
	if first == 0 { // The log is empty.
		first = r.cfg.Store.Log.Snapshot().Index + 1
	}
	for _, id := range r.cfg.Raft.PeerVoters() {
		// Consider the voter's applied index too, because its snapshot may be ahead of its log.
		if v, ok := r.cfg.Mesh.View(id); ok && max(v.Last, v.Applied)+1 < first && !r.MayOutline(id) {
			s := r.surveyWithout(id)
			return &mesh.StrandedVoter{Name: id.Node(), StopsWrites: s.working < s.quorum}
		}
	}
	return nil
}

// watchStranded records whether there is a voter that needs a snapshot which the leader cannot send,
// because the leader lacks some payloads. It logs a warning when such a voter appears. A follower learns
// of the voter from the status that the leader reports.
func (r *Repairer) watchStranded() {
	now := r.findStranded()
	if leader, ok := r.cfg.Mesh.View(r.cfg.Raft.RemoteLeader()); ok {
		now = leader.Stranded
	}
	if was := r.stranded.Swap(now); now != nil && was == nil {
		r.cfg.Log.Warn(now.String())
	}
}

// StrandedError returns an error if nothing can be committed because the quorum needs a voter that the
// leader cannot bring up to date.
func (r *Repairer) StrandedError() error {
	if v := r.stranded.Load(); v != nil && v.StopsWrites {
		return fsm.NotAppliedError(v.String())
	}
	return nil
}
