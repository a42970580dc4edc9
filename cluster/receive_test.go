package cluster

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/cluster/internal/mesh"
	"github.com/spoolraft/spoolraft/cluster/internal/peer"
	"github.com/spoolraft/spoolraft/cluster/internal/propose"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/test/support/await"
	"github.com/spoolraft/spoolraft/test/support/filler"
)

type received struct {
	r   fsm.Result
	err error
}

// receive waits for a message until the context ends, as the API does.
func receive(ctx context.Context, n *Node, queue string) (fsm.Result, error) {
	r, err := n.Receive(ctx, fsm.DefaultSpool, queue)
	for err == nil && r.Code == fsm.CodeEmpty {
		woken := make(chan struct{}, 1)
		leave := n.Await(fsm.DefaultSpool, queue, func() {
			select {
			case woken <- struct{}{}:
			default:
			}
		})
		select {
		case <-woken:
		case <-ctx.Done():
			leave()
			return r, ctx.Err()
		}
		r, err = n.Receive(ctx, fsm.DefaultSpool, queue)
		leave()
		for errors.Is(err, fsm.ErrNotApplied) && ctx.Err() == nil {
			time.Sleep(retryPause)
			r, err = n.Receive(ctx, fsm.DefaultSpool, queue)
		}
	}
	return r, err
}

// receiving starts a waiting receive.
func receiving(ctx context.Context, n *Node, queue string) <-chan received {
	ch := make(chan received, 1)
	go func() {
		r, err := receive(ctx, n, queue)
		ch <- received{r, err}
	}()
	return ch
}

// waiting blocks until the leader has the given number of waiters for a queue.
func waiting(t *testing.T, leader func() *Node, queue string, want int) {
	t.Helper()
	await.Until(t, "the receives wait", func() bool {
		return leader().waits.Count(fsm.DefaultSpool, queue) == want
	})
}

func fixed(n *Node) func() *Node { return func() *Node { return n } }

func mustReceive(t *testing.T, ch <-chan received) fsm.Result {
	t.Helper()
	got := <-ch
	if got.err != nil || got.r.Code != fsm.CodeOK {
		t.Fatalf("receive: %+v, %v", got.r, got.err)
	}
	return got.r
}

func TestWaitingReceiveWakesOnEveryNode(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		makeQueue(t, c.nodes["a"], "q")
		leader := c.leader()
		for _, n := range c.others() {
			ch := receiving(t.Context(), n, "q")
			waiting(t, fixed(leader), "q", 1)
			sent := mustDo(t, c.nodes["b"], keyed("q", name(n), "for "+name(n)))
			r := mustReceive(t, ch)
			if r.ID != sent.ID || r.Payload != "for "+name(n) {
				t.Errorf("%s: received %+v", name(n), r)
			}
			waiting(t, fixed(leader), "q", 0)
		}
	})
}

// A queue stays paused across a leader change. A receive keeps waiting, and is woken when the
// pause ends.
func TestAPauseOutlivesItsLeader(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		makeQueue(t, c.nodes["a"], "q")
		setPaused := func(paused bool) {
			for _, n := range c.others() { // Use every node, so that forwarded responses are covered too.
				r := retryUntilKnown(t, n, fsm.Command{Op: fsm.OpUpdateQueue, Spool: fsm.DefaultSpool, Queue: "q", Patch: fsm.Patch{Set: fsm.FieldPaused, To: fsm.Settings{Paused: paused}}})
				if r.Code != fsm.CodeOK || r.Queue.Settings.Paused != paused {
					t.Fatalf("%s: %+v", name(n), r)
				}
			}
		}
		setPaused(true)
		sent := retryUntilKnown(t, c.nodes["a"], keyed("q", "k", "held back"))
		old := c.leader()
		lead(t, c, name(c.others(name(old))[0]))
		c.settled()
		ch := receiving(t.Context(), old, "q")
		waiting(t, func() *Node { return c.leader() }, "q", 1)
		setPaused(false)
		if r := mustReceive(t, ch); r.ID != sent.ID || r.Retries != 0 {
			t.Errorf("received %+v", r)
		}
	})
}

func TestEmptyReceiveLeavesNoEntry(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		makeQueue(t, c.nodes["a"], "q")
		limit := fsm.Patch{Set: fsm.FieldRecvRateLimit, To: fsm.Settings{RecvRateLimit: fsm.RateLimit{IntervalMicros: fsm.MaxRecvIntervalMicros, Burst: 1}}}
		mustDo(t, c.nodes["a"], fsm.Command{Op: fsm.OpCreateQueue, Queue: "limited", Patch: limit})
		leader := c.leader()
		mustDo(t, leader, fsm.Command{Op: fsm.OpSend, Queue: "limited"})
		if r, err := leader.Receive(within(t), fsm.DefaultSpool, "limited"); err != nil || r.Code != fsm.CodeOK {
			t.Fatalf("%+v, %v", r, err)
		}
		before := leader.Status().LastIndex
		for _, n := range c.others() {
			if r, err := n.Receive(within(t), fsm.DefaultSpool, "q"); err != nil || r.Code != fsm.CodeEmpty {
				t.Errorf("%s: %+v, %v", name(n), r, err)
			}
			if r, err := n.Receive(within(t), fsm.DefaultSpool, "none"); err != nil || r.Code != fsm.CodeQueueNotFound {
				t.Errorf("%s: missing queue: %+v, %v", name(n), r, err)
			}
			if r, err := n.Receive(within(t), fsm.DefaultSpool, "limited"); err != nil || r.Code != fsm.CodeRateLimited || r.RetryAfterMs <= 0 {
				t.Errorf("%s: beyond the limit: %+v, %v", name(n), r, err)
			}
		}
		if after := leader.Status().LastIndex; after != before {
			t.Errorf("the log grew from %d to %d", before, after)
		}
	})
}

func TestAProbeLeasesNothingAndEndsOnlyAFruitlessReceive(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		leader, key := c.leader(), fsm.FingerprintOf("retried")
		for _, queue := range []string{"empty", "full", "leased"} {
			makeQueue(t, leader, queue)
		}
		mustDo(t, leader, fsm.Command{Op: fsm.OpSend, Queue: "full"})
		mustDo(t, leader, fsm.Command{Op: fsm.OpSend, Queue: "leased"})
		mustDo(t, leader, fsm.Command{Op: fsm.OpReceive, Queue: "leased", ReceiveKey: key})
		c.settled()
		before := leader.Status().LastIndex
		for _, n := range c.others() {
			for _, test := range []struct {
				receive fsm.Command
				final   bool
				code    fsm.Code
			}{
				{fsm.Command{Queue: "empty"}, true, fsm.CodeEmpty},
				{fsm.Command{Queue: "none"}, true, fsm.CodeQueueNotFound},
				{fsm.Command{Queue: "leased"}, true, fsm.CodeEmpty},
				{receive: fsm.Command{Queue: "leased", ReceiveKey: key}},
				{receive: fsm.Command{Queue: "full"}},
			} {
				test.receive.Spool = fsm.DefaultSpool
				if r, final, err := n.Probe(within(t), test.receive); err != nil || final != test.final || final && r.Code != test.code {
					t.Errorf("%s, %s: code %d, final %t, error %v", name(n), test.receive.Queue, r.Code, final, err)
				}
			}
		}
		if after := leader.Status().LastIndex; after != before {
			t.Errorf("the log grew from %d to %d", before, after)
		}
	})
}

// An expiring delay and an expiring lease each wake a receive, without any other traffic.
func TestWakeByTime(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		patch := fsm.Patch{Set: fsm.FieldLeaseTimeout, To: fsm.Settings{LeaseTimeoutSeconds: 100}}
		mustDo(t, c.nodes["a"], fsm.Command{Op: fsm.OpCreateQueue, Queue: "q", Patch: patch})
		leader := c.leader()
		mustDo(t, c.nodes["a"], fsm.Command{Op: fsm.OpSend, Queue: "q", DelaySeconds: 100, Payload: "x"})
		for i := range 2 {
			first := receiving(t.Context(), c.nodes["b"], "q")
			waiting(t, fixed(leader), "q", 1)
			for _, s := range c.skew {
				s.Add(int64(101 * time.Second))
			}
			if r := mustReceive(t, first); int(r.Retries) != i {
				t.Errorf("delivery %d: %+v", i, r)
			}
		}
	})
}

// Log time, the clock by which messages expire, advances although no client sends a request.
func TestExpiryWithoutTraffic(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		patch := fsm.Patch{Set: fsm.FieldRetention, To: fsm.Settings{RetentionSeconds: 60}}
		mustDo(t, c.nodes["a"], fsm.Command{Op: fsm.OpCreateQueue, Queue: "q", Patch: patch})
		mustDo(t, c.nodes["a"], fsm.Command{Op: fsm.OpSend, Queue: "q", Payload: "x"})
		later := c.leader().Status().NowMs + 60_000
		for _, s := range c.skew {
			s.Add(int64(61 * time.Second))
		}
		await.Until(t, "the leader advances log time", func() bool { return c.leader().Status().NowMs >= later })
		c.settled()
		if s := stats(t, c.nodes["c"], "q"); s.Total != 0 || s.Totals.Expired != 1 {
			t.Errorf("stats: %+v", s)
		}
	})
}

func TestWaitSurvivesFailover(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		makeQueue(t, c.nodes["a"], "q")
		old := c.leader()
		survivor := c.nodes[c.otherNames(name(old))[0]]
		ch := receiving(t.Context(), survivor, "q")
		waiting(t, fixed(old), "q", 1)
		c.net.Isolate(name(old), c.otherNames(name(old))...)
		next := c.leader(name(old))
		waiting(t, fixed(next), "q", 1)
		retryUntilKnown(t, next, keyed("q", "k", "x"))
		mustReceive(t, ch)
	})
}

// The waiters of a crashed node must not delay the waiters of other nodes.
func TestWaitsOfADeadNode(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 3, func(_ string, cfg *Config) { cfg.tuning.turnTimeout = 2 * testTimeout })
		makeQueue(t, c.nodes["a"], "q")
		leader := c.leader()
		others := c.otherNames(name(leader))
		dead, well := others[0], others[1]
		receiving(t.Context(), c.nodes[dead], "q")
		waiting(t, fixed(leader), "q", 1)
		c.net.Isolate(dead, c.otherNames(dead)...)
		waiting(t, fixed(leader), "q", 0)
		ch := receiving(t.Context(), c.nodes[well], "q")
		waiting(t, fixed(leader), "q", 1)
		mustDo(t, leader, keyed("q", "k", "x"))
		mustReceive(t, ch)
		c.net.Heal()
	})
}

// A receive that waits at the leader itself survives a leadership transfer.
func TestWaitSurvivesHandover(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		makeQueue(t, c.nodes["a"], "q")
		old := c.leader()
		ch := receiving(t.Context(), old, "q")
		waiting(t, fixed(old), "q", 1)
		if err := old.leader.HandOver(within(t), mesh.AnyVoter); err != nil {
			t.Fatal(err)
		}
		await.Until(t, "another node leads", func() bool { return c.leader() != old })
		waiting(t, fixed(c.leader()), "q", 1)
		retryUntilKnown(t, old, keyed("q", "k", "x"))
		mustReceive(t, ch)
	})
}

// A client that disconnects leaves no message leased, whether it was still waiting or a message was just
// being leased to it.
func TestADisconnectedReceiverKeepsNoLease(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		makeQueue(t, c.nodes["a"], "q")
		leader := c.leader()
		for _, n := range c.others() {
			ctx, cancel := context.WithCancel(t.Context())
			ch := receiving(ctx, n, "q")
			waiting(t, fixed(leader), "q", 1)
			cancel()
			<-ch
			waiting(t, fixed(leader), "q", 0)
		}
		// Disable the lease timeout, so that only a release can make the message visible again.
		mustDo(t, leader, fsm.Command{Op: fsm.OpUpdateQueue, Queue: "q", Patch: fsm.Patch{Set: fsm.FieldLeaseTimeout}})
		mustDo(t, leader, keyed("q", "k", "x"))
		for _, n := range c.others() {
			for _, ctx := range []context.Context{ended(), endsLast{t.Context()}} {
				if _, err := n.Receive(ctx, fsm.DefaultSpool, "q"); err == nil {
					t.Errorf("%s: a client that has gone received", name(n))
				}
				await.Until(t, "the message is visible again", func() bool {
					s := stats(t, n, "q")
					return s.Visible == 1 && s.Pending == 0
				})
			}
		}
	})
}

// endsLast is the context of a client that disconnects just as its message arrives.
type endsLast struct{ context.Context }

func (endsLast) Err() error { return context.Canceled }

// The test receives messages of several sizes through every node. Messages that were leased to a
// disconnected client must be released.
func TestReceiveMany(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		makeQueue(t, c.nodes["a"], "q")
		leader := c.leader()
		large := filler.Text(peer.ChunkBytes)
		for _, n := range c.others() {
			for i, payload := range []string{"small", large, large, "last"} {
				mustDo(t, leader, keyed("q", name(n)+key(i), payload))
			}
			var got []string
			for _, want := range []int{2, 2} { // The first receive stops before the second large message, because adding it would exceed the size limit.
				r, err := n.ReceiveMany(within(t), fsm.DefaultSpool, "q", 100, peer.ChunkBytes+100)
				if err != nil || r.Code != fsm.CodeOK || len(r.Deliveries) != want {
					t.Fatalf("%s: %d deliveries, code %d, %v", name(n), len(r.Deliveries), r.Code, err)
				}
				for _, d := range r.Deliveries {
					got = append(got, d.Payload)
					ack := fsm.Token{Sort: fsm.Lease, Queue: d.ID.Queue, Message: d.ID.Message, Moves: d.Moves}
					mustDo(t, n, fsm.Command{Op: fsm.OpAck, Token: ack})
				}
			}
			if !slices.Equal(got, []string{"small", large, large, "last"}) {
				t.Errorf("%s: received other payloads", name(n))
			}

			before := leader.Status().LastIndex
			if r, err := n.ReceiveMany(within(t), fsm.DefaultSpool, "q", 100, 100); err != nil || r.Code != fsm.CodeEmpty {
				t.Errorf("%s: from an empty queue: %+v, %v", name(n), r, err)
			}
			if after := leader.Status().LastIndex; after != before {
				t.Errorf("%s: an empty receive left an entry", name(n))
			}
			mustDo(t, leader, keyed("q", name(n)+"one", ""))
			mustDo(t, leader, keyed("q", name(n)+"two", ""))
			ended, cancel := context.WithCancel(t.Context())
			cancel()
			if _, err := n.ReceiveMany(ended, fsm.DefaultSpool, "q", 100, 0); err == nil {
				t.Errorf("%s: a client that has gone received", name(n))
			}
			for left := 2; left > 0; time.Sleep(retryPause) { // The released messages may become visible one at a time.
				r, err := n.ReceiveMany(within(t), fsm.DefaultSpool, "q", 100, 100)
				if err != nil || r.Code != fsm.CodeOK && r.Code != fsm.CodeEmpty {
					t.Fatalf("%s: %d messages do not come back: %+v, %v", name(n), left, r, err)
				}
				left -= len(r.Deliveries)
			}
		}
	})
}

// If the leader's response is lost, the outcome of a receive is unknown.
func TestReceiveWithALostResponse(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		makeQueue(t, c.nodes["a"], "q")
		leader := c.leader()
		mustDo(t, leader, keyed("q", "k", ""))
		follower := c.nodes[c.otherNames(name(leader))[0]]
		c.net.Cut(name(leader), name(follower)) // The response that carries the leased message is blocked.
		ctx, cancel := context.WithTimeout(t.Context(), 500*time.Millisecond)
		defer cancel()
		if r, err := follower.Receive(ctx, fsm.DefaultSpool, "q"); !errors.Is(err, fsm.ErrUnknown) {
			t.Errorf("asked and not answered: %+v, %v", r, err)
		}
		c.net.Heal()
		c.leader()
	})
}

// A message becomes visible while the leader's queue is full, so the waiting receive cannot lease it. The
// receive must keep trying, and get the message once the queue has space again.
func TestReceiveWaitsOutABusyLeader(t *testing.T) {
	virtual(t, func(t *testing.T) {
		var full atomic.Bool
		c := newCluster(t, 1, func(_ string, cfg *Config) {
			cfg.tuning.adjustBatcher = func(b *propose.BatcherConfig) {
				b.CheckDisk = func() error {
					if full.Load() {
						return propose.ErrBusy
					}
					return nil
				}
			}
		})
		n := c.nodes["a"]
		makeQueue(t, n, "q")
		mustDo(t, n, fsm.Command{Op: fsm.OpSend, Queue: "q", DelaySeconds: 100, Payload: "x"})
		ch := receiving(t.Context(), n, "q")
		waiting(t, fixed(n), "q", 1)
		full.Store(true)
		c.skew["a"].Add(int64(101 * time.Second))
		waiting(t, fixed(n), "q", 0) // The delay has ended and the receive has been woken, but the full queue makes its attempts fail.
		full.Store(false)
		mustReceive(t, ch)
	})
}

// The first waiter gets the first message, whichever node it waits at.
func TestWaitersAreServedInOrder(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		makeQueue(t, c.nodes["a"], "q")
		leader := c.leader()
		const waiters = 60
		var order [waiters]<-chan received
		for i := range order {
			order[i] = receiving(t.Context(), c.nodes[c.names[i%3]], "q")
			waiting(t, fixed(leader), "q", i+1)
		}
		for i, ch := range order {
			sent := mustDo(t, c.nodes[c.names[i%2]], keyed("q", key(i), ""))
			if r := mustReceive(t, ch); r.ID != sent.ID {
				t.Fatalf("waiter %d received %v, want %v", i, r.ID, sent.ID)
			}
		}
	})
}

// The leader wakes only as many waiters as there are messages.
func TestManyWaiters(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		makeQueue(t, c.nodes["a"], "q")
		leader := c.leader()
		const waiters = 300
		got := make(chan received, waiters)
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		for i := range waiters {
			n := c.nodes[c.names[i%3]]
			go func() {
				r, err := receive(ctx, n, "q")
				got <- received{r, err}
			}()
		}
		waiting(t, fixed(leader), "q", waiters)
		seen := make(map[fsm.MessageID]bool)
		for i := range 30 {
			mustDo(t, c.nodes["b"], keyed("q", key(i), ""))
		}
		for range 30 {
			g := <-got
			if g.err != nil || g.r.Code != fsm.CodeOK || seen[g.r.ID] {
				t.Fatalf("received %+v, %v", g.r, g.err)
			}
			seen[g.r.ID] = true
		}
		waiting(t, fixed(leader), "q", waiters-30)
		cancel()
		for range waiters - 30 {
			if g := <-got; g.err == nil {
				t.Fatalf("received %+v", g.r)
			}
		}
		waiting(t, fixed(leader), "q", 0)
	})
}
