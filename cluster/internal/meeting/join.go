package meeting

import "github.com/spoolraft/spoolraft/cluster/discovery"

// Joinable returns the peers with which a node that has no cluster may form or join one, or the reason why it
// must wait. Nodes whose data waits do not count. Of several clusters, the node may join the only one that has
// a member at its --join addresses.
func (v View) Joinable() (peers []discovery.Peer, why string) {
	peers = where(v.Peers, func(p discovery.Peer) bool { return !isWaiting(p) })
	members := where(peers, func(p discovery.Peer) bool { return !isEmpty(p) })
	if len(members) == 0 {
		if waiting := where(v.Peers, isWaiting); len(waiting) > 0 {
			return nil, "the restored, recovered or left-over data on " + Describe(waiting) + " does not serve yet. If this lasts, read the log there"
		}
		return peers, ""
	}
	meant := byCluster(members)
	if len(meant) > 1 {
		meant = byCluster(where(members, func(p discovery.Peer) bool { return p.Seed }))
	}
	if len(meant) != 1 {
		return nil, "nodes of different clusters were found, " + Describe(members) +
			": stop those that do not belong, and give each cluster its own --join addresses"
	}
	return where(peers, func(p discovery.Peer) bool {
		if isEmpty(p) {
			return p.Expect == v.Self.Expect // Any other would keep this node from joining.
		}
		return p.ClusterID == meant[0][0].ClusterID
	}), ""
}
