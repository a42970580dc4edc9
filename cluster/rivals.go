package cluster

import (
	"time"

	"github.com/spoolraft/spoolraft/cluster/discovery"
	"github.com/spoolraft/spoolraft/cluster/internal/membership"
	"github.com/spoolraft/spoolraft/cluster/storage"
)

const (
	// discoveryTime is how long a starting node allows gossip for finding the other nodes. It is also how long
	// a cluster may be without a leader and still count as serving.
	discoveryTime = 10 * time.Second
	// gossipLookTime is how long a restored node looks for another cluster. It covers two attempts to reach
	// each join address.
	gossipLookTime = 3 * time.Second
)

// lookTime returns how long a restored node looks before it serves. Without join addresses it has nobody to ask.
func (n *Node) lookTime() time.Duration {
	if n.cfg.Discovery != nil || len(n.cfg.Gossip.Join) == 0 {
		return 0
	}
	return gossipLookTime
}

// watchRivals announces whether this node's cluster serves, and which other cluster it has found. It stops the
// node if its cluster must give way, and otherwise logs a split brain.
func (n *Node) watchRivals(stop <-chan struct{}) {
	tick := time.NewTicker(n.cfg.tuning.pingInterval)
	defer tick.Stop()
	started, announced, warning := time.Now(), n.announcement(), ""
	var led time.Time
	for {
		select {
		case <-tick.C:
		case <-stop:
			return
		}
		if n.raft.LeaderID() != "" {
			led = time.Now()
		}
		self, members, peers := announced, n.raft.Members(), n.discovery.Peers()
		self.Phase, self.Rival = n.phase(started, led), membership.Rival(self.ClusterID, members, peers)
		if by := membership.Successor(self, members, peers); by != "" {
			n.identity.Retire(storage.RetiredReplaced, by)
			return
		}
		if to := membership.YieldsTo(self, peers); len(to) > 0 {
			n.joiner.Yield(to)
			return
		}
		if self != announced {
			announced = self
			n.discovery.Update(self)
		}
		if text := n.splitBrain(); text != warning {
			if warning = text; text != "" {
				n.log.Error(text)
			}
		}
	}
}

// phase returns the phase of a node whose Raft has run since started, and last had a leader at led.
func (n *Node) phase(started, led time.Time) discovery.Phase {
	switch {
	case n.identity.Current().Restored && len(n.raft.Members()) == 1:
		return discovery.Alone
	case time.Since(led) > discoveryTime:
		return 0
	case time.Since(started) < discoveryTime:
		return discovery.Elected
	}
	return discovery.Serving
}

// splitBrain returns a warning about nodes of another cluster, or "" if there are none.
func (n *Node) splitBrain() string {
	return membership.SplitBrain(n.acceptedCluster(), n.raft.Members(), n.discovery.Peers())
}

// waitingNodes returns a warning about restored nodes that wait because of this cluster, or "".
func (n *Node) waitingNodes() string {
	return membership.WaitingNodes(n.acceptedCluster(), n.raft.Members(), n.discovery.Peers())
}
