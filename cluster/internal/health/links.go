package health

import (
	"fmt"
	"slices"
	"time"

	"github.com/spoolraft/spoolraft/cluster/member"
)

// Link has those measurements of the link to a peer that exceed a supported limit. The others are zero.
type Link struct {
	Peer           member.ID
	RoundTrip      time.Duration `json:",omitempty"`
	BytesPerSecond int           `json:",omitempty"`
}

// AddLink adds a link to the report if it exceeds a supported limit. A rate of 0 is unknown. The node's peers
// may share its bandwidth.
func (r *Report) AddLink(l Link, peers int) {
	if !excessive(l.RoundTrip) {
		l.RoundTrip = 0
	}
	if l.BytesPerSecond*peers >= minBytesPerSecond {
		l.BytesPerSecond = 0
	}
	if l != (Link{Peer: l.Peer}) {
		r.SlowLinks = append(r.SlowLinks, l)
	}
}

func (v Voter) slowLink(to Voter) Link {
	if i := slices.IndexFunc(v.SlowLinks, func(l Link) bool { return l.Peer == to.ID }); i >= 0 {
		return v.SlowLinks[i]
	}
	return Link{}
}

// rejection returns the certificate problem that v has met when it called another voter, or "".
func (v Voter) rejection(to Voter) string {
	if i := slices.IndexFunc(v.Rejections, func(r Rejection) bool { return r.Peer == to.ID }); i >= 0 {
		return v.Rejections[i].Text
	}
	return ""
}

// excessiveRoundTrip returns the round trip between two voters, or 0 if it is supported. Both must report it,
// because a follower's pings also wait behind the requests that it forwards.
func (v Voter) excessiveRoundTrip(other Voter) time.Duration {
	return min(v.slowLink(other).RoundTrip, other.slowLink(v).RoundTrip)
}

// linkFaults omits the links to an unreachable voter, because that voter is probably down. One that takes
// part in a handshake is not. A certificate problem breaks both directions, so it explains both.
func (vs Voters) linkFaults() (faults []Fault) {
	for _, from := range vs {
		for _, to := range vs {
			add := func(kind, format string, args ...any) {
				faults = append(faults, Fault{Kind: kind, Member: from.ID, Peer: to.ID, Text: fmt.Sprintf(format, args...)})
			}
			a, b := from.ID.Node(), to.ID.Node()
			switch roundTrip, rate := from.excessiveRoundTrip(to), from.slowLink(to).BytesPerSecond; {
			case from.rejection(to) != "":
				faults = append(faults, Fault{Kind: linkDown, Member: from.ID, Peer: to.ID, Text: from.rejection(to), Rejected: true})
			case !to.Reachable, to.rejection(from) != "":
			case roundTrip == 0 && from.linkTo(to) != sound:
				add(linkDown, "%s cannot connect to %s, or its large packets are lost: check the network between them before you stop any node", a, b)
			case roundTrip > 0 && from.ID < to.ID:
				add(linkSlow, "a round trip between %s and %s takes %v, which is more than the supported %v: check the network, or move the nodes closer together",
					a, b, roundTrip.Round(10*time.Millisecond), maxRoundTrip)
			case rate > 0:
				add(linkSlow, "the link from %s to %s carries %.1f Mbit/s, which is less than the supported 10 Mbit/s: check the network, or send less", a, b, float64(rate)*8/1e6)
			}
		}
	}
	return faults
}

// fullyLinked returns the size of the largest group in which all voters reach each other.
func (vs Voters) fullyLinked() int {
	if len(vs) == 0 {
		return 0
	}
	first, rest := vs[0], vs[1:]
	neighbors := rest.withLinkAtLeast(first, sound)
	if len(neighbors) == len(rest) {
		return 1 + rest.fullyLinked()
	}
	return max(1+neighbors.fullyLinked(), rest.fullyLinked())
}

// linkState is the condition of the link between two voters. Each state allows all that the earlier ones do.
type linkState int

const (
	lossy     linkState = iota // A connection opens, but large requests get lost on it.
	down                       // No new connection opens, and no old one is known to work.
	lingering                  // No new connection opens, but an old one still works.
	distant                    // Connections open, but a round trip takes longer than is supported.
	sound
)

// link returns the state of the worse direction between two voters.
func (v Voter) link(other Voter) linkState {
	state := min(v.linkTo(other), other.linkTo(v))
	if state == sound && v.excessiveRoundTrip(other) > 0 {
		return distant
	}
	return state
}

// linkTo returns the state of one direction, from the lists in which a [Report] carries it.
func (v Voter) linkTo(other Voter) linkState {
	switch {
	case !slices.Contains(v.Unreached, other.ID):
		return sound
	case slices.Contains(v.Lossy, other.ID):
		return lossy
	case slices.Contains(v.StillLinked, other.ID):
		return lingering
	}
	return down
}

// withLinkAtLeast returns the voters whose link to one voter is at least in the given state.
func (vs Voters) withLinkAtLeast(to Voter, least linkState) Voters {
	return vs.where(func(v Voter) bool { return v.link(to) >= least })
}

// excessive reports whether a round trip is clearly beyond the supported limit.
func excessive(roundTrip time.Duration) bool { return beyond(maxRoundTrip, roundTrip) }
