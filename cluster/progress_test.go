package cluster

import (
	"syscall"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/cluster/storage"
	"github.com/spoolraft/spoolraft/test/support/await"
)

// TestAStuckFollowerIsKnownAtOnce checks that a stuck follower is reported right after the other nodes
// restart. A node normally detects such a follower by comparing it with the leader's applied index of a
// few seconds ago, but a restarted node has no such sample yet.
func TestAStuckFollowerIsKnownAtOnce(t *testing.T) {
	virtual(t, func(t *testing.T) {
		log := new(refusingLog)
		c := newCluster(t, 3, func(name string, cfg *Config) {
			if name == "c" {
				cfg.tuning.WrapLog = func(s storage.LogStore) storage.LogStore {
					log.LogStore = s
					return log
				}
			}
		})
		lead(t, c, "a")
		c.settled()
		log.full.Store(true)
		makeQueue(t, c.nodes["a"], "q")
		c.stop("a")
		c.stop("b")
		c.start("a")
		c.start("b")
		leader := c.leader("c")
		follower := c.others("c", name(leader))[0]
		await.Until(t, "both have applied the log and heard from c", func() bool {
			_, leaderKnows := leader.mesh.View(c.nodes["c"].self)
			_, followerKnows := follower.mesh.View(c.nodes["c"].self)
			return leaderKnows && followerKnows && follower.Ready() == nil
		})
		for _, n := range []*Node{leader, follower} {
			if due, applied := n.dueIndex(time.Time{}), c.nodes["c"].replica.AppliedIndex(); due <= applied {
				t.Errorf("without samples, entry %d is due at %s, which c has applied", due, name(n))
			}
		}
		await.Until(t, "the status names the cause", func() bool {
			o := follower.Overview(t.Context())
			return o.Well == 2 && o.MayFail == 0 && o.Members[2].BehindDetail == "it cannot write to its log: "+syscall.ENOSPC.Error()
		})
	})
}
