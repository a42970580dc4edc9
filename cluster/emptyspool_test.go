package cluster

import (
	"fmt"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
)

func TestASpoolAcceptsNothingWhileItIsEmptied(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		leader, follower := c.leader(), c.others()[0]
		const queues = 600 // They need several entries.
		var creations []fsm.Command
		for i := range queues {
			creations = append(creations, fsm.Command{Op: fsm.OpCreateQueue, Spool: fsm.DefaultSpool, Queue: fmt.Sprint("q", i), UID: fmt.Sprint("uid", i)})
		}
		leader.DoAll(t.Context(), creations)
		empty := func() fsm.SpoolInfo {
			if err := follower.EmptySpool(t.Context(), fsm.DefaultSpool); err != nil {
				t.Error(err)
			}
			return leader.replica.Read(fsm.Query{Kind: fsm.QuerySpool, Spool: fsm.DefaultSpool}).Spools[0]
		}
		if left := empty(); left.Suspended || left.Queues != queues {
			t.Fatalf("a spool in use was changed to %+v", left)
		}

		mustDo(t, leader, fsm.Command{Op: fsm.OpUpdateSpool, Spool: fsm.DefaultSpool, QuotaFields: fsm.FieldSuspended, Suspended: true})
		var emptied atomic.Bool
		var senders sync.WaitGroup
		for name, n := range c.nodes {
			senders.Go(func() {
				for i := 0; i < 1000 && !emptied.Load(); i++ {
					if r, err := n.Do(t.Context(), new(keyed(creations[queues-1].Queue, name, ""))); err == nil && r.Code != fsm.CodeSpoolSuspended {
						t.Errorf("a send got %v", r.Code)
					}
				}
			})
		}
		if left := empty(); !left.Suspended || left.Queues != 0 {
			t.Errorf("the spool was left as %+v", left)
		}
		emptied.Store(true)
		senders.Wait()
	})
}
