package meeting

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/spoolraft/spoolraft/cluster/discovery"
	"github.com/spoolraft/spoolraft/cluster/storage"
	"github.com/spoolraft/spoolraft/internal/warning"
)

// Rival returns the value for [discovery.Peer.Rival]. It does not depend on the rivals that other nodes
// announce, so two nodes cannot keep each other's warning alive.
func (v View) Rival() (cluster string) {
	for _, p := range where(v.Peers, v.isRival) {
		cluster = max(cluster, p.ClusterID)
	}
	return cluster
}

// Strangers returns the nodes of the clusters that this node's has met. One node of either cluster is enough to
// notice that, because the nodes' --join addresses may differ.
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

// IsSplit reports a split brain, which is a meeting with a cluster that may serve. A restored node that waits
// is not a side of one, and gives its own reason.
func (v View) IsSplit() bool {
	return !isWaiting(v.Self) && slices.ContainsFunc(v.Strangers(), func(p discovery.Peer) bool { return !isWaiting(p) })
}

// Warnings returns what the status says about [View.Strangers].
func (v View) Warnings() (w warning.List) {
	strangers := v.Strangers()
	if len(strangers) == 0 || isWaiting(v.Self) {
		return w
	}
	var sides []string
	for _, nodes := range byCluster(strangers) {
		sides = append(sides, Describe(nodes)+activity(nodes))
	}
	others := strings.Join(sides, " and ")
	ours := v.Self.ClusterID + activity(append(where(v.Peers, v.isOurs), v.Self))
	if !v.IsSplit() {
		w.Add(warning.OtherDataWaits, "restored, recovered or left-over data waits on "+others+", and does not serve beside the cluster "+ours+". "+storage.SaveFirst+
			"To keep this cluster, stop each such node, run spoolraft cluster reset on it, and start it again. "+storage.SeeRecovery)
		return w
	}
	w.Add(warning.SplitBrain, "split brain: this node belongs to the cluster "+ours+", which has met "+others+
		". A retried send can be stored in each cluster that serves. "+storage.SaveFirst+
		"Choose one cluster. Stop all nodes of the other, run spoolraft cluster reset on each, and start them again. "+
		"Clusters that are meant to be separate need different node ids and --join addresses. "+storage.SeeRecovery)
	if v.IsLeftOver() {
		w.Add(warning.LeftOver, "this node is left over: its cluster has been replaced, and too few of its voters answer. "+
			"It serves again if they return with their data. Otherwise, save this node's data and replace the node")
	}
	return w
}

// activity describes one cluster, so that an operator can choose between two.
func activity(nodes []discovery.Peer) string {
	var latestMs int64
	var messages string
	for _, p := range nodes {
		latestMs, messages = max(latestMs, p.LastWriteMs), cmp.Or(p.Messages, messages)
	}
	text := " (last write unknown)"
	if latestMs != 0 {
		text = " (last write " + time.UnixMilli(latestMs).UTC().Format(time.RFC3339) + ")"
	}
	switch messages {
	case "":
		return text
	case "1":
		return text + " with 1 message"
	}
	return text + " with " + messages + " messages"
}
