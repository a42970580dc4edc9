package cluster

import (
	"os"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/spoolraft/spoolraft/cluster/storage"
	"github.com/spoolraft/spoolraft/test/support/await"
	"github.com/spoolraft/spoolraft/test/support/filler"
)

// refusingLog is a log store that reports a full disk on demand.
type refusingLog struct {
	storage.LogStore
	full    atomic.Bool
	refused atomic.Int64
	pause   gate // delays the rejections
}

func (r *refusingLog) StoreLogs(logs []*raft.Log) error {
	if r.full.Load() {
		r.pause.pass()
		r.refused.Add(1)
		return &os.PathError{Op: "write", Path: "log", Err: syscall.ENOSPC}
	}
	return r.LogStore.StoreLogs(logs)
}

// A follower repeatedly rejects appends, as one with a full disk does. The other nodes
// continue, and the same leader later resumes replication to that follower.
func TestReplicationResumesAfterARejection(t *testing.T) {
	virtual(t, func(t *testing.T) {
		disks := make(map[string]*refusingLog)
		c := newCluster(t, 3, func(name string, cfg *Config) {
			cfg.tuning.WrapLog = func(s storage.LogStore) storage.LogStore {
				disks[name] = &refusingLog{LogStore: s}
				return disks[name]
			}
		})
		makeQueue(t, c.nodes["a"], "q")
		leader := c.leader()
		term := leader.Status().Term
		follower := c.nodes[c.otherNames(name(leader))[0]]
		disk, sent := disks[name(follower)], 0
		send := func() {
			mustDo(t, leader, keyed("q", key(sent), filler.Text(1000)))
			sent++
		}
		for range 3 {
			disk.full.Store(true)
			before := disk.refused.Load()
			await.Until(t, "the follower has refused", func() bool {
				send()
				return disk.refused.Load() > before+1
			})
			disk.full.Store(false)
			send()
			last := leader.Status().AppliedIndex
			await.Until(t, "the follower has what it refused", func() bool { return follower.Status().AppliedIndex >= last })
		}
		c.settled()
		if s := stats(t, follower, "q"); s.Total != uint64(sent) {
			t.Errorf("%d messages, want %d", s.Total, sent)
		}
		if now := c.leader(); now != leader || now.Status().Term != term {
			t.Errorf("%s led in term %d, and now %s in term %d", name(leader), term, name(now), now.Status().Term)
		}
	})
}
