package cluster

import (
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/spoolraft/spoolraft/cluster/internal/propose"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/internal/budget"
	"github.com/spoolraft/spoolraft/test/support/await"
)

// usage simulates the memory use of a test's nodes.
type usage struct {
	used   map[string]*atomic.Int64
	memory map[string]*budget.Memory
}

func newUsage(limits map[string]int64) *usage {
	u := &usage{make(map[string]*atomic.Int64), make(map[string]*budget.Memory)}
	for name, limit := range limits {
		used := new(atomic.Int64)
		u.used[name], u.memory[name] = used, budget.New(limit<<20, used.Load)
	}
	return u
}

func (u *usage) set(name string, mib int64) {
	u.used[name].Store(mib << 20)
	u.memory[name].Look()
}

// setShare makes a node use a share of its budget, including what it has reserved for its messages.
func (u *usage) setShare(n *Node, share float64) {
	memory := u.memory[name(n)]
	n.replica.WithReserve(func(reserve int64) { u.used[name(n)].Store(int64(share*float64(memory.Limit())) - reserve) })
	memory.Look()
}

// refusedFor waits until a send is rejected, and returns the full node that the rejection
// names.
func refusedFor(t *testing.T, n *Node) (full fsm.FullNode) {
	t.Helper()
	await.Until(t, "a send is refused at "+name(n), func() bool {
		r, err := n.Do(within(t), &fsm.Command{Op: fsm.OpSend, Spool: fsm.DefaultSpool, Queue: "q"})
		if f := r.FullNode(); err == nil && f != nil {
			full = *f
			return true
		}
		return false
	})
	return full
}

// taken retries a command until the cluster accepts it.
func taken(t *testing.T, n *Node, cmd fsm.Command) {
	t.Helper()
	await.Until(t, "a send is taken at "+name(n), func() bool { return mustDo(t, n, cmd).Code == fsm.CodeOK })
}

// If one node is out of memory, every node rejects sends to a large queue and names that node. Retries of stored
// sends are still recognized, and commands that free memory still work.
func TestAFullNode(t *testing.T) {
	virtual(t, func(t *testing.T) {
		u := newUsage(map[string]int64{"a": holderMiB, "b": holderMiB, "c": holderMiB})
		c := newCluster(t, 3, func(name string, cfg *Config) { cfg.Memory = u.memory[name] })
		leader := c.leader()
		makeQueue(t, leader, "q")
		landed := mustDo(t, leader, keyed("q", "landed", "x"))
		small := c.otherNames(name(leader))[0]
		sendCopies(t, leader, plainSend("q"), largeBacklog)
		c.settled()
		u.setShare(c.nodes[small], 0.699)
		if u.memory[small].Full() {
			t.Error("the node is full below 70%")
		}
		u.setShare(c.nodes[small], 0.701)
		for _, n := range c.nodes {
			if full := refusedFor(t, n); full.Name != small || full.On != fsm.OnMemory || full.Holder != "queue q" {
				t.Errorf("%s refuses for %+v, want %s", name(n), full, small)
			}
			if r := mustDo(t, n, keyed("q", "new", "")); r.FullNode() == nil {
				t.Errorf("%s takes a new key: %+v", name(n), r)
			}
			if r := mustDo(t, n, keyed("q", "landed", "x")); r.Code != fsm.CodeDuplicate || r.ID != landed.ID {
				t.Errorf("%s answers the repeat of a send that landed with %+v", name(n), r)
			}
			if r := mustDo(t, n, fsm.Command{Op: fsm.OpSend, Queue: "none"}); r.Code != fsm.CodeQueueNotFound {
				t.Errorf("%s answers a send to no queue with %+v", name(n), r)
			}
		}
		if o := leader.Overview(t.Context()); !o.Healthy || len(o.Warnings) != 1 || !strings.HasPrefix(o.Warnings[0], small+" has too little memory") {
			t.Errorf("the overview is %+v", o)
		}
		before := leader.Status().LastIndex
		refusedFor(t, leader)
		if after := leader.Status().LastIndex; after != before {
			t.Errorf("a refusal took %d entries of the log", after-before)
		}
		got := mustDo(t, leader, fsm.Command{Op: fsm.OpReceive, Queue: "q"})
		ack := fsm.Command{Op: fsm.OpAck, Queue: "q", Token: fsm.Token{Sort: fsm.Lease, Queue: got.ID.Queue, Message: got.ID.Message, Moves: got.Moves}}
		if r := mustDo(t, leader, ack); r.Code != fsm.CodeOK {
			t.Errorf("an ack is answered %+v", r)
		}
		u.setShare(c.nodes[small], 0.651)
		if !u.memory[small].Full() {
			t.Error("the node has room again above 65%")
		}
		u.setShare(c.nodes[small], 0.649)
		taken(t, leader, keyed("q", "new", ""))
		c.settled()
	})
}

// A full node makes the cluster reject sends even while the node is down, because the whole state must fit
// into its memory when it returns.
func TestAFullNodeThatIsDown(t *testing.T) {
	virtual(t, func(t *testing.T) {
		u := newUsage(map[string]int64{"a": 1000, "b": 1000, "c": holderMiB})
		c := newCluster(t, 3, func(name string, cfg *Config) { cfg.Memory = u.memory[name] })
		makeQueue(t, c.leader(), "q")
		sendCopies(t, c.leader(), plainSend("q"), largeBacklog)
		u.setShare(c.nodes["c"], 0.8)
		refusedFor(t, c.leader())
		c.stop("c")
		taken(t, c.leader(), keyed("q", "fits", ""))
		for _, name := range []string{"a", "b"} {
			u.set(name, 7)
		}
		if full := refusedFor(t, c.leader()); full.Name != "c" {
			t.Errorf("refused for %+v", full)
		}
	})
}

// While a node has almost no memory left, the leader limits the receives that have an idempotency key
// ([fsm.Command.ReceiveKey]), because remembering the key takes memory. The leader never rejects receives
// without such a key.
func TestACriticalNode(t *testing.T) {
	virtual(t, func(t *testing.T) {
		u := newUsage(map[string]int64{"a": 1000})
		c := newCluster(t, 1, func(name string, cfg *Config) { cfg.Memory = u.memory[name] })
		n := c.nodes["a"]
		makeQueue(t, n, "q")
		sends := make([]fsm.Command, fsm.MaxReceiveCount+2)
		for i := range sends {
			sends[i] = fsm.Command{Op: fsm.OpSend, Spool: fsm.DefaultSpool, Queue: "q"}
		}
		for _, o := range n.DoAll(within(t), sends) {
			if o.Err != nil || o.Result.Code != fsm.CodeOK {
				t.Fatalf("%+v", o)
			}
		}
		u.set("a", 900)
		n.capacity.Update()
		receive := fsm.Command{Op: fsm.OpReceiveMany, Spool: fsm.DefaultSpool, Queue: "q", Count: 600, ReceiveKey: fsm.Fingerprint{1}}
		first := mustDo(t, n, receive)
		receive.ReceiveKey[0]++
		if r := mustDo(t, n, receive); len(r.Deliveries) != 400 {
			t.Errorf("the second receive got %d messages, want the rest of the share", len(r.Deliveries))
		}
		if r := mustDo(t, n, receive); len(r.Deliveries) != 400 {
			t.Errorf("its replay got %d messages", len(r.Deliveries))
		}
		receive.ReceiveKey[0]++
		if _, err := n.Do(within(t), &receive); !errors.Is(err, propose.ErrCritical) {
			t.Errorf("a receive beyond the share is answered %v", err)
		}
		if r := mustDo(t, n, fsm.Command{Op: fsm.OpReceive, Queue: "q"}); r.Code != fsm.CodeOK {
			t.Errorf("a plain receive is answered %+v", r)
		}
		d := first.Deliveries[0]
		mustDo(t, n, fsm.Command{Op: fsm.OpAck, Queue: "q", Token: fsm.Token{Sort: fsm.Lease, Queue: d.ID.Queue, Message: d.ID.Message, Moves: d.Moves}})
		if r := mustDo(t, n, receive); len(r.Deliveries) != 1 {
			t.Errorf("after an ack %d messages are received, want the last", len(r.Deliveries))
		}
		if _, err := n.Backup(within(t)); err == nil {
			t.Error("a backup is made")
		}
	})
}

// A stored message needs more memory once it is leased, delayed or failed, so a node counts that extra
// memory as used from the start. The memory set aside in this way can make the node reject sends even
// though its heap does not grow.
func TestTheReserveCountsAsUsed(t *testing.T) {
	virtual(t, func(t *testing.T) {
		u := newUsage(map[string]int64{"a": 100})
		c := newCluster(t, 1, func(name string, cfg *Config) { cfg.Memory = u.memory[name] })
		n := c.nodes["a"]
		makeQueue(t, n, "q")
		for range 50 {
			n.DoAll(within(t), slices.Repeat([]fsm.Command{{Op: fsm.OpSend, Spool: fsm.DefaultSpool, Queue: "q"}}, 1000))
		}
		u.set("a", 69)
		refusedFor(t, n)
		mustDo(t, n, fsm.Command{Op: fsm.OpPurge, Queue: "q"})
		u.set("a", 64)
		taken(t, n, keyed("q", "fits", ""))
	})
}

// When disk space is low, the node rejects even small sends from half of its reserve on, and keeps the remaining space for commands that free
// space.
func TestALowDisk(t *testing.T) {
	virtual(t, func(t *testing.T) {
		var free atomic.Uint64
		free.Store(2 << 30)
		c := newCluster(t, 1, func(_ string, cfg *Config) {
			cfg.tuning.minFreeBytes = 64 << 20
			cfg.tuning.diskSpace = func(string) (uint64, uint64, error) { return free.Load(), 100 << 30, nil }
		})
		n := c.nodes["a"]
		makeQueue(t, n, "q")
		taken(t, n, keyed("q", "landed", ""))
		free.Store(1<<30 - 1)
		n.disk.Check()
		n.capacity.Update()
		if r := mustDo(t, n, plainSend("q")); r.Code != fsm.CodeOK || n.capacity.Full() == nil {
			t.Errorf("on a low disk, a send to a small queue is answered %+v", r)
		}
		free.Store(1 << 29)
		n.disk.Check()
		if full := refusedFor(t, n); full != (fsm.FullNode{Name: "a", On: fsm.OnDisk}) {
			t.Errorf("refused for %+v", full)
		}
		if r := mustDo(t, n, keyed("q", "landed", "")); r.Code != fsm.CodeDuplicate {
			t.Errorf("the repeat of a send that landed is answered %+v", r)
		}
		if r := mustDo(t, n, fsm.Command{Op: fsm.OpReceive, Queue: "q"}); r.Code != fsm.CodeOK {
			t.Errorf("a receive is answered %+v", r)
		}
		if r := mustDo(t, n, fsm.Command{Op: fsm.OpDeleteQueue, Queue: "q"}); r.Code != fsm.CodeOK {
			t.Errorf("the deletion of a queue is answered %+v", r)
		}
		free.Store(2 << 30)
		n.disk.Check()
		taken(t, n, fsm.Command{Op: fsm.OpCreateQueue, Queue: "after"})
	})
}

// When the leader rejects a forwarded command, the follower receives the cause.
func TestAFollowerLearnsWhyTheLeaderRefused(t *testing.T) {
	virtual(t, func(t *testing.T) {
		u := newUsage(map[string]int64{"a": 1000, "b": 1000, "c": 1000})
		c := newCluster(t, 3, func(name string, cfg *Config) {
			cfg.Memory = u.memory[name]
		})
		leader := c.leader()
		makeQueue(t, leader, "q")
		leader.DoAll(within(t), slices.Repeat([]fsm.Command{{Op: fsm.OpSend, Spool: fsm.DefaultSpool, Queue: "q"}}, fsm.MaxReceiveCount+1))
		receive := fsm.Command{Op: fsm.OpReceiveMany, Spool: fsm.DefaultSpool, Queue: "q", Count: fsm.MaxReceiveCount, ReceiveKey: fsm.Fingerprint{1}}
		mustDo(t, leader, receive)
		u.set(name(leader), 900)
		receive.ReceiveKey[0]++
		await.Until(t, "the leader's memory is critical", leader.capacity.Critical)
		for _, n := range c.followers() {
			want := propose.ErrCritical
			await.Until(t, name(n)+" reports: "+want.Error(), func() bool {
				_, err := n.Do(within(t), &receive)
				return err == want
			})
		}
	})
}

// A receipt is a record that lets the cluster recognize a repeated request. Receipts may use the memory
// that a node has reserved for leasing, delaying or failing its stored messages. While that reserve lasts,
// a nearly full node accepts even a repeatable release, which adds a receipt and frees no memory.
func TestReceiptsBorrowTheReserve(t *testing.T) {
	long(t)
	virtual(t, func(t *testing.T) {
		u := newUsage(map[string]int64{"a": 100})
		c := newCluster(t, 1, func(name string, cfg *Config) { cfg.Memory = u.memory[name] })
		n := c.leader()
		for queue, messages := range map[string]int{"q": fsm.MaxReceiveCount, "untouched": 10_000} {
			makeQueue(t, n, queue)
			n.DoAll(within(t), slices.Repeat([]fsm.Command{{Op: fsm.OpSend, Spool: fsm.DefaultSpool, Queue: queue}}, messages))
		}
		release := func() error {
			var releases []fsm.Command
			for _, d := range mustDo(t, n, fsm.Command{Op: fsm.OpReceiveMany, Queue: "q", Count: fsm.MaxReceiveCount}).Deliveries {
				lease := fsm.Token{Sort: fsm.Lease, Queue: d.ID.Queue, Message: d.ID.Message, Moves: d.Moves}
				releases = append(releases, fsm.Command{Op: fsm.OpRelease, Spool: fsm.DefaultSpool, Token: lease, Repeatable: true})
			}
			return n.DoAll(within(t), releases)[0].Err
		}
		// Set the usage just below 85% of the limit, the level at which memory is critical. The node also counts
		// the memory that it sets aside for leasing its stored messages, which takes the total above that level.
		u.used["a"].Store(85<<20 - 200<<10)
		await.Until(t, "memory is critical", func() bool { u.memory["a"].Look(); return n.capacity.Critical() })
		for round := range 52 {
			if err := release(); err != nil {
				t.Fatalf("after %d000 receipts: %v", round, err)
			}
		}
		u.set("a", 90)
		await.Until(t, "memory is exhausted", n.capacity.Exhausted)
		if err := release(); err != propose.ErrCritical {
			t.Errorf("without memory, a release returns %v", err)
		}
	})
}
