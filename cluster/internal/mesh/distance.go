package mesh

import (
	"slices"
	"time"

	"github.com/spoolraft/spoolraft/cluster/member"
)

const (
	// nearRoundTrip is the longest round trip that the usual timeouts allow for.
	nearRoundTrip = 50 * time.Millisecond
	// graceRoundTrips covers a request on a new connection: one round trip each for TCP, TLS, the preamble
	// and the request, and one to spare.
	graceRoundTrips = 5
	maxGrace        = 2 * time.Second
)

// roundTrips holds the times of a member's latest pings, the oldest first.
type roundTrips []time.Duration

func (r roundTrips) with(latest time.Duration) roundTrips {
	return append(slices.Clone(r[max(len(r)-3, 0):]), latest)
}

// grace uses the shortest time, so that a brief pause of either node does not count as distance.
func (r roundTrips) grace() time.Duration {
	if len(r) == 0 {
		return 0
	}
	return min(graceRoundTrips*max(slices.Min(r)-nearRoundTrip, 0), maxGrace)
}

// Grace returns how much longer than usual to wait for a member because of its distance. It is zero for a
// nearby member.
func (m *Mesh) Grace(id member.ID) time.Duration { return m.Contact(id).roundTrips.grace() }
