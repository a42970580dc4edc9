package cluster

import (
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/cluster/internal/propose"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/test/support/await"
	"github.com/spoolraft/spoolraft/test/support/filler"
)

// largeBacklog makes a queue a large holder on a node with holderMiB of memory or disk reserve.
const (
	largeBacklog = 8000
	holderMiB    = 10
)

func plainSend(queue string) fsm.Command {
	return fsm.Command{Op: fsm.OpSend, Spool: fsm.DefaultSpool, Queue: queue}
}

func sendCopies(t *testing.T, n *Node, send fsm.Command, count int) {
	t.Helper()
	for ; count > 0; count -= 1000 {
		for _, o := range n.DoAll(within(t), slices.Repeat([]fsm.Command{send}, min(count, 1000))) {
			if o.Err != nil || o.Result.Code != fsm.CodeOK {
				t.Fatalf("a send got %+v", o)
			}
		}
	}
}

// leaseFrom returns a command with the lease of a queue's next message.
func leaseFrom(t *testing.T, n *Node, queue string, c fsm.Command) fsm.Command {
	got := mustDo(t, n, fsm.Command{Op: fsm.OpReceive, Queue: queue})
	c.Spool, c.Token = fsm.DefaultSpool, fsm.Token{Sort: fsm.Lease, Queue: got.ID.Queue, Message: got.ID.Message, Moves: got.Moves}
	return c
}

// holders is one node with the queues "large" and "small", whose memory or disk the test fills.
type holders struct {
	*Node
	fill func(percentOfMargin int64)
}

func forEachResource(t *testing.T, test func(t *testing.T, h holders, on string)) {
	for _, on := range []string{fsm.OnMemory, fsm.OnDisk} {
		runVirtual(t, on, func(t *testing.T) {
			u := newUsage(map[string]int64{"a": holderMiB})
			var free atomic.Int64
			free.Store(4 * holderMiB << 20)
			n := newCluster(t, 1, func(name string, cfg *Config) {
				cfg.Memory, cfg.tuning.minFreeBytes = u.memory[name], 1
				cfg.tuning.diskSpace = func(string) (uint64, uint64, error) { return uint64(free.Load()), 4 * holderMiB << 20, nil }
			}).leader()
			makeQueue(t, n, "large")
			makeQueue(t, n, "small")
			send := plainSend("large")
			send.Payload = filler.Text(100)
			sendCopies(t, n, send, largeBacklog)
			test(t, holders{n, func(percent int64) {
				if on == fsm.OnMemory {
					n.replica.WithReserve(func(reserve int64) { u.used["a"].Store(holderMiB<<20*(7000+15*percent)/10_000 - reserve) })
					u.memory["a"].Look()
				} else {
					kept := int64(n.disk.ReservedBytes())
					margin := (kept - max(n.disk.NextSnapshotBytes(), int64(n.replica.Shared().PayloadSizes().InMemory))*5/4) / 2
					free.Store(kept - margin*percent/100)
					n.disk.Check()
				}
				n.capacity.Update()
			}}, on)
		})
	}
}

func TestEveryWayIntoALargeQueueIsRefused(t *testing.T) {
	forEachResource(t, func(t *testing.T, h holders, on string) {
		for _, queue := range []string{"large", "small"} {
			mustDo(t, h.Node, fsm.Command{Op: fsm.OpCreateTopic, Topic: queue})
			mustDo(t, h.Node, fsm.Command{Op: fsm.OpSubscribe, Topic: queue, Queue: queue, Subscription: &fsm.Subscription{}})
		}
		mustDo(t, h.Node, fsm.Command{Op: fsm.OpSubscribe, Topic: "large", Queue: "small", Subscription: &fsm.Subscription{}})
		mustDo(t, h.Node, fsm.Command{Op: fsm.OpPutDocument, Kind: fsm.ChannelDocument, Name: "hooks", Payload: "{}"})
		mustDo(t, h.Node, keyed("large", "landed", ""))
		h.fill(10)
		for _, queue := range []string{"large", "small"} {
			publish := fsm.Command{Op: fsm.OpSend, Spool: fsm.DefaultSpool, Topic: queue}
			for way, commands := range map[string][]fsm.Command{
				"a send":          {plainSend(queue)},
				"a keyed send":    {keyed(queue, "new", "")},
				"a batch":         slices.Repeat([]fsm.Command{plainSend(queue)}, 50),
				"an ordered send": {fsm.SendInOrder([]fsm.Command{plainSend(queue), plainSend(queue)})},
				"a publish":       {publish, publish},
				"a channel": {{
					Op: fsm.OpClaimAndSend, Spool: fsm.DefaultSpool, Queue: queue, Name: "hooks",
					Key: fsm.FingerprintOf(queue), Owner: fsm.Owner{1}, WindowSeconds: 600, LapseMs: 1000, MaxKeys: 10,
				}},
			} {
				for _, o := range h.DoAll(within(t), commands) {
					full := o.Result.FullNode()
					named := full != nil && full.On == on && full.Holder == "queue large" && strings.HasPrefix(full.Holds, "8001 messages, 1 deduplication key and ")
					if accepted := o.Err == nil && o.Result.Code == fsm.CodeOK; queue == "large" && !named || queue == "small" && !accepted {
						t.Errorf("%s to the %s queue got the code %d, %v, %v", way, queue, o.Result.Code, full, o.Err)
					}
				}
			}
			preview := h.Rejection(t.Context(), 0, plainSend(queue))
			a, err := h.Read(t.Context(), fsm.Query{Kind: fsm.QueryDiagnosis, Spool: fsm.DefaultSpool, Queue: queue})
			if isLarge := queue == "large"; err != nil || (a.Diagnosis.Holder == "queue large") != isLarge || (preview.FullNode() != nil) != isLarge {
				t.Errorf("the %s queue has the diagnosis %+v, %v and the preview %v", queue, a.Diagnosis, err, preview.FullNode())
			}
		}
		if r := mustDo(t, h.Node, keyed("large", "landed", "")); r.Code != fsm.CodeDuplicate {
			t.Errorf("the repeat of a stored send got the code %d", r.Code)
		}
		if r := mustDo(t, h.Node, fsm.Command{Op: fsm.OpCreateQueue, Queue: "new"}); r.Code != fsm.CodeOK {
			t.Errorf("a new queue got the code %d", r.Code)
		}
		if !warnsOf(h.Node, "The queue large in spool default holds 8001 messages") || warnsOf(h.Node, "queue small") {
			t.Errorf("the warnings are %q", h.ownView().Warnings)
		}
		reported := 0
		for name, value := range gathered(t, h.Node) {
			if strings.HasPrefix(name, "full_holder_items") && strings.Contains(name, "large") && value == 8001 {
				reported++
			}
		}
		if reported != 1 {
			t.Errorf("%d metrics have the large queue's messages", reported)
		}
		h.fill(100)
		if _, err := h.Do(within(t), new(plainSend("new"))); err != propose.ErrCritical && err != propose.ErrDiskFull {
			t.Errorf("without any room, a send to an empty queue got %v", err)
		}
	})
}

func TestKeptResultsMakeAQueueLarge(t *testing.T) {
	forEachResource(t, func(t *testing.T, h holders, _ string) {
		makeQueue(t, h.Node, "q")
		finishJobs(t, h.Node, 0, 600)
		h.fill(95)
		r := mustDo(t, h.Node, plainSend("q"))
		if full := r.FullNode(); full == nil || !strings.HasPrefix(full.Holds, "600 kept results") {
			t.Errorf("a send got the code %d, %v", r.Code, full)
		}
	})
}

func TestABatchCannotMakeASmallQueueLarge(t *testing.T) {
	forEachResource(t, func(t *testing.T, h holders, _ string) {
		h.fill(60)
		send := plainSend("small")
		send.Payload = filler.Text(1000)
		outcomes := h.DoAll(within(t), slices.Repeat([]fsm.Command{send}, 1000))
		if first, last := outcomes[0].Result, outcomes[999].Result; first.Code != fsm.CodeOK || last.FullNode() == nil {
			t.Errorf("the first send got the code %d, and the last %d", first.Code, last.Code)
		}
	})
}

func TestASmallQueueCannotFeedALargeOneToTheEnd(t *testing.T) {
	forEachResource(t, func(t *testing.T, h holders, _ string) {
		deadLetters := fsm.Patch{Set: fsm.FieldDeadLetterQueue, To: fsm.Settings{DeadLetterQueue: "large"}}
		mustDo(t, h.Node, fsm.Command{Op: fsm.OpUpdateQueue, Queue: "small", Patch: deadLetters})
		makeQueue(t, h.Node, "backlog")
		sendCopies(t, h.Node, plainSend("backlog"), 1)
		time.Sleep(time.Second)
		passOn := func(from, to string) fsm.Command {
			return leaseFrom(t, h.Node, from, fsm.Command{Op: fsm.OpAckAndSend, Queue: to, Repeatable: true})
		}
		h.fill(10)
		sendCopies(t, h.Node, plainSend("small"), 3)
		early := passOn("small", "large")
		if r := mustDo(t, h.Node, early); r.Code != fsm.CodeOK {
			t.Errorf("with most of the margin left, an ack-and-send got the code %d", r.Code)
		}
		h.fill(70)
		if r := mustDo(t, h.Node, passOn("small", "large")); r.FullNode() == nil || r.FullNode().Holder != "queue large" {
			t.Errorf("with little of it left, an ack-and-send got the code %d", r.Code)
		}
		if r := mustDo(t, h.Node, early); r.Code != fsm.CodeDuplicate {
			t.Errorf("the repeat of an ack-and-send got the code %d", r.Code)
		}
		if r := mustDo(t, h.Node, passOn("backlog", "large")); r.Code != fsm.CodeOK {
			t.Errorf("the ack-and-send of a message from before the shortage got the code %d", r.Code)
		}
		for _, to := range []string{"large", "small"} {
			if r := mustDo(t, h.Node, passOn("large", to)); r.Code != fsm.CodeOK {
				t.Errorf("an ack-and-send from the large queue to the %s one got the code %d", to, r.Code)
			}
		}
		mustDo(t, h.Node, leaseFrom(t, h.Node, "small", fsm.Command{Op: fsm.OpFail}))
		if _, err := h.Do(within(t), &fsm.Command{Op: fsm.OpDeadLetter, Spool: fsm.DefaultSpool, Queue: "small", Count: 1}); err != propose.ErrCritical {
			t.Errorf("a move to the large dead-letter queue got %v", err)
		}
		h.fill(10)
		await.Until(t, "the failed message moves", func() bool { return stats(t, h.Node, "small").Failed == 0 })
	})
}

func TestReceiptsSlowABusyQueueButRejectNothing(t *testing.T) {
	virtual(t, func(t *testing.T) {
		u := newUsage(map[string]int64{"a": 2})
		n := newCluster(t, 1, func(name string, cfg *Config) { cfg.Memory = u.memory[name] }).leader()
		makeQueue(t, n, "busy")
		makeQueue(t, n, "quiet")
		sendCopies(t, n, plainSend("busy"), 2000)
		for i := range 1000 {
			mustDo(t, n, fsm.Command{Op: fsm.OpReceive, Queue: "busy", ReceiveKey: fsm.FingerprintOf(fmt.Sprint(i))})
		}
		mustDo(t, n, fsm.Command{Op: fsm.OpPurge, Queue: "busy"})
		u.used["a"].Store(2 << 20 * 84 / 100)
		u.memory["a"].Look()
		n.capacity.Update()
		accepted := 0
		for range 20 {
			switch r, err := n.Do(within(t), new(plainSend("busy"))); {
			case err == nil && r.Code == fsm.CodeOK:
				accepted++
			case err != propose.ErrCritical:
				t.Fatalf("a send got the code %d, %v", r.Code, err)
			}
		}
		if accepted == 0 || accepted == 20 || !warnsOf(n, "the receipts") {
			t.Errorf("%d of 20 sends were accepted, with the warnings %q", accepted, n.ownView().Warnings)
		}
		sendCopies(t, n, plainSend("quiet"), 1)
		time.Sleep(2 * time.Second)
		sendCopies(t, n, plainSend("busy"), 1)
	})
}
