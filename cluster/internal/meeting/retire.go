package meeting

import (
	"slices"
	"strings"

	"github.com/spoolraft/spoolraft/cluster/discovery"
	"github.com/spoolraft/spoolraft/cluster/member"
)

// IsLeftOver reports whether this node has met a successor of its cluster, and cannot serve with the voters that
// answer. The node then waits, so that it keeps no empty node from joining.
func (v View) IsLeftOver() bool {
	mayServe := v.HasLeader || v.keepsAQuorumWithout(len(v.absentVoters()))
	return !mayServe && slices.ContainsFunc(v.Peers, v.isSuccessor)
}

// Successor returns the peer for whose cluster this node must retire, or "". The node is left over, and the rebuild
// has replaced so many voters that the rest are no quorum.
func (v View) Successor() member.ID {
	knowsItsVoters := len(v.Voters) > 0
	if !v.IsLeftOver() || !knowsItsVoters {
		return ""
	}
	successors := where(v.Peers, v.isSuccessor)
	replacements := v.namesakesOfAbsentVoters(successors)
	if v.hasServedBesideAPeer() {
		// A voter that started without its volume, or whose place a newcomer took, may still return with writes that only this cluster has.
		replacements = where(replacements, func(p discovery.Peer) bool { return p.Reset })
	} else {
		replacements = append(replacements, v.newcomers(successors)...)
	}
	if v.keepsAQuorumWithout(countNames(replacements)) {
		return ""
	}
	return replacements[0].ID()
}

func (v View) keepsAQuorumWithout(voters int) bool { return len(v.Voters)-voters > len(v.Voters)/2 }

// absentVoters returns the other voters whose names do not answer from this cluster.
func (v View) absentVoters() []member.ID {
	return slices.DeleteFunc(slices.Clone(v.Voters), func(voter member.ID) bool {
		answers := func(p discovery.Peer) bool { return p.NodeID == voter.Node() && v.isOurs(p) }
		return answers(v.Self) || slices.ContainsFunc(v.Peers, answers)
	})
}

func (v View) namesakesOfAbsentVoters(peers []discovery.Peer) []discovery.Peer {
	absent := v.absentVoters()
	return where(peers, func(p discovery.Peer) bool { return includesName(absent, p.NodeID) })
}

// newcomers returns the successors' nodes whose names no member has. Each takes the place of a silent voter.
// A restored node that is still alone takes none, because its restore may be a mistake. Nor does a copy that was
// built elsewhere.
func (v View) newcomers(successors []discovery.Peer) (found []discovery.Peer) {
	for _, nodes := range byCluster(successors) {
		if countNames(nodes) > 1 && slices.ContainsFunc(nodes, v.isInOurPlace) {
			found = append(found, where(nodes, func(p discovery.Peer) bool { return !includesName(v.Members, p.NodeID) })...)
		}
	}
	return found
}

func (v View) hasServedBesideAPeer() bool {
	return slices.ContainsFunc(v.Peers, func(p discovery.Peer) bool {
		return slices.Contains(strings.Fields(v.ServedBeside), p.ClusterID)
	})
}

// NextServedBeside returns the value that the node must save as [View.ServedBeside].
func (v View) NextServedBeside() string {
	if !v.HasLeader {
		return v.ServedBeside
	}
	clusters := strings.Fields(v.ServedBeside)
	for _, p := range where(v.Peers, v.isSuccessor) {
		clusters = append(clusters, p.ClusterID)
	}
	slices.Sort(clusters)
	return strings.Join(slices.Compact(clusters), " ")
}

func (v View) isOurs(p discovery.Peer) bool { return p.ClusterID == v.Self.ClusterID }

// isSuccessor is false for a node that waits, which announces no [discovery.Peer.Replaces].
func (v View) isSuccessor(p discovery.Peer) bool { return replaces(p, v.Self.ClusterID) }

func isEmpty(p discovery.Peer) bool { return p.ClusterID == "" }
