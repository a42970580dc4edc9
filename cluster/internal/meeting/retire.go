package meeting

import (
	"slices"
	"strings"

	"github.com/spoolraft/spoolraft/cluster/discovery"
	"github.com/spoolraft/spoolraft/cluster/member"
)

// Successor returns the peer for whose cluster this node must retire, or "". That cluster has replaced this
// node's, and so many voters have left that the rest cannot form a quorum.
func (v View) Successor() member.ID {
	if v.HasLeader {
		return ""
	}
	var successor member.ID
	remaining := 0
	for _, voter := range v.Voters {
		namesakes := where(v.Peers, func(p discovery.Peer) bool { return p.NodeID == voter.Node() })
		isStillHere := voter.Node() == v.Self.NodeID || slices.ContainsFunc(namesakes, v.isOurs)
		moved := slices.IndexFunc(namesakes, v.isSuccessor)
		switch {
		case isStillHere:
			remaining++
		case moved >= 0:
			successor = namesakes[moved].ID()
		case !slices.ContainsFunc(namesakes, v.hasLostItsData): // The voter may return.
			remaining++
		}
	}
	if mayFormAQuorum := remaining > len(v.Voters)/2; mayFormAQuorum {
		return ""
	}
	return successor
}

// hasLostItsData reports whether p is an empty node whose data counts as gone. A node that started without its
// volume is empty too, so a cluster that has served beside its successor takes only an operator's word for it.
func (v View) hasLostItsData(p discovery.Peer) bool {
	isContested := slices.ContainsFunc(v.Peers, func(other discovery.Peer) bool {
		return slices.Contains(strings.Fields(v.ServedBeside), other.ClusterID)
	})
	return isEmpty(p) && (p.Reset || !isContested)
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
