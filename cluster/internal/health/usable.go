package health

import (
	"slices"
	"time"

	"github.com/spoolraft/spoolraft/cluster/member"
)

// This file judges a leader by whether a quorum can use it. DESIGN.md gives the reasons, under "Resigning".

const (
	// ReportDelay is the time in which the reports of the other voters catch up, such as that of a follower whose disk causes a stall.
	ReportDelay = 2 * time.Second
	// TrialInterval is the time between a voter's tests of a link that works.
	TrialInterval = 5 * time.Second
)

// ResignAfter returns how long a leader must be in the way before it resigns. Unless its writes are stalled, it may
// still serve small sends. It then waits until the others have tested their own links, which may have failed alike.
func (r Report) ResignAfter() time.Duration {
	if r.Stalled > 0 {
		return ReportDelay
	}
	return TrialInterval + ReportDelay
}

// InTheWay reports whether a quorum cannot use a voter as its leader, while the others may have a quorum
// without it. Such a voter resigns if it leads, and otherwise gets no leadership from another.
func (vs Voters) InTheWay(id member.ID) bool {
	i := slices.IndexFunc(vs, func(v Voter) bool { return v.ID == id })
	if i < 0 {
		return false
	}
	leader := vs[i]
	others := vs.where(func(v Voter) bool { return v.ID != id })
	follows := func(v Voter) bool { return leader.canServe(v) && v.keepsUpWith(leader) }
	// A voter that the leader does not reach may be running, and the lack of a leader may be its only problem.
	mayFollowAnother := func(v Voter) bool { return follows(v) || !v.Reachable || leader.link(v) < distant }

	stalled := leader.Stalled > 0 && !leader.inheritedStall(others)
	usable := 1+len(others.where(follows)) >= vs.quorum() && !stalled
	return !usable && others.where(mayFollowAnother).fullyLinked() >= vs.quorum()
}

// SitsOut reports whether a voter lets the others stand for election first. One that reaches no quorum cannot win
// anyway, and its request should be waiting when a quorum returns.
func (vs Voters) SitsOut(id member.ID) bool {
	reachable := vs.where(func(v Voter) bool { return v.Reachable })
	return len(reachable) >= vs.quorum() && vs.InTheWay(id)
}

// canServe reports whether a voter, as the leader, has a working connection with a follower in each direction.
// The current leader can keep its old ones. Any other voter would have to open new ones.
func (v Voter) canServe(follower Voter) bool {
	if v.Leads {
		return v.link(follower) >= lingering
	}
	return v.link(follower) >= distant
}

// keepsUpWith reports whether a follower could store and apply entries, if a leader sent them.
func (v Voter) keepsUpWith(leader Voter) bool {
	diskWorks := !beyond(maxFsync, v.FsyncHigh)
	// If all entries of a stalled leader are committed, one is slow to apply, and may be just as slow here.
	sharesStall := leader.Stalled > 0 && leader.Committed >= leader.Last && v.Applied <= leader.Applied
	return v.able() && diskWorks && !sharesStall
}

// inheritedStall reports whether a leader's stall seems to follow leadership, as it does if all links are too slow:
// both this voter and another have recently given way. A stall that outlasts a rest is worse than one more election.
func (v Voter) inheritedStall(others Voters) bool {
	return v.Resting && v.Stalled < firstRest && slices.ContainsFunc(others, func(other Voter) bool { return other.Resting })
}

// LosesSends reports whether the loss of large packets leaves the leader without a quorum for an ordinary send.
func (vs Voters) LosesSends() bool {
	leader := vs.leader()
	carrying := vs.withLinkAtLeast(leader, down)
	running := carrying.where(func(v Voter) bool { return v.Reachable })
	return len(carrying) < len(vs) && len(running) < vs.quorum()
}

// SitOutTime returns how long a voter that is in the way waits for the others to elect a leader. The argument
// is the [StepTime] of the slowest.
func SitOutTime(step time.Duration) time.Duration {
	const electionSteps = 12 // The candidate and then a voter store a vote, with six fsyncs each.
	return 3*Patience + electionSteps*step
}
