package cluster

import (
	"context"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/fsm"
)

// A cancelled read returns an error, because its result could be incomplete.
func TestACancelledReadReturnsAnError(t *testing.T) {
	virtual(t, func(t *testing.T) {
		n := newCluster(t, 1, nil).nodes["a"]
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		for range 20 { // Repeat, because the read may or may not start before it sees the cancellation.
			var a fsm.QueryResult
			if err := n.readLocal(ctx, &fsm.Query{Kind: fsm.QuerySpools, Limit: 1}, &a); err == nil {
				t.Errorf("it found %+v", a)
			}
		}
	})
}

// Scans and other expensive reads have separate slots, also if a follower passes them on to the leader.
func TestScansHaveTheirOwnSlots(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		leader := c.leader()
		scan := fsm.Query{Kind: fsm.QueryTrail, Spool: fsm.DefaultSpool, IDs: []fsm.MessageID{{Queue: 1, Message: 1}}, Scan: true}
		stats := fsm.Query{Kind: fsm.QueryStats, Spool: fsm.DefaultSpool, Limit: 1}
		for _, taken := range []struct {
			slots         chan struct{}
			count         int
			waits, passes fsm.Query
		}{
			{leader.scans, maxScans, scan, stats},
			{leader.heavyReads, maxHeavyReads, stats, scan},
		} {
			for _, n := range []*Node{leader, c.followers()[0]} {
				for range taken.count {
					taken.slots <- struct{}{}
				}
				waited := make(chan error, 1)
				go func() {
					_, err := n.Read(t.Context(), taken.waits)
					waited <- err
				}()
				if _, err := n.Read(t.Context(), taken.passes); err != nil {
					t.Errorf("%s: a query of kind %d is held up: %v", name(n), taken.passes.Kind, err)
				}
				ctx, cancel := context.WithTimeout(t.Context(), time.Second)
				_, err := n.Read(ctx, taken.waits)
				cancel()
				if err == nil {
					t.Errorf("%s: a query of kind %d ran without a free slot", name(n), taken.waits.Kind)
				}
				for range taken.count {
					<-taken.slots
				}
				if err := <-waited; err != nil {
					t.Errorf("%s: a query of kind %d failed after its wait: %v", name(n), taken.waits.Kind, err)
				}
			}
		}
	})
}
