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

// outlastPeak waits, in virtual time, until a node takes its use of memory as lasting.
func outlastPeak(n *Node) {
	time.Sleep(2 * time.Second)
	n.capacity.Update()
}

// holders is one node with the queues "large" and "small", whose memory or disk the test fills.
type holders struct {
	*Node
	fill func(percentOfMargin int64)
}

func forEachResource(t *testing.T, test func(t *testing.T, h holders, on string)) {
	withResource(t, fsm.OnMemory, test)
	withResource(t, fsm.OnDisk, test)
}

func withResource(t *testing.T, on string, test func(t *testing.T, h holders, on string)) {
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
				u.setShare(n, 0.70+0.15*float64(percent)/100+1e-6)
			} else {
				n.disk.Check()
				kept := int64(n.disk.ReservedBytes())
				margin := kept - (holderMiB<<20+n.capacity.Resources().DiskSnapshot)/2
				free.Store(kept - margin*percent/100)
				n.disk.Check()
			}
			outlastPeak(n)
		}}, on)
	})
}

func TestSmallQueuesLeaveTheReserveOfFollowersThatDoNotReportTheirNeeds(t *testing.T) {
	for version, accepts := range map[fsm.Version]bool{fsm.DiskNeeds - 1: false, fsm.DiskNeeds: true} {
		runVirtual(t, fmt.Sprint(version), func(t *testing.T) {
			const size = 4 * holderMiB << 20
			var free atomic.Uint64
			free.Store(size)
			n := newCluster(t, 3, func(_ string, cfg *Config) {
				cfg.tuning.version = version
				cfg.tuning.minFreeBytes = 1
				cfg.tuning.diskSpace = func(string) (uint64, uint64, error) { return free.Load(), size, nil }
			}).leader()
			makeQueue(t, n, "large")
			makeQueue(t, n, "small")
			sendCopies(t, n, plainSend("large"), largeBacklog)
			free.Store(size/4 - 1)
			outlastPeak(n)
			outlastPeak(n)
			o := n.DoAll(within(t), []fsm.Command{plainSend("small")})[0]
			if accepted := o.Err == nil && o.Result.Code == fsm.CodeOK; n.capacity.Full() == nil || accepted != accepts {
				t.Errorf("with the full node %v, a send to the small queue got %+v", n.capacity.Full(), o)
			}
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

func TestADiskThatNoQueueHasFilledRejectsSmallQueuesAtOnce(t *testing.T) {
	withResource(t, fsm.OnDisk, func(t *testing.T, h holders, _ string) {
		h.fill(150) // The large queue has about a quarter of the margin.
		r := mustDo(t, h.Node, plainSend("small"))
		if full := r.FullNode(); full == nil || full.Name != "a" || full.Holder != "" {
			t.Errorf("the refusal is %+v", full)
		}
	})
}

func TestARequestBeyondTheShareDoesNotBlameAnEmptyQueue(t *testing.T) {
	withResource(t, fsm.OnDisk, func(t *testing.T, h holders, _ string) {
		h.fill(60)
		send := plainSend("small")
		send.Payload = filler.Text(1_000_000)
		r := mustDo(t, h.Node, send)
		if full := r.FullNode(); full == nil || full.Holder != "" {
			t.Errorf("the refusal is %+v", full)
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

// Each way passes one message from the queue "small" on to "large".
func TestAQueueThatFeedsALargeOneIsRefusedButStillDrains(t *testing.T) {
	passOn := func(t *testing.T, n *Node, from, to string) {
		next := leaseFrom(t, n, from, fsm.Command{Op: fsm.OpAckAndSend, Queue: to, Payload: filler.Text(feederBytes)})
		if r := mustDo(t, n, next); r.Code != fsm.CodeOK {
			t.Fatalf("an ack-and-send to %s got the code %d", to, r.Code)
		}
	}
	for name, feed := range map[string]func(t *testing.T, n *Node){
		"ack-and-send": func(t *testing.T, n *Node) { passOn(t, n, "small", "large") },
		"two stages": func(t *testing.T, n *Node) {
			passOn(t, n, "small", "middle")
			passOn(t, n, "middle", "large")
		},
		"move job": func(t *testing.T, n *Node) {
			passOn(t, n, "small", "middle")
			move := &fsm.JobOrder{Action: fsm.ActionMove, To: "large"}
			mustDo(t, n, fsm.Command{Op: fsm.OpOpenJob, Queue: "middle", Name: fmt.Sprint("move", stats(t, n, "large").Total), JobOrder: move})
			await.Until(t, "the job ends", func() bool { return stats(t, n, "middle").Total == 0 })
		},
		"dead letter": func(t *testing.T, n *Node) {
			mustDo(t, n, leaseFrom(t, n, "small", fsm.Command{Op: fsm.OpFail}))
			await.Until(t, "the failed message moves", func() bool { return stats(t, n, "small").Failed == 0 })
		},
	} {
		t.Run(name, func(t *testing.T) {
			forEachResource(t, func(t *testing.T, h holders, _ string) { testFeeder(t, h, feed) })
		})
	}
}

const feederBytes = 200

func testFeeder(t *testing.T, h holders, feed func(*testing.T, *Node)) {
	deadLetters := fsm.Patch{Set: fsm.FieldDeadLetterQueue, To: fsm.Settings{DeadLetterQueue: "large"}}
	mustDo(t, h.Node, fsm.Command{Op: fsm.OpUpdateQueue, Queue: "small", Patch: deadLetters})
	makeQueue(t, h.Node, "middle")
	makeQueue(t, h.Node, "bystander")
	send := plainSend("small")
	send.Payload = filler.Text(feederBytes)
	sendCopies(t, h.Node, send, 1) // It is still there when the sends are refused.
	h.fill(85)
	fed := 0
	for ; mustDo(t, h.Node, send).Code == fsm.CodeOK; fed++ {
		if fed == largeBacklog/8 {
			t.Fatal("the sends were never refused")
		}
		feed(t, h.Node)
		h.fill(85)
	}
	refused := mustDo(t, h.Node, send)
	if full := refused.FullNode(); fed < 3 || full == nil || full.Holder != "queue large" || !full.IsFed {
		t.Errorf("after %d messages, a send got the code %d, %v", fed, refused.Code, full)
	}
	feed(t, h.Node)
	sendCopies(t, h.Node, plainSend("bystander"), 1)

	mustDo(t, h.Node, fsm.Command{Op: fsm.OpPurge, Queue: "large"})
	h.fill(85)
	sendCopies(t, h.Node, send, 1)
}

func TestManyFeedersShareOnePartOfTheMargin(t *testing.T) {
	forEachResource(t, func(t *testing.T, h holders, on string) {
		const feeders = 20
		for i := range feeders {
			makeQueue(t, h.Node, fmt.Sprint("feeder", i))
		}
		for round, refused := 0, 0; refused < feeders; round++ {
			if round == 1000 {
				t.Fatal("some feeders were never refused")
			}
			h.fill(60)
			refused = 0
			for i := range feeders {
				send := plainSend(fmt.Sprint("feeder", i))
				if mustDo(t, h.Node, send).Code != fsm.CodeOK {
					refused++
					continue
				}
				next := fsm.Command{Op: fsm.OpAckAndSend, Queue: "large"}
				mustDo(t, h.Node, leaseFrom(t, h.Node, send.Queue, next))
			}
		}
		margin, each := uint64(holderMiB<<20*15/100), uint64(72)
		if on == fsm.OnDisk {
			margin, each = holderMiB<<20/2, 40
		}
		quarterOfWhatIsLeft := margin * 40 / 100 / 4
		if passed := stats(t, h.Node, "large").Total - largeBacklog; passed*each > quarterOfWhatIsLeft || passed < feeders {
			t.Errorf("the feeders passed on %d messages", passed)
		}
	})
}

func TestAQueueThatHasFedLittleIsOnlyDelayedAtTheCeiling(t *testing.T) {
	forEachResource(t, func(t *testing.T, h holders, _ string) {
		sendCopies(t, h.Node, plainSend("small"), 1)
		h.fill(50)
		mustDo(t, h.Node, leaseFrom(t, h.Node, "small", fsm.Command{Op: fsm.OpAckAndSend, Queue: "large"}))
		h.fill(100)
		if r, err := h.Do(within(t), new(plainSend("small"))); err != propose.ErrCritical && err != propose.ErrDiskFull {
			t.Errorf("a send got the code %d, %v", r.Code, err)
		}
	})
}

func TestALargeQueueOnAFullDiskTakesNoLargerNextStage(t *testing.T) {
	forEachResource(t, func(t *testing.T, h holders, on string) {
		h.fill(10)
		early := leaseFrom(t, h.Node, "large", fsm.Command{Op: fsm.OpAckAndSend, Queue: "large", Payload: filler.Text(1000), Repeatable: true})
		if r := mustDo(t, h.Node, early); r.Code != fsm.CodeOK {
			t.Errorf("with most of the margin left, a larger next stage got the code %d", r.Code)
		}
		h.fill(70)
		if r := mustDo(t, h.Node, early); r.Code != fsm.CodeDuplicate {
			t.Errorf("the repeat of that ack-and-send got the code %d", r.Code)
		}
		for _, size := range []int{100, 1000} {
			next := leaseFrom(t, h.Node, "large", fsm.Command{Op: fsm.OpAckAndSend, Queue: "large", Payload: filler.Text(size)})
			r := mustDo(t, h.Node, next)
			if wantsRefusal := on == fsm.OnDisk && size > 100; (r.FullNode() != nil) != wantsRefusal {
				t.Errorf("a next stage of %d bytes got the code %d", size, r.Code)
			}
		}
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
		outlastPeak(n)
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
