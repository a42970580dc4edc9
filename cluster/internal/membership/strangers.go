package membership

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spoolraft/spoolraft/cluster/discovery"
	"github.com/spoolraft/spoolraft/cluster/member"
	"github.com/spoolraft/spoolraft/cluster/storage"
)

// This file handles nodes of other clusters. Gossip reports such nodes if a node of one cluster was ever
// configured to join another cluster.

// relevantPeers filters the discovered peers for a node that has no cluster yet.
//
// It drops restored nodes that wait. If no other peer has a cluster, it then returns an explanation.
//
// If the peers belong to several clusters, it keeps only the cluster that has a member at one of the
// node's --join addresses. If not exactly one cluster has such a member, it returns an explanation instead
// of peers.
//
// Once any peer has a cluster, relevantPeers also drops the peers that have none and whose --expect
// differs from this node's. Such a peer would otherwise keep this node from joining.
func relevantPeers(self discovery.Peer, others []discovery.Peer) (left []discovery.Peer, why string) {
	waiting := namesByCluster(others, isWaiting)
	others = slices.DeleteFunc(slices.Clone(others), isWaiting)
	names, seeds := namesByCluster(others, func(p discovery.Peer) bool { return p.ClusterID != "" }), make(map[string]bool)
	if len(names) == 0 && len(waiting) > 0 {
		return nil, "the restored or recovered data on " + describeClusters(waiting) + " does not serve yet. If this lasts, read the log there"
	}
	for _, p := range others {
		if p.ClusterID != "" && p.Seed {
			seeds[p.ClusterID] = true
		}
	}
	if len(names) > 1 && len(seeds) != 1 {
		return nil, "nodes of different clusters were found, " + describeClusters(names) +
			": stop those that do not belong, and give each cluster its own --join addresses"
	}
	return slices.DeleteFunc(others, func(p discovery.Peer) bool {
		if p.ClusterID == "" {
			return len(names) > 0 && p.Expect != self.Expect
		}
		return len(names) > 1 && !seeds[p.ClusterID]
	}), ""
}

func isWaiting(p discovery.Peer) bool { return p.Phase == discovery.Waiting }

// namesByCluster returns the names of the selected peers, by their cluster.
func namesByCluster(peers []discovery.Peer, selected func(discovery.Peer) bool) map[string][]string {
	names := make(map[string][]string)
	for _, p := range peers {
		if selected(p) {
			names[p.ClusterID] = append(names[p.ClusterID], p.NodeID)
		}
	}
	return names
}

// describeClusters lists clusters and their nodes in a stable order.
func describeClusters(names map[string][]string) string {
	var texts []string
	for _, id := range slices.Sorted(maps.Keys(names)) {
		texts = append(texts, fmt.Sprintf("%s of the cluster %s", strings.Join(slices.Sorted(slices.Values(names[id])), ", "), id))
	}
	return strings.Join(texts, " and ")
}

// rivals returns the peers that should be in this node's cluster, but belong to another. A peer should be in
// this cluster if it is at one of this node's --join addresses, or has the name of a member.
func rivals(own string, members []member.ID, peers []discovery.Peer) []discovery.Peer {
	return slices.DeleteFunc(slices.Clone(peers), func(p discovery.Peer) bool {
		named := slices.ContainsFunc(members, func(id member.ID) bool { return id.Node() == p.NodeID })
		return !p.Foreign(own) || !p.Seed && !named
	})
}

// Rival returns the value for [discovery.Peer.Rival]. It does not depend on the rivals that other nodes
// announce, so two nodes cannot keep each other's warning alive.
func Rival(own string, members []member.ID, peers []discovery.Peer) (cluster string) {
	for _, p := range rivals(own, members, peers) {
		cluster = max(cluster, p.ClusterID)
	}
	return cluster
}

func replaces(successor discovery.Peer, cluster string) bool {
	return slices.Contains(strings.Fields(successor.Replaces), cluster)
}

// Successor returns a peer whose cluster has replaced this node's in a restore or a recovery, or "". A cluster
// that serves is never replaced, and a node that waits announces no [discovery.Peer.Replaces].
func Successor(self discovery.Peer, members []member.ID, peers []discovery.Peer) member.ID {
	serves := func(p discovery.Peer) bool {
		return p.ClusterID == self.ClusterID && (p.Phase == discovery.Serving || p.Phase == discovery.Alone)
	}
	if serves(self) || slices.ContainsFunc(peers, serves) {
		return ""
	}
	for _, p := range rivals(self.ClusterID, members, peers) {
		if replaces(p, self.ClusterID) {
			return p.ID()
		}
	}
	return ""
}

// YieldsTo returns the nodes of the clusters for which this node must stop serving. Only a restored node that
// is still alone yields, because the operator confirms a restore by letting the other nodes join it.
func YieldsTo(self discovery.Peer, peers []discovery.Peer) []discovery.Peer {
	if self.Phase != discovery.Alone {
		return nil
	}
	prevails := make(map[string]bool)
	for _, p := range peers {
		replaced := replaces(self, p.ClusterID)
		if !p.Foreign(self.ClusterID) || !p.Seed && !replaced {
			continue
		}
		startedFirst := cmp.Or(cmp.Compare(p.Started, self.Started), cmp.Compare(p.ID(), self.ID())) < 0
		aboutToRetire := p.Phase == discovery.Elected && replaced
		hasQuorum := p.Phase == discovery.Serving || p.Phase == discovery.Elected
		if hasQuorum && !aboutToRetire || p.Phase == discovery.Alone && startedFirst {
			prevails[p.ClusterID] = true
		}
	}
	return slices.DeleteFunc(slices.Clone(peers), func(p discovery.Peer) bool { return !prevails[p.ClusterID] })
}

// WaitingNodes returns a warning about restored nodes that wait because of this node's cluster, or "".
func WaitingNodes(own string, members []member.ID, peers []discovery.Peer) string {
	names := namesByCluster(rivals(own, members, peers), isWaiting)
	if len(names) == 0 {
		return ""
	}
	return "restored or recovered data waits on " + describeClusters(names) + ", because this cluster is running. " +
		"To keep this cluster, stop each such node, run spoolraft cluster reset on it, and start it again. " + storage.SeeRecovery
}

// SplitBrain returns a warning if this node's cluster shares addresses or node names with another, or "". One
// node of either cluster is enough to notice that, because the nodes' --join addresses may differ.
func SplitBrain(own string, members []member.ID, peers []discovery.Peer) string {
	split := make(map[string]bool)
	for _, p := range rivals(own, members, peers) {
		split[p.ClusterID] = true
	}
	for _, p := range peers {
		switch own {
		case p.Rival:
			split[p.ClusterID] = true
		case p.ClusterID:
			split[p.Rival] = true
		}
	}
	names := namesByCluster(peers, func(p discovery.Peer) bool { return p.Foreign(own) && split[p.ClusterID] && !isWaiting(p) })
	if len(names) == 0 {
		return ""
	}
	return "split brain: this node belongs to the cluster " + own + ", which shares --join addresses or node names with " + describeClusters(names) +
		". A retried send can be stored in both. Choose one cluster. Stop the nodes of the other, run spoolraft cluster reset on each, and start them again. " +
		"Clusters that are meant to be separate need different node ids and --join addresses. " + storage.SeeRecovery
}
