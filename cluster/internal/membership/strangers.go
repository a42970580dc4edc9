package membership

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spoolraft/spoolraft/cluster/discovery"
	"github.com/spoolraft/spoolraft/cluster/member"
)

// This file handles nodes of other clusters. Gossip reports such nodes if a node of one cluster was ever
// configured to join another cluster.

// relevantPeers filters the discovered peers for a node that has no cluster yet.
//
// If the peers belong to several clusters, it keeps only the cluster that has a member at one of the
// node's --join addresses. If not exactly one cluster has such a member, it returns an explanation instead
// of peers.
//
// Once any peer has a cluster, relevantPeers also drops the peers that have none and whose --expect
// differs from this node's. Such a peer would otherwise keep this node from joining.
func relevantPeers(self discovery.Peer, others []discovery.Peer) (left []discovery.Peer, why string) {
	names, seeds := make(map[string][]string), make(map[string]bool)
	for _, p := range others {
		if p.ClusterID != "" {
			names[p.ClusterID] = append(names[p.ClusterID], p.NodeID)
		}
		if p.ClusterID != "" && p.Seed {
			seeds[p.ClusterID] = true
		}
	}
	if len(names) > 1 && len(seeds) != 1 {
		return nil, "nodes of different clusters were found, " + describeClusters(names) +
			": stop those that do not belong, and give each cluster its own --join addresses"
	}
	return slices.DeleteFunc(slices.Clone(others), func(p discovery.Peer) bool {
		if p.ClusterID == "" {
			return len(names) > 0 && p.Expect != self.Expect
		}
		return len(names) > 1 && !seeds[p.ClusterID]
	}), ""
}

// describeClusters lists clusters and their nodes in a stable order.
func describeClusters(names map[string][]string) string {
	var texts []string
	for _, id := range slices.Sorted(maps.Keys(names)) {
		texts = append(texts, fmt.Sprintf("%s of the cluster %s", strings.Join(slices.Sorted(slices.Values(names[id])), ", "), id))
	}
	return strings.Join(texts, " and ")
}

// SplitBrain returns a warning if a peer that should be in this node's cluster belongs to another cluster.
// A peer should be in this cluster if it is at one of this node's --join addresses, or has the name of a
// member. If there is no such peer, SplitBrain returns "".
func SplitBrain(own string, members []member.ID, peers []discovery.Peer) string {
	names := make(map[string][]string)
	for _, p := range peers {
		named := slices.ContainsFunc(members, func(id member.ID) bool { return id.Node() == p.NodeID })
		if p.Foreign(own) && (p.Seed || named) {
			names[p.ClusterID] = append(names[p.ClusterID], p.NodeID)
		}
	}
	if len(names) == 0 {
		return ""
	}
	return "split brain: this node belongs to the cluster " + own + ", but its --join addresses or members include " + describeClusters(names) +
		". A retried send can be stored in both. Choose one cluster. Stop the nodes of the other, keep their directories, and start them on new ones. " +
		"Clusters that are meant to be separate need different node ids and --join addresses"
}
