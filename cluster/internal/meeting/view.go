package meeting

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spoolraft/spoolraft/cluster/discovery"
	"github.com/spoolraft/spoolraft/cluster/member"
)

// View is what one node knows at one moment.
type View struct {
	Self  discovery.Peer   // Its Replaces is set even while the node waits. Its Phase ignores [View.IsLeftOver].
	Peers []discovery.Peer // the other nodes that gossip finds alive

	ServedBeside string // the successors that the node has met while it had a leader, separated by spaces

	// These describe the node's Raft, and are empty until that runs.
	Members, Voters []member.ID
	HasLeader       bool
}

func isWaiting(p discovery.Peer) bool { return p.Phase == discovery.Waiting }

func replaces(successor discovery.Peer, cluster string) bool {
	return slices.Contains(strings.Fields(successor.Replaces), cluster)
}

// isRival reports whether p belongs to another cluster, although something ties it to this one.
func (v View) isRival(p discovery.Peer) bool {
	if !p.Foreign(v.Self.ClusterID) {
		return false
	}
	oneReplacedTheOther := replaces(p, v.Self.ClusterID) || replaces(v.Self, p.ClusterID)
	return v.isInOurPlace(p) || oneReplacedTheOther
}

// isInOurPlace reports whether p is at a join address of this node, or has the name of a member.
func (v View) isInOurPlace(p discovery.Peer) bool {
	return p.Seed || p.NodeID == v.Self.NodeID || includesName(v.Members, p.NodeID)
}

func includesName(members []member.ID, name string) bool {
	return slices.ContainsFunc(members, func(id member.ID) bool { return id.Node() == name })
}

// countNames counts a name once, although gossip may still show an earlier process that had it.
func countNames(peers []discovery.Peer) int {
	names := make(map[string]bool)
	for _, p := range peers {
		names[p.NodeID] = true
	}
	return len(names)
}

func where(peers []discovery.Peer, match func(discovery.Peer) bool) (found []discovery.Peer) {
	for _, p := range peers {
		if match(p) {
			found = append(found, p)
		}
	}
	return found
}

// byCluster groups nodes by their cluster, in a stable order.
func byCluster(peers []discovery.Peer) (groups [][]discovery.Peer) {
	clusters := make(map[string][]discovery.Peer)
	for _, p := range peers {
		clusters[p.ClusterID] = append(clusters[p.ClusterID], p)
	}
	for _, id := range slices.Sorted(maps.Keys(clusters)) {
		groups = append(groups, clusters[id])
	}
	return groups
}

// Describe lists nodes with their clusters, in a stable order.
func Describe(peers []discovery.Peer) string {
	var texts []string
	for _, nodes := range byCluster(peers) {
		var names []string
		for _, p := range nodes {
			names = append(names, p.NodeID)
		}
		slices.Sort(names)
		texts = append(texts, fmt.Sprintf("%s of the cluster %s", strings.Join(names, ", "), nodes[0].ClusterID))
	}
	return strings.Join(texts, " and ")
}
