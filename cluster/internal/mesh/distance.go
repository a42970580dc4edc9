package mesh

import (
	"slices"
	"time"

	"github.com/spoolraft/spoolraft/cluster/internal/health"
	"github.com/spoolraft/spoolraft/cluster/member"
)

const (
	// nearRoundTrip is the longest round trip that the usual timeouts allow for.
	nearRoundTrip = 50 * time.Millisecond
	// graceRoundTrips covers a request on a new connection: one round trip each for TCP, TLS, the preamble
	// and the request, and one to spare.
	graceRoundTrips = 5
	maxGrace        = 2 * time.Second
	// keptPings covers six seconds. The latest third of them give the current round trip.
	keptPings = 12
)

// roundTrips holds the times of a member's latest pings, the oldest first.
type roundTrips []time.Duration

func (r roundTrips) with(latest time.Duration) roundTrips {
	return append(slices.Clone(r[max(len(r)+1-keptPings, 0):]), latest)
}

// shortest ignores the longer times, so that a brief pause of either node does not count as distance.
func (r roundTrips) shortest() time.Duration {
	if len(r) == 0 {
		return 0
	}
	return slices.Min(r[max(len(r)-keptPings/3, 0):])
}

func (r roundTrips) grace() time.Duration {
	return min(graceRoundTrips*max(r.shortest()-nearRoundTrip, 0), maxGrace)
}

// RoundTrip returns the round trip to a member, or 0 if it is unknown.
func (m *Mesh) RoundTrip(id member.ID) time.Duration { return m.Contact(id).roundTrips.shortest() }

// LastingRoundTrip is like [Mesh.RoundTrip], but rises some seconds later. If all links slow down together, the
// other nodes have reported theirs by then.
func (m *Mesh) LastingRoundTrip(id member.ID) time.Duration {
	r := m.Contact(id).roundTrips
	if len(r) < keptPings {
		return 0
	}
	return slices.Min(r)
}

// StepTime returns how long the slowest of the other voters needs for a request with one fsync, up to the
// supported limits. A timeout for several such steps grows by that many times the result.
func (m *Mesh) StepTime() (longest time.Duration) {
	for _, id := range m.cfg.Raft.PeerVoters() {
		if v, ok := m.View(id); ok {
			longest = max(longest, health.StepTime(v.Health.FsyncHigh, m.RoundTrip(id)))
		}
	}
	return longest
}

// Grace returns how much longer than usual to wait for a member because of its distance. It is zero for a
// nearby member.
func (m *Mesh) Grace(id member.ID) time.Duration { return m.Contact(id).roundTrips.grace() }
