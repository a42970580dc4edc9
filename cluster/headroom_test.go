package cluster

import (
	"errors"
	"sync/atomic"
	"testing"

	"github.com/spoolraft/spoolraft/cluster/internal/capacity"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/test/support/await"
	"github.com/spoolraft/spoolraft/test/support/filler"
)

// A follower rejects log entries to keep disk space for a snapshot. The test keeps all payloads in memory,
// so the follower cannot free space by deleting payload files. It then checks two cases:
//
//   - The other follower stops. The quorum now needs this follower, so it must accept entries again.
//   - The backlog is deleted. The follower must catch up through the leader's snapshot, although no client
//     writes to the cluster after the deletion.
func TestAFollowerKeepsSpaceForASnapshot(t *testing.T) {
	t.Parallel()
	const backlogBytes = 400 << 10 // This is too little to make a snapshot due.
	for name, needed := range map[string]bool{"the backlog is deleted": false, "the other follower stops": true} {
		runVirtual(t, name, func(t *testing.T) {
			sizes := map[string]*atomic.Int64{"a": {}, "b": {}, "c": {}}
			c := newCluster(t, 3, func(name string, cfg *Config) {
				sizes[name].Store(1 << 40)
				ownDisk(cfg, sizes[name])
				cfg.tuning.minFreeBytes = 0
			})
			leader := c.leader()
			others := c.otherNames(leader.cfg.NodeID)
			small := c.nodes[others[0]]
			makeQueue(t, leader, "q")
			mustDo(t, leader, keyed("q", "backlog", filler.Text(backlogBytes)))
			c.settled()
			await.Until(t, "the follower knows the size of its next snapshot", func() bool { return small.disk.NextSnapshotBytes() > backlogBytes })
			// size resizes the disk so that its free space stays the same, whatever the follower has written.
			size := func() { sizes[others[0]].Store(diskTaken(small.cfg.DataDir) + backlogBytes/2) }
			await.Until(t, "the follower rejects entries", func() bool {
				size()
				mustDo(t, leader, fsm.Command{Op: fsm.OpSend, Queue: "q"})
				return errors.Is(small.store.Log.WriteFailure(), capacity.ErrHeadroom)
			})
			if needed {
				c.stop(others[1])
				await.Until(t, "the follower completes the quorum", func() bool {
					size()
					_, err := leader.Do(within(t), &fsm.Command{Op: fsm.OpSend, Spool: fsm.DefaultSpool, Queue: "q"})
					return err == nil
				})
				return
			}
			mustDo(t, leader, fsm.Command{Op: fsm.OpDeleteQueue, Queue: "q"})
			deleted := leader.replica.AppliedIndex()
			await.Until(t, "the follower has the leader's snapshot", func() bool { size(); return small.store.Log.Snapshot().Index >= deleted })
			makeQueue(t, leader, "next")
			c.settled()
		})
	}
}
