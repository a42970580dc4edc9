package cluster

import (
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/cluster/internal/propose"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/test/support/await"
)

// overlapping makes a leader keep several entries in flight at once, as it would on a slow network. The
// batcher's clock advances only when the test advances it.
type overlapping struct {
	t       *testing.T
	n       *Node
	now     atomic.Int64
	results []chan error
}

// allowOverlap lets overlapAt replace the clock and the round-trip time of a node's batcher.
func (c *testCluster) allowOverlap(name string) func(*propose.BatcherConfig) {
	return func(cfg *propose.BatcherConfig) {
		nowMs, roundTrip := cfg.NowMs, cfg.RoundTrip
		cfg.NowMs = func() int64 {
			if o, ok := c.slow.Load(name); ok {
				return o.(*overlapping).now.Load()
			}
			return nowMs()
		}
		cfg.RoundTrip = func() time.Duration {
			if _, ok := c.slow.Load(name); ok {
				return time.Hour
			}
			return roundTrip()
		}
	}
}

func (c *testCluster) overlapAt(t *testing.T, n *Node) *overlapping {
	await.Until(t, "nothing is in flight", n.batcher.Idle)
	o := &overlapping{t: t, n: n}
	o.now.Store(n.replica.NowMs())
	c.slow.Store(name(n), o)
	n.batcher.Advance() // Propose an empty entry, because the batcher reads the new round-trip time only after an entry has been applied or has failed.
	await.Until(t, "the empty entry has ended", n.batcher.Idle)
	c.settled()
	return o
}

// send advances the clock by afterMs and starts the next keyed send. It then waits until the batcher's
// numbers of entries in flight and of waiting commands equal the last two arguments.
func (o *overlapping) send(afterMs int64, inFlight, queued int) {
	o.now.Add(afterMs)
	cmd, result := keyed("q", key(len(o.results)), "x"), make(chan error, 1)
	o.results = append(o.results, result)
	go func() {
		_, err := o.n.attempt(within(o.t), &cmd)
		result <- err
	}()
	await.Until(o.t, "the batcher has the send", func() bool {
		l := o.n.batcher.Load()
		return l.Entries == inFlight && l.Queued == queued && !l.Proposing
	})
}

// stallFollowers makes the fsyncs of nodes b and c hang. Node a stays the leader.
func stallFollowers(disks map[string]*gatedFS) (release func()) {
	<-disks["b"].gate
	<-disks["c"].gate
	return func() {
		disks["b"].gate <- nil
		disks["c"].gate <- nil
	}
}

// TestKeysOfAllEntriesInFlightSurviveAnOutage stalls three entries, so that they commit only after the
// deduplication window of their keys has passed. During the stall, a retry cannot tell a sender whether
// its message is stored. A retry after the commit must therefore still be recognized as a duplicate.
func TestKeysOfAllEntriesInFlightSurviveAnOutage(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c, disks := newGatedCluster(t)
		a := c.nodes["a"]
		mustDo(t, a, fsm.Command{Op: fsm.OpUpdateQueue, Queue: "q", Patch: fsm.Patch{Set: fsm.FieldDedupWindow, To: fsm.Settings{DedupWindowSeconds: 2}}})
		c.settled()
		o := c.overlapAt(t, a)
		release := stallFollowers(disks)
		o.send(0, 1, 0)
		o.send(100, 2, 0)
		o.send(fsm.MaxOverlapMs-100, 3, 0)
		o.send(3000, 3, 1)
		for i := range o.results {
			cmd := keyed("q", key(i), "x")
			if r, err := a.attempt(within(t), &cmd); err != nil || r.Code != fsm.CodeDedupInFlight {
				t.Errorf("retry %d during the outage: %+v, %v", i, r, err)
			}
		}
		release()
		for i, result := range o.results {
			if err := <-result; err != nil {
				t.Errorf("send %d: %v", i, err)
			}
		}
		for i := range o.results {
			if r := mustDo(t, a, keyed("q", key(i), "x")); r.Code != fsm.CodeDuplicate {
				t.Errorf("retry %d after the outage: %+v", i, r)
			}
		}
		c.settled()
	})
}

// TestLeadershipLostWithSeveralEntriesInFlight expects an unknown outcome for each entry in flight. Only
// the command that was still queued, and so is in no log, may be reported as not applied.
func TestLeadershipLostWithSeveralEntriesInFlight(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c, disks := newGatedCluster(t)
		a := c.nodes["a"]
		c.settled()
		o := c.overlapAt(t, a)
		release := stallFollowers(disks)
		const inFlight = 3
		for i := range inFlight {
			o.send(10, i+1, 0)
		}
		o.send(fsm.MaxOverlapMs, inFlight, 1)
		c.net.Isolate("a", "b", "c")
		release()
		for i, result := range o.results {
			want := fsm.ErrUnknown
			if i == inFlight {
				want = fsm.ErrNotApplied
			}
			if err := <-result; !errors.Is(err, want) {
				t.Errorf("send %d: %v, want %v", i, err, want)
			}
		}
		await.Until(t, "nothing is in flight", a.batcher.Idle)
		c.leader("a")
		c.net.Heal()
		for i := range o.results {
			if r := retryUntilKnown(t, c.leader(), keyed("q", key(i), "x")); r.Code != fsm.CodeOK && r.Code != fsm.CodeDuplicate {
				t.Errorf("retry %d: %+v", i, r)
			}
		}
		if s := stats(t, a, "q"); s.Total != inFlight+1 {
			t.Errorf("%d messages, want %d", s.Total, inFlight+1)
		}
		c.settled()
	})
}

// TestAnEntryWaitsForTheFsyncOfTheOneBefore hangs the leader's fsync, and checks that the next entry is
// not written meanwhile. After a power cut, the log can recover only if its last write is the only torn
// one.
func TestAnEntryWaitsForTheFsyncOfTheOneBefore(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c, disks := newGatedCluster(t)
		a := c.nodes["a"]
		c.settled()
		index, first := hold(t, c, disks["a"])
		second := make(chan error, 1)
		go func() {
			_, err := a.batcher.CatchUp() // Use CatchUp, because it proposes its entry without waiting for the batcher's entries in flight.
			second <- err
		}()
		await.Until(t, "both followers have the first entry", func() bool {
			return c.nodes["b"].raft.Instance().LastIndex() >= index && c.nodes["c"].raft.Instance().LastIndex() >= index
		})
		if last, err := a.store.Log.LastIndex(); err != nil || last != index {
			t.Errorf("the log ends with entry %d, want %d: %v", last, index, err)
		}
		for name, n := range c.nodes {
			if got := n.replica.AppliedIndex(); got >= index {
				t.Errorf("%s has applied %d before the leader has fsynced %d", name, got, index)
			}
		}
		disks["a"].gate <- nil
		if err := errors.Join(<-first, <-second); err != nil {
			t.Error(err)
		}
		c.settled()
	})
}
