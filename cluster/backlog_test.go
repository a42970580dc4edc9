package cluster

import (
	"fmt"
	"math"
	"os"
	"path/filepath"
	"runtime"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/cluster/internal/replica"
	"github.com/spoolraft/spoolraft/cluster/storage"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/internal/budget"
	"github.com/spoolraft/spoolraft/test/support/await"
	"github.com/spoolraft/spoolraft/test/support/filler"
)

// inMemory limits the payload bytes that a node keeps in memory.
func inMemory(bytes int64) func(string, *Config) {
	return func(_ string, cfg *Config) {
		cfg.Memory = budget.New(replica.PayloadsPart*bytes, func() int64 { return 0 })
	}
}

func payloadOf(i int) string { return filler.Pad(fmt.Sprintf("payload %06d ", i), 960) }

// stockBacklog sends messages and waits until every node has moved at least half of them to disk.
func stockBacklog(t *testing.T, c *testCluster, count int) {
	t.Helper()
	stockBacklogWith(t, c, count, payloadOf)
}

func stockBacklogWith(t *testing.T, c *testCluster, count int, payloadOf func(int) string) {
	t.Helper()
	makeQueue(t, c.leader(), "q")
	for first := 0; first < count; first += 100 {
		cmds := make([]fsm.Command, min(100, count-first))
		for i := range cmds {
			cmds[i] = keyed("q", key(first+i), payloadOf(first+i))
		}
		for _, o := range c.leader().DoAll(within(t), cmds) {
			if o.Err != nil || o.Result.Code != fsm.CodeOK {
				t.Fatalf("a send is answered %+v", o)
			}
		}
	}
	onDisk(t, c, count/2)
}

func onDisk(t *testing.T, c *testCluster, least int) {
	t.Helper()
	for _, n := range c.nodes {
		await.Until(t, "the backlog of "+name(n)+" is on its disk", func() bool {
			return n.replica.Shared().PayloadSizes().Placed >= uint64(least*len(payloadOf(0)))
		})
	}
}

// drain receives and acks messages through each node in turn.
func drain(t *testing.T, c *testCluster, from, to int) {
	t.Helper()
	drainExpecting(t, c, from, to, payloadOf)
}

func drainExpecting(t *testing.T, c *testCluster, from, to int, payloadOf func(int) string) {
	t.Helper()
	nodes := []*Node{c.leader()}
	nodes = append(nodes, c.others()...)
	for i, turn := from, 0; i < to; turn++ {
		n := nodes[turn%len(nodes)]
		r := mustDo(t, n, fsm.Command{Op: fsm.OpReceiveMany, Queue: "q", Count: uint32(min(100, to-i)), MaxBytes: 1 << 20})
		if len(r.Deliveries) == 0 {
			time.Sleep(retryPause)
		}
		acks := make([]fsm.Command, len(r.Deliveries))
		for j, d := range r.Deliveries {
			if d.Payload != payloadOf(i) {
				t.Fatalf("message %d has the payload %.30q at %s", i, d.Payload, name(n))
			}
			acks[j] = fsm.Command{Op: fsm.OpAck, Spool: fsm.DefaultSpool, Token: fsm.Token{Sort: fsm.Lease, Queue: d.ID.Queue, Message: d.ID.Message, Moves: d.Moves}}
			i++
		}
		n.DoAll(within(t), acks)
	}
}

// A low disk causes a snapshot. If that raised what the next one needs, small queues would lose their room.
func TestASnapshotDoesNotEnlargeWhatTheNextOneNeeds(t *testing.T) {
	for _, size := range []struct{ payload, count int }{{10_000, 300}, {1, 30_000}} {
		runVirtual(t, fmt.Sprint(size.payload), func(t *testing.T) {
			c := newCluster(t, 1, func(name string, cfg *Config) {
				inMemory(4<<20)(name, cfg)
				cfg.tuning.snapshotBytes = 1 << 40
			})
			n := c.leader()
			needAfterSnapshot := func() int64 {
				if err := n.snapshots.Compact(); err != nil {
					t.Fatal(err)
				}
				return snapshotNeedOf(n)
			}
			stockBacklogWith(t, c, 1000, func(int) string { return filler.Text(10_000) })
			n.replica.SpillBeforeSnapshot()
			needAfterSnapshot()
			send := plainSend("q")
			send.Payload = filler.Text(size.payload)
			sendCopies(t, n, send, size.count)
			before := snapshotNeedOf(n)
			if after := needAfterSnapshot(); after > before+before/10 {
				t.Errorf("the need grew from %d to %d bytes", before, after)
			}
		})
	}
}

func snapshotNeedOf(n *Node) int64 {
	n.snapshots.Measure()
	n.disk.Check()
	return n.capacity.Resources().DiskSnapshot
}

// A backlog on disk is delivered intact, also after a restart and by another leader. The disk
// space is freed once the messages are gone.
func TestTheBacklogIsOnTheDisk(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 3, func(name string, cfg *Config) {
			inMemory(1<<20)(name, cfg)
			cfg.tuning.snapshotBytes = 64 << 10
		})
		const count = 6000
		stockBacklog(t, c, count)
		drain(t, c, 0, 2000)
		for _, n := range c.nodes {
			if err := n.snapshots.Take(1, 1); err != nil {
				t.Fatal(err)
			}
		}
		for _, name := range c.otherNames("") {
			c.stop(name)
			c.start(name)
		}
		onDisk(t, c, 1000)
		drain(t, c, 2000, count)
		c.settled()
		for _, n := range c.nodes {
			await.Until(t, "the disk of "+name(n)+" is free again", func() bool {
				// The backlog was 5 MiB. The last snapshot may still refer to some of it, because freeing
				// so little does not justify another snapshot.
				return diskTaken(filepath.Join(n.cfg.DataDir, storage.BacklogDir)) < 2<<20
			})
			time.Sleep(time.Millisecond) // Raft names a snapshot by its index and millisecond, and the scheduler's took no virtual time.
			if err := n.snapshots.Take(1, 1); err != nil {
				t.Fatal(err)
			}
			await.Until(t, "nothing is left on the disk of "+name(n), func() bool {
				runtime.GC() // A payload file is deleted only when its Go object is garbage collected.
				left, err := os.ReadDir(filepath.Join(n.cfg.DataDir, storage.BacklogDir))
				return err == nil && len(left) == 0
			})
		}
	})
}

// A new node receives every payload, although the other nodes' snapshots contain only references to
// payload files and not the payloads themselves.
func TestANewNodeGetsTheWholeBacklog(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 3, func(name string, cfg *Config) {
			inMemory(1<<20)(name, cfg)
			cfg.tuning.Segment = 64 << 10
		})
		const count = 6000
		stockBacklog(t, c, count)
		leader := c.leader()
		saveAndCut(t, leader)
		metas, err := leader.store.Snapshots.List()
		if err != nil || metas[0].Size > int64(count*len(payloadOf(0))/2) {
			t.Fatalf("the snapshot has the backlog in it: %+v, %v", metas[0], err)
		}
		d := c.add("d")
		await.Until(t, "the new node is one of them", func() bool { return d.Ready() == nil })
		c.settled()
		if d.replica.Restores() == 0 {
			t.Error("it was sent no snapshot")
		}
		drain(t, c, 0, count)
		c.stop(name(leader))
		i := inspect(t, filepath.Join(c.dir, name(leader)))
		for range i.Replay(0, math.MaxUint64) {
		}
		if d := i.Damages(); len(d) > 0 {
			t.Errorf("damaged: %v", d)
		}
	})
}
