package health

import (
	"time"

	"github.com/spoolraft/spoolraft/cluster/member"
)

// stallGrace is how long a leader keeps leading after it has reported a stall. In that time, a follower whose
// disk is the cause reports that too.
const stallGrace = 2 * time.Second

// Stuck reports whether a leader has been stalled for long enough to give way.
func (r Report) Stuck() bool { return r.Stalled >= stallGrace }

// Unstuck returns the voters that can win an election and commit without a stuck leader.
func (vs Voters) Unstuck() []member.ID {
	leader := vs.leader()
	// A stall that has outlasted a rest is worse than leadership that circles.
	urgent := leader.Stalled >= firstRest
	return vs.candidates(urgent, func(candidate, v Voter) bool {
		if !v.Reachable {
			// The leader may be the only node that cannot reach it. The candidate would report a broken link.
			return candidate.Measured()
		}
		diskWorks := !beyond(maxFsync, v.FsyncHigh)
		// If all entries are committed, one is slow to apply, and may be just as slow on the others.
		sharesStall := leader.Committed >= leader.Last && v.Applied <= leader.Applied
		// A stuck leader cannot complete the candidate's log, and nobody votes for a shorter one.
		wouldVote := v.Last <= candidate.Last
		return v.able() && diskWorks && !sharesStall && wouldVote
	})
}

// Faster returns the voters that would write far faster than the leader, with a quorum that does not need it.
func (vs Voters) Faster(leader WriteTime) []member.ID {
	// A disk beyond the supported limit is worse than leadership that circles.
	urgent := vs.leader().exceedsLimit()
	return vs.candidates(urgent, func(candidate, v Voter) bool {
		offer := WriteTime{Local: max(v.FsyncHigh, v.Work), Network: candidate.RoundTrip}
		own := leader
		// An earlier release reports only its fsyncs, and the round trips that exceed the limit. In all else, it may be
		// as slow as the leader.
		if candidate.RoundTrip == 0 {
			offer.Network = leader.Network
			if excessive(leader.Network) {
				offer.Network = maxRoundTrip
			}
		}
		if v.Work == 0 {
			own.Local = vs.leader().slowFsync()
		}
		diskWorks := v.Measured() && !v.exceedsLimit()
		return v.able() && v.Well && diskWorks && own.farLongerThan(offer)
	})
}

// candidates returns the followers that have a quorum of supporters, of which they must be one themselves.
func (vs Voters) candidates(urgent bool, supports func(candidate, v Voter) bool) (ids []member.ID) {
	for _, c := range vs.where(Voter.able) {
		supporters := vs.where(func(v Voter) bool { return c.linked(v) && supports(c, v) })
		hasQuorum := supports(c, c) && len(supporters) >= vs.quorum()
		if hasQuorum && (urgent || !c.Resting) {
			ids = append(ids, c.ID)
		}
	}
	return ids
}

// able reports whether a voter is a follower that has no problem of its own.
func (v Voter) able() bool { return !v.Leads && v.Reachable && !v.Unfit && v.Obstacle == "" }
