package cluster

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/test/support/await"
)

// answersNothing checks that a leader rejects reads and commands, and that reads through the
// given nodes fail too.
func answersNothing(t *testing.T, leader *Node, readers ...*Node) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	var asked sync.WaitGroup
	for _, n := range append(readers, leader) {
		asked.Go(func() {
			a, err := n.Read(ctx, fsm.Query{Kind: fsm.QueryStats, Spool: fsm.DefaultSpool, Names: []string{"q"}, Limit: 1})
			if !errors.Is(err, fsm.ErrNotApplied) {
				t.Errorf("%s: read of a state with %d messages: %v", name(n), a.Sum.Total, err)
			}
		})
	}
	for _, cmd := range []fsm.Command{keyed("q", "k", ""), {Op: fsm.OpReceive, Spool: fsm.DefaultSpool, Queue: "q"}} {
		asked.Go(func() {
			if r, err := leader.Do(ctx, &cmd); !errors.Is(err, fsm.ErrNotApplied) {
				t.Errorf("%s: command %d: %+v, %v", name(leader), cmd.Op, r, err)
			}
		})
	}
	asked.Wait()
}

// applyGate keeps one node from applying entries.
type applyGate struct{ gate }

// at returns a configuration function that installs g in the named node, so that the test can keep that
// node from applying log entries.
func (g *applyGate) at(node string) func(string, *Config) {
	return func(name string, cfg *Config) {
		if name == node {
			cfg.tuning.wrapFSM = func(m raft.ConfigurationStore) raft.ConfigurationStore { return gatedFSM{m, g} }
		}
	}
}

type gatedFSM struct {
	raft.ConfigurationStore
	gate *applyGate
}

func (f gatedFSM) Apply(l *raft.Log) any {
	f.gate.pass()
	return f.ConfigurationStore.Apply(l)
}

// The test elects a node that has stored acknowledged entries but has not applied them. The node must not
// serve until it has applied them, because until then its state lacks an acknowledged message and that
// message's deduplication key.
func TestANewLeaderFirstAppliesTheLog(t *testing.T) {
	virtual(t, func(t *testing.T) {
		var applying applyGate
		c := newCluster(t, 3, applying.at("b"))
		lead(t, c, "a")
		makeQueue(t, c.nodes["a"], "q")

		b := c.nodes["b"]
		goOn := applying.hold(t)
		sent := mustDo(t, c.nodes["a"], keyed("q", "k", ""))
		if err := handOver(t, c.nodes["a"], "b"); err != nil {
			t.Fatal(err)
		}
		await.Until(t, "b is elected", b.raft.IsLeader)
		answersNothing(t, b, c.others("b")...)

		goOn()
		for _, n := range c.others() {
			if r := mustDo(t, n, keyed("q", "k", "")); r.Code != fsm.CodeDuplicate || r.ID != sent.ID {
				t.Errorf("%s: retry: %+v", name(n), r)
			}
		}
		if r := mustDo(t, b, fsm.Command{Op: fsm.OpReceive, Queue: "q"}); r.Code != fsm.CodeOK || r.ID != sent.ID {
			t.Errorf("received %+v", r)
		}
		c.settled()
	})
}

// The leader stalls until another node has become the leader and has renewed a message's lease. When
// the old leader resumes, it still believes that it leads and that the lease has expired. It must not
// end the lease.
func TestAStalledLeaderEndsNoLease(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c, disks := newHangingCluster(t, func(name string, cfg *Config) {
			cfg.tuning.clockLimit = time.Hour // Tolerate the test's clock jumps, so that the timestamps of log entries follow them.
			tolerateHangs(name, cfg)
		})
		lead(t, c, "a")
		old := c.nodes["a"]
		patch := fsm.Patch{Set: fsm.FieldLeaseTimeout | fsm.FieldDedupWindow, To: fsm.Settings{LeaseTimeoutSeconds: 100, DedupWindowSeconds: 3600}}
		mustDo(t, old, fsm.Command{Op: fsm.OpCreateQueue, Queue: "q", Patch: patch})
		mustDo(t, old, keyed("q", "k", ""))
		got := mustDo(t, old, fsm.Command{Op: fsm.OpReceive, Queue: "q"})
		lease := fsm.Token{Sort: fsm.Lease, Queue: got.ID.Queue, Message: got.ID.Message, Moves: got.Moves}
		later := func() {
			for _, s := range c.skew {
				s.Add(int64(60 * time.Second))
			}
		}

		wake := disks["a"].hold(t) // Raft now blocks on its log, and does not notice that it has lost its followers.
		c.net.Isolate("a", "b", "c")
		stalling := keyed("q", "during", "")
		go old.attempt(within(t), &stalling)
		next := c.leader("a")
		later()
		if r := mustDo(t, next, fsm.Command{Op: fsm.OpRenew, Token: lease}); r.Code != fsm.CodeOK {
			t.Fatalf("renew at the next leader: %+v", r)
		}
		later()
		if p, _ := old.replica.Receivable(fsm.DefaultSpool, "q"); p.Code != fsm.CodeOK || !old.raft.Serving() {
			t.Fatalf("the old leader does not take the lease for over, code %d, or itself for no leader", p.Code)
		}
		answersNothing(t, old)

		wake()
		c.net.Heal()
		c.leader()
		if r := mustDo(t, old, fsm.Command{Op: fsm.OpAck, Token: lease}); r.Code != fsm.CodeOK {
			t.Errorf("ack of the renewed lease: %+v", r)
		}
		c.settled()
	})
}

// A restarted node must correctly replay two events that happened while it was down. A deduplication key
// was reused for another message after its window had ended, and a queue was recreated.
func TestANodeThatSleptThroughAWindow(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		for _, queue := range []string{"q", "again"} {
			makeQueue(t, c.nodes["a"], queue)
			mustDo(t, c.nodes["a"], keyed(queue, "k", "old"))
		}
		c.stop("c")
		later := c.leader().Status().NowMs + 3_600_000
		for _, s := range c.skew {
			s.Add(int64(time.Hour + time.Second))
		}
		await.Until(t, "the window is over", func() bool { return c.leader().Status().NowMs >= later })
		mustDo(t, c.leader(), fsm.Command{Op: fsm.OpDeleteQueue, Queue: "again"})
		makeQueue(t, c.leader(), "again")
		second := retryUntilKnown(t, c.leader(), keyed("q", "k", "new"))

		c.start("c")
		lead(t, c, "c")
		if r := mustDo(t, c.nodes["c"], keyed("q", "k", "")); r.Code != fsm.CodeDuplicate || r.ID != second.ID {
			t.Errorf("the key is that of %+v, want %v", r, second.ID)
		}
		if r := mustDo(t, c.nodes["c"], fsm.Command{Op: fsm.OpReceive, Queue: "again"}); r.Code != fsm.CodeEmpty {
			t.Errorf("received %+v from the queue that was made again", r)
		}
		if r := mustDo(t, c.nodes["c"], keyed("again", "k", "")); r.Code != fsm.CodeOK {
			t.Errorf("send to the queue that was made again: %+v", r)
		}
		c.settled()
	})
}

// An outage as long as the deduplication window delays the commit of a send. A retry right after the
// outage must still be recognized as a duplicate.
func TestAKeySurvivesAnOutage(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 2, func(_ string, cfg *Config) { cfg.tuning.clockLimit = 24 * time.Hour })
		makeQueue(t, c.nodes["a"], "q")
		old := c.leader()
		await.Until(t, "the cluster has adopted the rules", func() bool { return old.Rules() >= fsm.LastVersion })
		c.settled()
		last := old.Status().LastIndex
		c.net.Isolate("a", "b")
		sent := keyed("q", "k", "x")
		go old.attempt(within(t), &sent)
		await.Until(t, "the leader has the entry", func() bool { return old.Status().LastIndex > last })
		for _, s := range c.skew {
			s.Add(int64(2 * time.Hour))
		}
		c.net.Heal()
		if r := retryUntilKnown(t, c.leader(), keyed("q", "k", "x")); r.Code != fsm.CodeDuplicate {
			t.Errorf("a repeat after the outage: %+v", r)
		}
	})
}
