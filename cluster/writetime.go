package cluster

import (
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/spoolraft/spoolraft/cluster/internal/health"
	"github.com/spoolraft/spoolraft/cluster/internal/peer"
	"github.com/spoolraft/spoolraft/fsm"
)

// This file measures how long writes take under this node, or would take if it led.

// meteredFSM records how long each entry takes to apply.
type meteredFSM struct {
	raft.ConfigurationStore
	meter *health.Meter
}

func (f meteredFSM) Apply(l *raft.Log) any {
	begun := time.Now()
	result := f.ConfigurationStore.Apply(l)
	now := time.Now()
	f.meter.Record(now, now.Sub(begun), len(l.Data))
	return result
}

// complete loads the payloads that an outcome delivers, and counts them as traffic.
func (n *Node) complete(out *fsm.Outcome) {
	n.repair.Complete(out)
	bytes := len(out.Result.Payload)
	for i := range out.Result.Deliveries {
		bytes += len(out.Result.Deliveries[i].Payload)
	}
	if bytes > 0 {
		n.meter.Record(time.Now(), 0, bytes)
	}
}

// leastWriteTime returns the time that this leader's writes take regardless of the load.
func (n *Node) leastWriteTime(own health.Report) health.WriteTime {
	now := time.Now()
	_, _, cpuWait := n.store.Watch.FsyncTimes()
	roundTrip := n.quorumRoundTrip(func(l *peer.Link) time.Duration {
		return n.meter.Distance(now, n.mesh.LastingRoundTrip(l.Peer), l.RoundTrip())
	})
	return own.LeastWriteTime(n.meter.Lasting(now), roundTrip, cpuWait)
}

// quorumRoundTrip returns the time in which this node reaches enough followers for a quorum, or 0 if it does not.
func (n *Node) quorumRoundTrip(of func(*peer.Link) time.Duration) time.Duration {
	voters, leader := n.raft.PeerVoters(), n.raft.RemoteLeader()
	var times []time.Duration
	for _, id := range voters {
		if l := n.mesh.Link(id); l != nil && id != leader {
			times = append(times, of(l))
		}
	}
	needed := (len(voters) + 1) / 2
	if needed == 0 || needed > len(times) {
		return 0
	}
	slices.Sort(times)
	return times[needed-1]
}
