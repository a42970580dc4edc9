package meeting

import (
	"slices"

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
		case !slices.ContainsFunc(namesakes, isEmpty): // The voter may return.
			remaining++
		}
	}
	if mayFormAQuorum := remaining > len(v.Voters)/2; mayFormAQuorum {
		return ""
	}
	return successor
}

func (v View) isOurs(p discovery.Peer) bool { return p.ClusterID == v.Self.ClusterID }

// isSuccessor is false for a node that waits, which announces no [discovery.Peer.Replaces].
func (v View) isSuccessor(p discovery.Peer) bool { return replaces(p, v.Self.ClusterID) }

func isEmpty(p discovery.Peer) bool { return p.ClusterID == "" }
