package meeting

import (
	"slices"
	"strings"
	"time"

	"github.com/spoolraft/spoolraft/cluster/discovery"
	"github.com/spoolraft/spoolraft/cluster/storage"
)

// Rival returns the value for [discovery.Peer.Rival]. It does not depend on the rivals that other nodes
// announce, so two nodes cannot keep each other's warning alive.
func (v View) Rival() (cluster string) {
	for _, p := range where(v.Peers, v.isRival) {
		cluster = max(cluster, p.ClusterID)
	}
	return cluster
}

// Strangers returns the nodes of the clusters that this node's has met. There is a split brain if it returns
// any. One node of either cluster is enough to notice that, because the nodes' --join addresses may differ.
func (v View) Strangers() []discovery.Peer {
	var met []string
	for _, p := range v.Peers {
		switch {
		case v.isOurs(p):
			met = append(met, p.Rival)
		case v.isRival(p), p.Rival == v.Self.ClusterID:
			met = append(met, p.ClusterID)
		}
	}
	return where(v.Peers, func(p discovery.Peer) bool { return p.Foreign(v.Self.ClusterID) && slices.Contains(met, p.ClusterID) })
}

// SplitBrain returns the warning about [View.Strangers], or "" if there are none.
func (v View) SplitBrain() string {
	strangers := v.Strangers()
	if len(strangers) == 0 {
		return ""
	}
	var others []string
	for _, nodes := range byCluster(strangers) {
		others = append(others, Describe(nodes)+" ("+activity(nodes)+")")
	}
	ours := append(where(v.Peers, v.isOurs), v.Self)
	return "split brain: this node belongs to the cluster " + v.Self.ClusterID + " (" + activity(ours) + "), which has met " + strings.Join(others, " and ") +
		". A retried send can be stored in each cluster that serves. " + storage.SaveFirst +
		"Choose one cluster. Stop all nodes of the other, run spoolraft cluster reset on each, and start them again. " +
		"Clusters that are meant to be separate need different node ids and --join addresses. " + storage.SeeRecovery
}

// activity describes one cluster, so that an operator can choose between two.
func activity(nodes []discovery.Peer) string {
	var latestMs int64
	for _, p := range nodes {
		latestMs = max(latestMs, p.LastWriteMs)
	}
	text := "last write unknown"
	if latestMs > 0 {
		text = "last write " + time.UnixMilli(latestMs).UTC().Format(time.RFC3339)
	}
	if slices.ContainsFunc(nodes, isWaiting) {
		return "restored or recovered data that waits, " + text
	}
	return text
}
