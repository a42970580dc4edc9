package cluster

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/spoolraft/spoolraft/test/support/await"
)

// electReplayingLeader returns a cluster of three whose leader a has restarted, and needs about the given time to replay its log.
func electReplayingLeader(t *testing.T, replay time.Duration) *ailingCluster {
	const entries = 100
	applying := new(atomic.Int64)
	c := newAilingCluster(t, func(name string, cfg *Config) {
		if name == "a" {
			cfg.tuning.wrapFSM = func(f raft.ConfigurationStore) raft.ConfigurationStore { return slowFSM{f, applying} }
		}
	})
	t.Cleanup(func() { applying.Store(0) })
	for range entries {
		if err := c.send("a", 1, time.Second); err != nil {
			t.Fatal(err)
		}
	}
	c.stop("a")
	old := c.leader()
	time.Sleep(time.Second)
	applying.Store(int64(replay / entries))
	a := c.start("a")
	await.Until(t, "a has the whole log", func() bool { return a.Status().LastIndex == old.Status().LastIndex })
	if err := old.transport.RequestElection(a.self); err != nil {
		t.Fatal(err)
	}
	await.Until(t, "both follow a", func() bool { return c.nodes["b"].raft.LeaderID() == a.self && c.nodes["c"].raft.LeaderID() == a.self })
	if a.Leads() {
		t.Fatal("a has already replayed its log")
	}
	return c
}

// expectWhileReplaying checks the readiness of some followers until a serves, and then waits until all nodes are ready.
func (c *ailingCluster) expectWhileReplaying(holds func(error) bool, followers ...string) {
	c.t.Helper()
	for ; !c.nodes["a"].Leads(); time.Sleep(20 * time.Millisecond) {
		for _, name := range followers {
			if err := c.nodes[name].Ready(); !holds(err) && !c.nodes["a"].Leads() {
				c.t.Fatalf("while the leader replays its log, the readiness of %s is %v", name, err)
			}
		}
	}
	for name, n := range c.nodes {
		await.Until(c.t, name+" is ready", func() bool { return n.Ready() == nil })
	}
}

func TestFollowersAreNotReadyWhileTheirLeaderReplaysForLong(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := electReplayingLeader(t, 12*time.Second)
		time.Sleep(6 * time.Second)
		if c.nodes["a"].Leads() {
			t.Fatal("a has already replayed its log")
		}
		c.expectWhileReplaying(func(err error) bool { return err == errPreparing }, "b", "c")
	})
}

func TestFollowersStayReadyWhileANewLeaderPreparesBriefly(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := electReplayingLeader(t, 4*time.Second)
		c.expectWhileReplaying(func(err error) bool { return err == nil }, "b", "c")
	})
}

func TestARestartedFollowerIsNeverReadyBeforeItsLeaderServes(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := electReplayingLeader(t, 10*time.Second)
		c.stop("c")
		c.start("c")
		c.expectWhileReplaying(func(err error) bool { return err != nil }, "c")
	})
}
