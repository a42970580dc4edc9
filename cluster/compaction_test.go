package cluster

import (
	"fmt"
	"path/filepath"
	"sync/atomic"
	"testing"

	"github.com/spoolraft/spoolraft/cluster/storage"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/test/support/await"
	"github.com/spoolraft/spoolraft/test/support/filler"
)

func diskTaken(path string) int64 { return storage.DiskTaken(path) }

// ownDisk makes a node see a disk of the given size that holds only its data directory.
func ownDisk(cfg *Config, size *atomic.Int64) {
	cfg.tuning.minFreeBytes, cfg.tuning.snapshotBytes, cfg.tuning.Segment = 256<<10, 512<<10, 128<<10
	cfg.tuning.diskSpace = func(dir string) (free, total uint64, err error) {
		return uint64(max(size.Load()-diskTaken(dir), 0)), uint64(size.Load()), nil
	}
}

// On a nearly full disk, deleting a queue frees its space. Compacting the payload files must fit into the
// disk reserve, which is the space that a node keeps free for such work. The cases differ in how much of
// the payload files belongs to the deleted queue. One case also restarts the node before the files have
// been compacted.
func TestDeletingAQueueOnALowDisk(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		kept, deleted int
		restart       bool
	}{{44_000, 56_000, false}, {70_000, 30_000, true}} {
		runVirtual(t, fmt.Sprintf("%+v", tc), func(t *testing.T) {
			var size atomic.Int64
			size.Store(1 << 40)
			c := newCluster(t, 1, func(name string, cfg *Config) {
				inMemory(512<<10)(name, cfg)
				ownDisk(cfg, &size)
			})
			n := c.nodes["a"]
			makeQueue(t, n, "q")
			makeQueue(t, n, "logs")
			const sends = 200
			payload := filler.Pad("q", tc.kept)
			send := func(queue, payload string) {
				mustDo(t, n, fsm.Command{Op: fsm.OpSend, Queue: queue, Payload: payload})
				// Move the payloads to disk now, while no send is in progress. A concurrent send would leave an unused
				// copy of a payload in the file.
				if err := n.replica.Payloads().Relieve(n.replica.Shared()); err != nil {
					t.Fatal(err)
				}
			}
			for range sends {
				send("q", payload)
				send("logs", filler.Pad("l", tc.deleted))
			}
			dir := n.cfg.DataDir
			size.Store(25 << 20) // The payloads alone leave less free space than the node tries to keep free.
			await.Until(t, "the disk is low and the log is cut", func() bool {
				return n.disk.Low() && n.disk.FreeBytes() > 4<<20 && !n.disk.Full()
			})
			mustDo(t, n, fsm.Command{Op: fsm.OpDeleteQueue, Queue: "logs"})
			if tc.restart {
				if err := n.snapshots.Take(0, 1); err != nil {
					t.Fatal(err)
				}
				c.stop("a")
				n = c.start("a")
			}
			await.Until(t, "the space is free", func() bool {
				if taken := diskTaken(dir); taken > size.Load() {
					t.Fatalf("compaction overflows the disk with %d bytes", taken)
				}
				return n.capacity.Full() == nil && diskTaken(filepath.Join(dir, storage.BacklogDir)) < int64(sends*tc.kept*4/3)
			})
			if r := mustDo(t, n, fsm.Command{Op: fsm.OpReceive, Queue: "q"}); r.Payload != payload {
				t.Errorf("after compaction, the payload is %.20q", r.Payload)
			}
		})
	}
}

// Compacting payload files ends with a snapshot. After a restart, however, Raft takes no snapshot until it
// has applied a new entry. A restarted follower must still be able to compact if the cluster is idle and
// writes no entries.
func TestARestartedFollowerCompactsInAnIdleCluster(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		makeQueue(t, c.leader(), "q")
		c.settled()
		n := c.followers()[0]
		await.Until(t, "the follower takes a snapshot", func() bool { return n.snapshots.Compact() == nil })
		c.stop(name(n))
		n = c.start(name(n))
		await.Until(t, "it takes another after a restart", func() bool { return n.Ready() == nil && n.snapshots.Compact() == nil })
	})
}

// On a nearly full disk, a node removes the log entries that it kept for an absent member. It must do
// so without waiting for another write.
func TestALowDiskCutsTheLogOfAnAbsentMember(t *testing.T) {
	virtual(t, func(t *testing.T) {
		var size atomic.Int64
		size.Store(1 << 40)
		c := newCluster(t, 3, func(name string, cfg *Config) {
			inMemory(512<<10)(name, cfg)
			ownDisk(cfg, &size)
		})
		makeQueue(t, c.leader(), "q")
		c.stop(c.otherNames(name(c.leader()))[0])
		for i := range 100 {
			retryUntilKnown(t, c.leader(), keyed("q", key(i), filler.Text(100_000)))
		}
		n := c.leader()
		if err := n.snapshots.Compact(); err != nil {
			t.Fatal(err)
		}
		if bytes := diskTaken(n.store.Log.Path); bytes < 9<<20 {
			t.Fatalf("a large disk keeps only %d bytes of log for the absent member", bytes)
		}
		size.Store(24 << 20)
		await.Until(t, "the log is cut and sends are accepted", func() bool {
			return diskTaken(n.store.Log.Path) < 2<<20 && n.capacity.Full() == nil
		})
	})
}
