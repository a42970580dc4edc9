package mesh

import (
	"time"

	"github.com/spoolraft/spoolraft/cluster/internal/health"
	"github.com/spoolraft/spoolraft/cluster/member"
)

// MayVote reports whether a candidate with the given health should wait for a member's vote.
func (m *Mesh) MayVote(id member.ID, own health.Report) bool {
	return m.canVote(id) && !m.electsSoonerWithout(id, own)
}

// canVote looks at more than pings, because a member responds to those even while its Raft is blocked.
func (m *Mesh) canVote(id member.ID) bool {
	v, _ := m.View(id)
	blockedByDisk := v.Obstacle.Reason == ReasonInstalling || v.Obstacle.Reason == ReasonDiskStalled
	blockedByApplying := v.Lags() && v.Applied < v.Commit
	return m.Responds(id) && !blockedByDisk && !blockedByApplying
}

// electsSoonerWithout reports whether this node is in a quorum whose disks are far faster than a member's. That
// quorum repeats a failed election before the member has stored its vote, so the member counts as absent.
func (m *Mesh) electsSoonerWithout(id member.ID, own health.Report) bool {
	slow, _ := m.View(id)
	r := m.cfg.Raft.Instance()
	if r == nil {
		return false
	}
	// If the fast voters have elected nobody for so long, something that pings do not show is in their way.
	hadTheirChance := time.Since(r.LastContact()) > 2*health.Patience
	if hadTheirChance || !slow.Health.OftenFarSlowerThan(own) {
		return false
	}
	peers, fast := m.cfg.Raft.PeerVoters(), 1
	for _, other := range peers {
		v, _ := m.View(other)
		// A voter that cannot write or has just given way must not win the repeated election.
		mayLead := v.canWrite() && !v.Health.Resting
		if mayLead && m.canVote(other) && !m.Unreached(other) && slow.Health.OftenFarSlowerThan(v.Health) {
			fast++
		}
	}
	return fast > (len(peers)+1)/2
}
