package cluster

import (
	"slices"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/backlog"
	"github.com/spoolraft/spoolraft/cluster/internal/snapshotter"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/internal/filler"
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
