package cluster

import (
	"sync/atomic"
	"testing"

	"github.com/spoolraft/spoolraft/cluster/internal/replica"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/test/support/filler"
)

// A snapshot has to write out every payload that is in memory. For large payloads, it would thus use as
// much disk space as it frees in the log, so their log entries must not count as space that a snapshot
// frees. Once the messages are deleted, those entries must count.
func TestLargePayloadsInMemoryPostponeASnapshot(t *testing.T) {
	virtual(t, func(t *testing.T) {
		const sent = replica.MinRewriteBytes + 8<<20
		c := newCluster(t, 1, func(_ string, cfg *Config) { cfg.tuning.snapshotBytes, cfg.tuning.Segment = 1<<40, 32<<20 })
		n := c.nodes["a"]
		makeQueue(t, n, "q")
		payload := filler.Text(1 << 20)
		for range sent >> 20 {
			mustDo(t, n, fsm.Command{Op: fsm.OpSend, Queue: "q", Payload: payload})
		}
		if g := n.snapshots.Measure(); g.Bytes > sent/10 || !g.Any {
			t.Errorf("with all payloads in memory, a snapshot is expected to free %d of %d bytes", g.Bytes, sent)
		}
		if g := schedulerWithoutMinimum(n).Measure(); g.Limit < sent {
			t.Errorf("a snapshot that writes %d bytes is due when it frees %d", sent, g.Limit)
		}
		mustDo(t, n, fsm.Command{Op: fsm.OpDeleteQueue, Queue: "q"})
		if g := n.snapshots.Measure(); g.Bytes < sent {
			t.Errorf("with all payloads gone, a snapshot is expected to free %d of %d bytes", g.Bytes, sent)
		}
	})
}

func TestAPurgeOnALowDiskMakesASnapshotWorthwhile(t *testing.T) {
	virtual(t, func(t *testing.T) {
		var free atomic.Uint64
		free.Store(8 << 30)
		n := newCluster(t, 1, func(_ string, cfg *Config) {
			cfg.tuning.diskSpace = func(string) (uint64, uint64, error) { return free.Load(), 8 << 30, nil }
		}).leader()
		makeQueue(t, n, "q")
		mustDo(t, n, keyed("q", "k", filler.Text(1<<20)))
		if err := n.snapshots.Compact(); err != nil {
			t.Fatal(err)
		}
		free.Store(100 << 20)
		n.disk.Check()
		mustDo(t, n, fsm.Command{Op: fsm.OpPurge, Queue: "q"})
		if g := n.snapshots.Measure(); g.Bytes < 1<<20 {
			t.Errorf("a snapshot would free only %d bytes", g.Bytes)
		}
	})
}
