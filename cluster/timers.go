package cluster

import (
	"context"
	"time"
)

const (
	timeStep = 100 * time.Millisecond

	// The state machine processes about a thousand expiries per log entry. If some expiries have been overdue
	// for backlogAge, the leader proposes an entry every backlogStep instead of every timeStep. The expired
	// state is then freed ten times as fast.
	backlogAge  = time.Second
	backlogStep = 10 * time.Millisecond
)

// advanceTime proposes an empty entry if an expiry is due and no other traffic advances log
// time.
func (n *Node) advanceTime(stop <-chan struct{}) {
	for step := timeStep; ; {
		select {
		case <-time.After(step):
		case <-stop:
			return
		}
		step = timeStep
		n.batcher.AwaitFutures()
		if !n.raft.Serving() || !n.batcher.Idle() || !n.replica.Due(0) {
			continue
		}
		if n.replica.Due(backlogAge) {
			step = backlogStep
		}
		ctx, cancel := context.WithTimeout(context.Background(), n.cfg.tuning.confirmTimeout)
		if n.confirmer.Await(ctx) {
			n.batcher.Advance()
		}
		cancel()
	}
}
