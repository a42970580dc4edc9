package kafka

import (
	"context"
	"time"

	"github.com/spoolraft/spoolraft/internal/sleep"
)

const (
	// quorumTimeout is how long a node keeps its Kafka partitions while it cannot reach a quorum of the
	// spoolraft cluster. It is longer than an ordinary Raft election.
	quorumTimeout = 10 * time.Second
	// probeEvery is the pause between two checks for a quorum, and probeTimeout bounds each
	// check.
	probeEvery   = time.Second
	probeTimeout = 3 * time.Second
)

func (i *ingress) probe(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	return i.in.Quorum(ctx)
}

// awaitQuorum waits until this node reaches a quorum. It reports false if the ingress stops
// first.
func (i *ingress) awaitQuorum() bool {
	for since, reported := time.Now(), false; ; {
		err := i.probe(i.working)
		if err == nil {
			return true
		}
		if !reported && i.working.Err() == nil && time.Since(since) >= quorumTimeout {
			i.warn(err, "this node cannot reach a quorum, so it reads no Kafka partitions until it can")
			reported = true
		}
		if !sleep.For(i.working, probeEvery) {
			return false
		}
	}
}

// watchQuorum ends the session when this node is cut off from its spoolraft cluster, so that other nodes
// can take over its Kafka partitions. The node must leave the consumer group itself, because Kafka never
// reassigns the partitions of a member that still sends heartbeats.
func (s *session) watchQuorum() {
	for reached := time.Now(); sleep.For(s.active, probeEvery); {
		err := s.probe(s.active)
		if err == nil {
			reached = time.Now()
		} else if s.active.Err() == nil && time.Since(reached) >= quorumTimeout {
			s.warn(err, "this node cannot reach a quorum, so it leaves its Kafka partitions to the other nodes until it can")
			s.end()
		}
	}
}
