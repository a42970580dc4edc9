package cluster

import (
	"time"

	"github.com/spoolraft/spoolraft/cluster/internal/membership"
	"github.com/spoolraft/spoolraft/cluster/storage"
)

// discoveryTime is how long a starting node allows gossip for finding the other nodes.
const discoveryTime = 10 * time.Second

// watchRivals logs a split brain, and announces it to the nodes of both clusters.
//
// It retires a node that starts after its cluster was replaced. A node that has been serving only warns,
// because the mistake may be the replacement, and that must not stop a working cluster.
func (n *Node) watchRivals(stop <-chan struct{}) {
	tick := time.NewTicker(n.cfg.tuning.pingInterval)
	defer tick.Stop()
	started, self, led, warning := time.Now(), n.announcement(), false, ""
	for {
		select {
		case <-tick.C:
		case <-stop:
			return
		}
		members, peers := n.raft.Members(), n.discovery.Peers()
		if by := membership.Successor(self, members, peers); by != "" && (!led || time.Since(started) < discoveryTime) {
			n.identity.Retire(storage.RetiredReplaced, by)
			return
		}
		led = led || n.raft.LeaderID() != ""
		if rival := membership.Rival(self.ClusterID, members, peers); rival != self.Rival {
			self.Rival = rival
			n.discovery.Update(self)
		}
		if text := membership.SplitBrain(self.ClusterID, members, peers); text != warning {
			if warning = text; text != "" {
				n.log.Error(text)
			}
		}
	}
}

// splitBrain returns a warning about nodes of another cluster, or "" if there are none.
func (n *Node) splitBrain() string {
	return membership.SplitBrain(n.identity.ClusterID(), n.raft.Members(), n.discovery.Peers())
}
