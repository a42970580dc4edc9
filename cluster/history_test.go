package cluster

import (
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/internal/history"
	"github.com/spoolraft/spoolraft/test/support/await"
)

// Each node records the recent statistics of its queues, called their history. A restarted node fetches
// the history from its peers.
func TestHistory(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		makeQueue(t, c.nodes["a"], "orders")
		makeQueue(t, c.nodes["a"], "bills")
		c.settled()
		past := func(n *Node) history.Result {
			t.Helper()
			a, err := n.History(within(t), history.Query{Spool: fsm.DefaultSpool, Queues: []string{"orders", "none"}})
			if err != nil {
				t.Fatal(err)
			}
			return a
		}
		for _, n := range c.nodes {
			await.Until(t, name(n)+" remembers something", func() bool { return len(past(n).TimesMs) > 0 })
		}
		later := time.Now() // the simulated time, which each call of sample advances by a minute
		sample := func() {
			t.Helper()
			c.settled()
			later = later.Add(time.Minute)
			for _, n := range c.nodes {
				n.history.sample(later.UnixMilli())
			}
		}
		for i := range 3 {
			mustDo(t, c.nodes["a"], fsm.Command{Op: fsm.OpSend, Queue: "orders"})
			mustDo(t, c.nodes["a"], fsm.Command{Op: fsm.OpSend, Queue: "bills"})
			sample()
			for _, n := range c.nodes {
				a := past(n)
				if last := len(a.TimesMs) - 1; len(a.Queues) != 1 || a.Queues[0].Name != "orders" || a.Queues[0].Levels[last].Total != uint64(i+1) || a.Spool[last].Added != uint64(2*i+2) {
					t.Fatalf("%s has %+v after %d sends", name(n), a, i+1)
				}
			}
		}

		if a := c.nodes["a"].history.serve(within(t), history.Query{Spool: fsm.DefaultSpool, Period: history.Day + 1}); a.History != nil {
			t.Errorf("a period that there is not: %+v", a.History)
		}

		c.stop("c")
		c.start("c")
		c.settled()
		await.Until(t, "the new c answers as the others do", func() bool {
			a := past(c.nodes["c"])
			return len(a.TimesMs) >= 3 && a.Queues[0].Levels[len(a.TimesMs)-1].Total == 3
		})

		mustDo(t, c.nodes["a"], fsm.Command{Op: fsm.OpDeleteQueue, Queue: "orders"})
		makeQueue(t, c.nodes["a"], "orders")
		c.settled()
		for _, n := range c.nodes {
			for i, l := range past(n).Queues[0].Levels {
				if l != (history.Level{}) {
					t.Errorf("%s has the past of an earlier queue: %+v at %d", name(n), l, i)
				}
			}
		}
	})
}

// BenchmarkHistory takes samples of 10,000 queues with a message each.
func BenchmarkHistory(b *testing.B) {
	n := newCluster(b, 1, nil).nodes["a"]
	for _, op := range []fsm.Op{fsm.OpCreateQueue, fsm.OpSend} {
		cmds := make([]fsm.Command, 10_000)
		for i := range cmds {
			cmds[i] = fsm.Command{Op: op, Spool: fsm.DefaultSpool, Queue: key(i)}
		}
		for _, o := range n.DoAll(b.Context(), cmds) {
			if o.Err != nil || o.Result.Code != fsm.CodeOK {
				b.Fatalf("%+v", o)
			}
		}
	}
	nowMs := time.Now().UnixMilli()
	for b.Loop() {
		nowMs += history.Hour.Step().Milliseconds()
		n.history.sample(nowMs)
	}
}
