package cluster

import (
	"context"
	"fmt"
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
// time. It also logs when log time gets ahead of the clocks, and when that ends.
func (n *Node) advanceTime(stop <-chan struct{}) {
	wasAhead := false
	for step := timeStep; ; {
		select {
		case <-time.After(step):
		case <-stop:
			return
		}
		step = timeStep
		wasAhead = n.logAhead(wasAhead)
		n.batcher.AwaitFutures()
		if !n.raft.Serving() || !n.replica.Due(0) {
			continue
		}
		if n.replica.Due(backlogAge) {
			step = backlogStep
		}
		if !n.batcher.Idle() { // The previous empty entry may still be in flight.
			continue
		}
		ctx, cancel := context.WithTimeout(context.Background(), n.cfg.tuning.confirmTimeout)
		if n.confirmer.Await(ctx) {
			n.batcher.Advance()
		}
		cancel()
	}
}

// logTimeAhead returns how far log time is ahead of the clocks because they were set back, or 0.
func (n *Node) logTimeAhead() time.Duration {
	clockMs := n.logTime.TrustedMs()
	ahead := time.UnixMilli(n.replica.Slewed(clockMs)).Sub(time.UnixMilli(clockMs))
	unknown := clockMs == 0
	ordinary := ahead <= 2*n.cfg.tuning.clockLimit // Two nodes may each be that limit away from the agreed time.
	if unknown || ordinary {
		return 0
	}
	return ahead
}

func (n *Node) aheadWarning(ahead time.Duration) string {
	end := n.logTime.Now().Add(ahead).Add(ahead)
	return fmt.Sprintf("log time is ahead of the clocks by %v, because they were set back. Until %s at the latest, leases, delays, retention "+
		"and deduplication windows last twice as long, and schedules may be blocked. Check that the clocks are right now. "+
		"To end it sooner, see docs/operations/clock-steps.md",
		ahead.Round(time.Second), end.UTC().Format(time.RFC3339))
}

// logAhead reports whether log time is ahead, and logs a change.
func (n *Node) logAhead(was bool) bool {
	ahead := n.logTimeAhead()
	switch {
	case ahead > 0 && !was:
		n.log.Warn(n.aheadWarning(ahead))
	case ahead == 0 && was:
		n.log.Info("log time is no longer ahead of the clocks")
	}
	return ahead > 0
}
