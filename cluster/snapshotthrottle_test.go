package cluster

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/spoolraft/spoolraft/cluster/backlog"
	"github.com/spoolraft/spoolraft/cluster/internal/snapshotter"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/test/support/await"
	"github.com/spoolraft/spoolraft/test/support/filler"
)

// schedulerWithoutMinimum returns a snapshot scheduler with no minimum for how much the log must grow
// between snapshots. The required growth then depends only on the size of snapshots.
func schedulerWithoutMinimum(n *Node) *snapshotter.Scheduler {
	return snapshotter.New(snapshotter.Config{
		Store: n.store, Replica: n.replica, Compactor: backlog.NewCompactor(n.replica.Payloads()), Disk: n.disk, Raft: n.raft, Mesh: n.mesh,
	})
}

// TestSingleSendsCostNoMoreSnapshotsThanBatches checks that at least about as many messages fit between
// two snapshots when they are sent one at a time as when they are sent in batches.
func TestSingleSendsCostNoMoreSnapshotsThanBatches(t *testing.T) {
	virtual(t, func(t *testing.T) {
		const snapshotBytes = 64 << 10
		sendsUntilDue := func(batch int) (sends int) {
			n := newCluster(t, 1, func(_ string, cfg *Config) {
				cfg.tuning.diskSpace = func(string) (uint64, uint64, error) { return 1 << 40, 1 << 40, nil }
			}).leader()
			makeQueue(t, n, "q")
			mustDo(t, n, fsm.Command{Op: fsm.OpSend, Queue: "q", Payload: filler.Text(snapshotBytes)})
			s := schedulerWithoutMinimum(n)
			if err := s.Compact(); err != nil {
				t.Fatal(err)
			}
			send := fsm.Command{Op: fsm.OpSend, Spool: fsm.DefaultSpool, Queue: "q", Payload: strings.Repeat(".", 256)}
			for g := s.Measure(); g.Bytes < g.Limit; g = s.Measure() {
				sends += len(n.DoAll(within(t), slices.Repeat([]fsm.Command{send}, batch)))
			}
			return sends
		}
		single, batched := sendsUntilDue(1), sendsUntilDue(20)
		t.Logf("snapshots write %d bytes for each single send, and %d for each in a batch", snapshotBytes/single, snapshotBytes/batched)
		if single < batched*9/10 {
			t.Errorf("a snapshot is due after %d single sends, but after %d in batches", single, batched)
		}
	})
}

// Otherwise the log would stay long, and each restart would write the removed payloads to files again.
func TestSpilledPayloadsPostponeASnapshotOnlyUntilTheyAreRemoved(t *testing.T) {
	virtual(t, func(t *testing.T) {
		const sent, size = 4 << 20, 64 << 10
		n := newCluster(t, 1, func(name string, cfg *Config) {
			inMemory(size)(name, cfg)
			cfg.tuning.snapshotBytes = 1 << 40
			cfg.tuning.diskSpace = func(string) (uint64, uint64, error) { return 1 << 40, 1 << 40, nil }
		}).leader()
		makeQueue(t, n, "q")
		for i := range sent / size {
			retryUntilKnown(t, n, keyed("q", key(i), filler.Text(size)))
		}
		await.Until(t, "the backlog counts for under half of its size", func() bool { return n.snapshots.Measure().Bytes < sent/2 })
		mustDo(t, n, fsm.Command{Op: fsm.OpDeleteQueue, Queue: "q"})
		if g := n.snapshots.Measure(); g.Bytes < sent {
			t.Errorf("with all payloads gone, a snapshot is expected to free %d of %d bytes", g.Bytes, sent)
		}
	})
}

// Raft cannot take a snapshot before it has applied an entry, so an attempt would only count as a failure.
func TestASnapshotThatIsDueAtAStartWaitsForALeader(t *testing.T) {
	virtual(t, func(t *testing.T) {
		minBytes := int64(1 << 40)
		c := newCluster(t, 3, func(_ string, cfg *Config) { cfg.tuning.snapshotBytes = minBytes })
		makeQueue(t, c.leader(), "q")
		mustDo(t, c.leader(), keyed("q", "k", filler.Text(1<<20)))
		c.settled()
		c.stopAll()
		minBytes = 64 << 10
		n := c.start("a")
		time.Sleep(time.Minute)
		if failures := counterValue(t, n.metrics.snapshotFailures); failures > 0 {
			t.Errorf("%v snapshots failed without a leader", failures)
		}
		c.start("b")
		await.Until(t, "the node takes its snapshot", func() bool {
			taken, _ := n.store.Snapshots.List()
			return len(taken) > 0
		})
	})
}

func TestAnIdleNodeTidiesUp(t *testing.T) {
	for name, memory := range map[string]func(string, *Config){"in memory": inMemory(64 << 20), "in files": inMemory(64 << 10)} {
		t.Run(name, func(t *testing.T) {
			virtual(t, func(t *testing.T) {
				n := newCluster(t, 1, func(name string, cfg *Config) {
					memory(name, cfg)
					cfg.tuning.snapshotBytes = 64 << 20
				}).leader()
				afterRest := func() *raft.SnapshotMeta {
					time.Sleep(40 * time.Second)
					taken, _ := n.store.Snapshots.List()
					if len(taken) == 0 {
						t.Fatal("an idle node has taken no snapshot")
					}
					return taken[0]
				}
				makeQueue(t, n, "q")
				for i := range 24 {
					retryUntilKnown(t, n, keyed("q", key(i), filler.Text(64<<10)))
				}
				full := afterRest()
				mustDo(t, n, fsm.Command{Op: fsm.OpDeleteQueue, Queue: "q"})
				empty := afterRest()
				if empty.Index == full.Index || empty.Size > 1<<10 {
					t.Errorf("an emptied node keeps the snapshot %+v", empty)
				}
				if makeQueue(t, n, "q"); afterRest().ID != empty.ID {
					t.Error("a tidy node has taken another snapshot")
				}
			})
		})
	}
}

func TestANodeIsIdleWhileItsKeysExpire(t *testing.T) {
	virtual(t, func(t *testing.T) {
		n := newCluster(t, 1, func(_ string, cfg *Config) { cfg.tuning.snapshotBytes = 64 << 20 }).leader()
		window := fsm.Patch{Set: fsm.FieldDedupWindow, To: fsm.Settings{DedupWindowSeconds: 60}}
		mustDo(t, n, fsm.Command{Op: fsm.OpCreateQueue, Queue: "q", Patch: window})
		for i := range 600 {
			mustDo(t, n, keyed("q", key(i), filler.Text(4<<10)))
			time.Sleep(100 * time.Millisecond)
		}
		lastSend := n.replica.AppliedIndex()
		time.Sleep(40 * time.Second)
		if entries := n.replica.AppliedIndex() - lastSend; entries < 300 {
			t.Fatalf("only %d entries have expired keys", entries)
		}
		if taken, _ := n.store.Snapshots.List(); len(taken) == 0 {
			t.Error("the node has taken no snapshot")
		}
	})
}

func TestRemovedCopiesCountTowardASnapshot(t *testing.T) {
	virtual(t, func(t *testing.T) {
		const queues, publishes = 20, 100
		n := newCluster(t, 1, func(_ string, cfg *Config) { cfg.tuning.snapshotBytes = 1 << 40 }).leader()
		mustDo(t, n, fsm.Command{Op: fsm.OpCreateTopic, Topic: "t"})
		for i := range queues {
			makeQueue(t, n, key(i))
			mustDo(t, n, fsm.Command{Op: fsm.OpSubscribe, Topic: "t", Queue: key(i), Subscription: new(fsm.Subscription)})
		}
		n.DoAll(within(t), slices.Repeat([]fsm.Command{{Op: fsm.OpSend, Spool: fsm.DefaultSpool, Topic: "t"}}, publishes))
		stored := n.snapshots.Measure().Bytes
		for i := range queues {
			mustDo(t, n, fsm.Command{Op: fsm.OpDeleteQueue, Queue: key(i)})
		}
		if removed := n.snapshots.Measure().Bytes; removed-stored < 30*queues*publishes {
			t.Errorf("the growth is %d bytes with the copies, and %d without them", stored, removed)
		}
	})
}
