package membership

import (
	"slices"
	"strings"

	"github.com/spoolraft/spoolraft/cluster/member"
)

// This file holds the rules for changing the membership. They are pure functions.

// memberView is the leader's information about a member, or about a node that has asked to join.
type memberView struct {
	id       member.ID
	voter    bool
	joining  bool // the node is not in the configuration yet
	alive    bool // the node responded recently
	behind   bool // the node has no known status, lags far behind the log, or is still fetching payloads
	gone     bool // the node has been unreachable for [Config.GoneAfter]
	caughtUp bool // the node has kept up with the log for [Config.PromoteAfter], and has recorded in its data directory that it is a member

	lacksPayloads bool // the node lacks payloads that only an unreachable member may have
	clockOff      bool // the node's clock is far from the cluster's time
	heir          bool // the voter with the same name has just been removed in favor of this node
}

// healthy reports whether a member can count toward a quorum.
func (m memberView) healthy() bool { return m.voter && m.alive && !m.behind }

// ChangeKind says what a [Change] does to a server.
type ChangeKind string

// These are the values of [ChangeKind].
const (
	ChangeNone    ChangeKind = ""
	ChangeAdd     ChangeKind = "add"
	ChangeRemove  ChangeKind = "remove"
	ChangePromote ChangeKind = "promote"
)

// Change is a single-server configuration change.
type Change struct {
	Kind ChangeKind
	ID   member.ID
}

// nextChange returns the next configuration change. It depends only on the configuration and on the
// current state of the members, so a new leader continues where the previous leader stopped.
//
// A new node is added as a non-voter, and is promoted once it has caught up. If an existing member has the
// same node name, the new node replaces it. The new node then waits until that member has been unreachable
// for [Config.GoneAfter], and that member is removed before the promotion. If the replaced member is a
// voter, it is removed only after the new node has caught up, and only if the remaining healthy voters
// form a quorum. A node whose clock is far off is promoted only as [clockPermits] says.
func nextChange(servers []memberView) Change {
	for _, s := range servers {
		if s.voter || !s.alive {
			continue
		}
		step := Change{ChangePromote, s.id}
		if s.joining {
			step.Kind = ChangeAdd
		}
		ready := s.joining || s.caughtUp && clockPermits(servers, s)
		for _, old := range servers {
			if old.id == s.id || old.id.Node() != s.id.Node() || old.joining {
				continue
			}
			switch {
			case !old.gone:
				ready = false // The old member with the same name may still be running.
			case !old.voter:
				return Change{ChangeRemove, old.id}
			case s.joining: // Add s first. The old voter with the same name stays until s has caught up.
			case !quorumWithout(servers, old.id):
				ready = false
			default:
				step = Change{ChangeRemove, old.id}
			}
		}
		if ready {
			return step
		}
	}
	return Change{}
}

// clockPermits reports whether a node's clock lets it become a voter. If a quorum of the clocks were far off, log time
// would jump to theirs and end deduplication windows early. So such a node never enlarges a cluster. It may replace a
// voter while the other clocks remain a quorum, because the cluster needs it, and its clock may be the only right one.
func clockPermits(servers []memberView, s memberView) bool {
	if !s.clockOff {
		return true
	}
	replaces, voters, agreeing := s.heir, 1, 0
	for _, other := range servers {
		switch {
		case !other.voter:
		case other.id.Node() == s.id.Node():
			replaces = true
		case other.alive && !other.clockOff:
			voters++
			agreeing++
		default:
			voters++
		}
	}
	return replaces && agreeing > voters/2
}

// quorumWithout reports whether the healthy voters would form a quorum after the given member has been
// removed.
func quorumWithout(servers []memberView, without member.ID) bool {
	voters, healthy := 0, 0
	for _, s := range servers {
		if !s.voter || s.id == without {
			continue
		}
		voters++
		if s.healthy() {
			healthy++
		}
	}
	return healthy > voters/2
}

// removalRefusal returns the reason why a member cannot be removed now, or nil. An operator cannot
// override the refusal, because the removal would stop the cluster or could lose the last copy of a
// payload.
func removalRefusal(servers []memberView, id member.ID) *Refusal {
	i := slices.IndexFunc(servers, func(s memberView) bool { return s.id == id })
	switch {
	case i < 0 || !servers[i].voter:
		return nil
	case !servers[i].alive && slices.ContainsFunc(servers, func(s memberView) bool { return s.lacksPayloads }):
		return refusal(RefusedUnreachable, id.Node(), "%s was not removed: it is unreachable, and may have the only good copy of some payloads. "+
			"Bring it back first. If its data is permanently lost, start a new node with its name, or discard the messages that cluster status names.", id.Node())
	case quorumWithout(servers, id):
		return nil
	}
	var healthy, unhealthy []string
	for _, s := range servers {
		switch {
		case !s.voter || s.id == id:
		case s.healthy():
			healthy = append(healthy, s.id.Node())
		default:
			unhealthy = append(unhealthy, s.id.Node())
		}
	}
	if len(healthy)+len(unhealthy) == 0 {
		return refusal(RefusedLastVoter, id.Node(), "%s was not removed: it is the only voter. To shut the cluster down, stop the node.", id.Node())
	}
	return refusal(RefusedNoMajority, id.Node(), "%s was not removed: only %d of the %d remaining voters would be reachable and up to date, "+
		"which is not a quorum. Bring %s back first, or remove that node instead if it is permanently lost.",
		id.Node(), len(healthy), len(healthy)+len(unhealthy), strings.Join(unhealthy, " and "))
}

// transferRefusal says why a member cannot become the leader, or returns nil.
func transferRefusal(servers []memberView, to member.ID) *Refusal {
	i := slices.IndexFunc(servers, func(s memberView) bool { return s.id == to })
	switch {
	case i < 0:
		return NotFound(to.Node())
	case !servers[i].voter:
		return refusal(RefusedNotAVoter, to.Node(), "%s is not a voter yet, so it cannot lead. Nothing was changed. "+
			"Wait until it has caught up, or name another node.", to.Node())
	case !servers[i].alive:
		return refusal(RefusedUnreachable, to.Node(), "%s is unreachable, so it cannot lead. Nothing was changed. "+
			"Bring it back first, or name another node.", to.Node())
	case servers[i].behind:
		return refusal(RefusedBehind, to.Node(), "%s is still catching up, so it cannot lead yet. Nothing was changed. "+
			"Wait, or name another node.", to.Node())
	}
	return nil
}
