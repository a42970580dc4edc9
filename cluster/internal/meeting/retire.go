package meeting

import (
	"slices"
	"strings"

	"github.com/spoolraft/spoolraft/cluster/discovery"
	"github.com/spoolraft/spoolraft/cluster/member"
)

// IsLeftOver reports whether this node's cluster has been replaced, and so many voters have moved to the successor
// or are empty that the rest cannot form a quorum. The node then waits, so that it keeps no empty node from joining.
func (v View) IsLeftOver() bool { return v.leftOverBy(anyNode).ClusterID != "" }

// Successor returns the peer for whose cluster this node must retire, or "". The node is left over, and will stay so.
// A voter that started without its volume looks like one with a new disk, so a node that has served beside its
// successor counts only the voters whose data an operator's command has replaced.
func (v View) Successor() member.ID {
	isContested := slices.ContainsFunc(v.Peers, func(p discovery.Peer) bool {
		return slices.Contains(strings.Fields(v.ServedBeside), p.ClusterID)
	})
	counts := anyNode
	if isContested {
		counts = wasReset
	}
	if by := v.leftOverBy(counts); by.ClusterID != "" {
		return by.ID()
	}
	return ""
}

func anyNode(discovery.Peer) bool    { return true }
func wasReset(p discovery.Peer) bool { return p.Reset }

// leftOverBy returns a voter's namesake in a successor if the remaining voters are no quorum, and otherwise the
// zero value. A voter is gone if a namesake that counts is empty or in a successor.
func (v View) leftOverBy(counts func(discovery.Peer) bool) (successor discovery.Peer) {
	if v.HasLeader {
		return discovery.Peer{}
	}
	hasLeft := func(p discovery.Peer) bool { return counts(p) && (isEmpty(p) || v.isSuccessor(p)) }
	remaining := 0
	for _, voter := range v.Voters {
		namesakes := where(v.Peers, func(p discovery.Peer) bool { return p.NodeID == voter.Node() })
		isStillHere := voter.Node() == v.Self.NodeID || slices.ContainsFunc(namesakes, v.isOurs)
		if isStillHere || !slices.ContainsFunc(namesakes, hasLeft) {
			remaining++
		} else if moved := where(namesakes, v.isSuccessor); len(moved) > 0 {
			successor = moved[0]
		}
	}
	if mayFormAQuorum := remaining > len(v.Voters)/2; mayFormAQuorum {
		return discovery.Peer{}
	}
	return successor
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
