package health

import "github.com/spoolraft/spoolraft/cluster/member"

// Faster returns the voters that would write far faster than the leader, with a quorum that does not need it.
func (vs Voters) Faster(leader WriteTime) []member.ID {
	// A disk beyond the supported limit is worse than leadership that circles.
	urgent := vs.leader().exceedsLimit()
	return vs.candidates(urgent, func(candidate, v Voter) bool {
		offer := WriteTime{Local: max(v.FsyncHigh, v.Work), Network: candidate.RoundTrip}
		reachesQuorum := candidate.RoundTrip > 0
		diskWorks := v.measured() && !v.exceedsLimit()
		fit := !v.Leads && v.able() && v.Well && diskWorks
		return reachesQuorum && fit && leader.farLongerThan(offer)
	})
}

// candidates returns the followers that have a quorum of supporters, of which they must be one themselves.
func (vs Voters) candidates(urgent bool, supports func(candidate, v Voter) bool) (ids []member.ID) {
	for _, c := range vs.where(Voter.able) {
		supporters := vs.withLinkAtLeast(c, sound).where(func(v Voter) bool { return supports(c, v) })
		hasQuorum := supports(c, c) && len(supporters) >= vs.quorum()
		if hasQuorum && (urgent || !c.Resting) {
			ids = append(ids, c.ID)
		}
	}
	return ids
}

// able reports whether a voter is reachable and has no problem of its own.
func (v Voter) able() bool { return v.Reachable && !v.Unfit && v.Obstacle == "" }
