package cluster

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/test/support/await"
)

// A partitioned leader can complete no request, while the other nodes keep working. After the partition
// heals, no message is lost or duplicated.
func TestPartitionedLeader(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		makeQueue(t, c.nodes["a"], "q")
		old := c.leader()
		mustDo(t, old, keyed("q", "before", ""))

		c.net.Isolate(name(old), c.otherNames(name(old))...)
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		defer cancel()
		cmd := keyed("q", "during", "")
		if r, err := old.Do(ctx, &cmd); !errors.Is(err, fsm.ErrUnknown) && !errors.Is(err, fsm.ErrNotApplied) {
			t.Errorf("a leader without a majority answered %+v, %v", r, err)
		}
		readCtx, cancelRead := context.WithTimeout(t.Context(), 2*time.Second)
		defer cancelRead()
		if a, err := old.Read(readCtx, fsm.Query{Kind: fsm.QueryQueue, Spool: fsm.DefaultSpool, Queue: "q"}); !errors.Is(err, fsm.ErrNotApplied) {
			t.Errorf("a leader without a majority read %+v, %v", a, err)
		}
		next := c.leader(name(old))
		if next == old {
			t.Fatal("no new leader")
		}
		if r := mustDo(t, next, keyed("q", "during", "")); r.Code != fsm.CodeOK {
			t.Errorf("send at the new leader: %+v", r)
		}
		c.net.Heal()
		c.leader()
		for _, k := range []string{"before", "during"} {
			if r := mustDo(t, old, keyed("q", k, "")); r.Code != fsm.CodeDuplicate {
				t.Errorf("retry of %q at the old leader: %+v", k, r)
			}
		}
		if s := stats(t, old, "q"); s.Total != 2 {
			t.Errorf("%d messages, want 2", s.Total)
		}
		c.settled()
	})
}

// The leader is deposed while keyed sends are in flight, so their outcome is unknown. No key may remain
// marked as in flight, and retrying must store exactly one message per key. A send that is reported as not
// applied must not be in any log.
func TestLeadershipLostInFlight(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		makeQueue(t, c.nodes["a"], "q")
		old := c.leader()
		others := c.otherNames(name(old))
		for _, o := range others {
			c.net.Cut(o, name(old)) // Entries reach the followers, but their acknowledgements are blocked.
		}
		const sends = 8
		var errs [sends]error
		var sending sync.WaitGroup
		for i := range sends {
			sending.Go(func() {
				ctx, cancel := context.WithTimeout(t.Context(), testTimeout/2)
				defer cancel()
				cmd := keyed("q", key(i), "x")
				_, errs[i] = old.attempt(ctx, &cmd)
			})
		}
		sending.Wait()
		for _, err := range errs {
			if !errors.Is(err, fsm.ErrUnknown) && !errors.Is(err, fsm.ErrNotApplied) {
				t.Errorf("in flight when the lead was lost: %v", err)
			}
		}
		c.leader(name(old))
		await.Until(t, "no key is in flight at the old leader", func() bool {
			l := old.batcher.Load()
			return l.Keys == 0 && l.Queued == 0
		})
		c.net.Heal()
		c.leader()
		for i := range sends {
			r := mustDo(t, old, keyed("q", key(i), "x"))
			if r.Code != fsm.CodeOK && (r.Code != fsm.CodeDuplicate || errors.Is(errs[i], fsm.ErrNotApplied)) {
				t.Errorf("retry %d after %v: %+v", i, errs[i], r)
			}
		}
		if s := stats(t, old, "q"); s.Total != sends {
			t.Errorf("%d messages, want %d", s.Total, sends)
		}
		c.settled()
	})
}

// The link to the leader breaks after a command was written to it. The outcome is unknown, and
// a retry at any node creates no duplicate.
func TestForwardOverABrokenLink(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		makeQueue(t, c.nodes["a"], "q")
		leader := c.leader()
		follower := c.nodes[c.otherNames(name(leader))[0]]
		c.net.Cut(name(leader), name(follower)) // The response is blocked.
		cmd := keyed("q", "k", "")
		if r, err := follower.attempt(within(t), &cmd); !errors.Is(err, fsm.ErrUnknown) {
			t.Errorf("answer over a cut link: %+v, %v", r, err)
		}
		c.net.Heal()
		c.leader()
		for _, n := range c.others() {
			retryUntilKnown(t, n, cmd)
		}
		if s := stats(t, follower, "q"); s.Total != 1 {
			t.Errorf("%d messages, want 1", s.Total)
		}
	})
}

func TestWithoutAQuorum(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		makeQueue(t, c.nodes["a"], "q")
		c.stop("b")
		c.stop("c")
		n := c.nodes["a"]
		await.Until(t, "the node alone knows no leader", func() bool { return n.raft.LeaderID() == "" })
		cmd := keyed("q", "k", "")
		if _, err := n.Do(within(t), &cmd); !errors.Is(err, fsm.ErrNotApplied) {
			t.Errorf("send without a leader: %v", err)
		}
		if _, err := n.Read(within(t), fsm.Query{Kind: fsm.QueryQueue, Spool: fsm.DefaultSpool, Queue: "q"}); !errors.Is(err, fsm.ErrNotApplied) {
			t.Errorf("read without a leader: %v", err)
		}
		if n.Ready() == nil {
			t.Error("ready without a leader")
		}
		c.start("b")
		c.leader()
		if r := mustDo(t, n, keyed("q", "k", "")); r.Code != fsm.CodeOK {
			t.Errorf("what was refused left a trace: %+v", r)
		}
	})
}

// The leader disappears without a transfer, as in a crash.
func TestFollowersContinueAfterALeaderCrash(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		makeQueue(t, c.nodes["a"], "q")
		old := c.leader()
		c.net.Isolate(name(old), c.otherNames(name(old))...)
		for i, n := range c.others(name(old)) {
			retryUntilKnown(t, n, keyed("q", key(i), ""))
		}
		if s := stats(t, c.others(name(old))[0], "q"); s.Total != 2 {
			t.Errorf("%d messages, want 2", s.Total)
		}
	})
}

const retryPause = 10 * time.Millisecond

// retryUntilKnown repeats a command until its outcome is known, as a careful client does.
func retryUntilKnown(t *testing.T, n *Node, cmd fsm.Command) fsm.Result {
	t.Helper()
	for ctx := within(t); ; time.Sleep(retryPause) {
		r, err := n.Do(ctx, &cmd)
		if err == nil && (r.Code == fsm.CodeOK || r.Code == fsm.CodeDuplicate) {
			return r
		}
		if ctx.Err() != nil || (err != nil && !errors.Is(err, fsm.ErrUnknown)) || (err == nil && r.Code != fsm.CodeDedupInFlight) {
			t.Fatalf("%s: %+v, %v", name(n), r, err)
		}
	}
}
