package cluster

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/cluster/internal/peer"
	"github.com/spoolraft/spoolraft/cluster/storage"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/test/support/await"
)

const belowFloor = fsm.MinVersion - 1

// program is what a machine runs.
type program string

const (
	stopped program = "stopped"
	tooOld  program = "too old" // It does not support the floor.
	holding program = "holding" // It supports the floor, but holds its cluster below it.
	current program = "current"
)

// oldCluster is a cluster of three nodes with one keyed message, whose data is below the floor.
type oldCluster struct {
	*testCluster
	runs map[string]program
}

func newOldCluster(t *testing.T) *oldCluster {
	c := &oldCluster{runs: map[string]program{"a": tooOld, "b": tooOld, "c": tooOld}}
	c.testCluster = newCluster(t, 3, func(name string, cfg *Config) {
		cfg.ManualUpgrade = true
		switch c.runs[name] {
		case tooOld:
			cfg.tuning.version, cfg.tuning.minVersion = belowFloor, belowFloor
		case holding:
			cfg.tuning.version, cfg.tuning.minVersion = fsm.MinVersion, belowFloor
		}
	})
	makeQueue(t, c.leader(), "q")
	mustDo(t, c.leader(), keyed("q", "k", "kept"))
	c.settled()
	return c
}

// restartWith stops the named nodes, and then starts them with a program.
func (c *oldCluster) restartWith(p program, names ...string) {
	for _, name := range names {
		if c.nodes[name] != nil {
			c.stop(name)
		}
	}
	for _, name := range names {
		if c.runs[name] = p; p != stopped {
			c.start(name)
		}
	}
}

// letTimePass gives the nodes enough virtual time for every step of an upgrade.
func letTimePass() { time.Sleep(time.Minute) }

func (c *oldCluster) recorded(name string) fsm.Version {
	c.t.Helper()
	id, err := storage.LoadIdentity(filepath.Join(c.dir, name), name)
	if err != nil {
		c.t.Fatal(err)
	}
	return id.LogVersion
}

// wantWhole checks that every running node has the message and its key, at the given log version.
func (c *oldCluster) wantWhole(t *testing.T, v fsm.Version) {
	t.Helper()
	c.leader()
	c.settled()
	for name, n := range c.nodes {
		repeat := mustDo(t, n, keyed("q", "k", "kept"))
		if total := stats(t, n, "q").Total; repeat.Code != fsm.CodeDuplicate || total != 1 || n.Rules() != v {
			t.Errorf("%s has %d messages at version %d, and a repeat gets the code %d", name, total, n.Rules(), repeat.Code)
		}
	}
}

// wantWaiting checks that a node serves nothing, and that each refusal names the step.
func wantWaiting(t *testing.T, n *Node, step string) {
	t.Helper()
	send := keyed("q", "refused", "")
	send.Spool = fsm.DefaultSpool
	_, sendErr := n.Do(within(t), &send)
	query := fsm.Query{Kind: fsm.QueryQueue, Spool: fsm.DefaultSpool, Queue: "q"}
	_, readErr := n.Read(within(t), query)
	_, staleErr := n.ReadStale(within(t), query)
	if !errors.Is(sendErr, fsm.ErrNotApplied) || staleErr == nil {
		t.Errorf("at %s, a send gets %v, and a stale read %v", name(n), sendErr, staleErr)
	}
	for _, text := range []string{fmt.Sprint(sendErr), fmt.Sprint(readErr), fmt.Sprint(n.Ready()), fmt.Sprint(n.Overview(within(t)).Warnings)} {
		if !strings.Contains(text, step) {
			t.Errorf("%s does not name the step %q: %s", name(n), step, text)
		}
	}
}

// The test starts a stopped cluster with every mix of programs. The floor must be recorded exactly if a quorum
// runs the current release, and no other program runs.
func TestOnlyAQuorumOfCurrentNodesReachesTheFloor(t *testing.T) {
	t.Parallel()
	others := []program{stopped, tooOld, holding, current}
	for i, b := range others {
		for _, a := range others[:i+1] {
			runVirtual(t, fmt.Sprint(a, ", ", b), func(t *testing.T) {
				c := newOldCluster(t)
				c.stopAll()
				mix := []program{a, b, current}
				for i, p := range mix {
					c.restartWith(p, c.names[i])
				}
				letTimePass()
				switch {
				case slices.Contains(mix, tooOld):
					wantWaiting(t, c.nodes["c"], "stop all nodes")
				case slices.Contains(mix, holding):
					wantWaiting(t, c.nodes["c"], "finish-upgrade")
				case b == stopped:
					wantWaiting(t, c.nodes["c"], "Start the other nodes")
				default:
					c.wantWhole(t, fsm.MinVersion)
					return
				}
				for _, name := range c.names {
					if v := c.recorded(name); v != belowFloor {
						t.Fatalf("%s has recorded version %d, so there is no way back", name, v)
					}
				}
				c.restartWith(tooOld, c.names...)
				c.wantWhole(t, belowFloor)
			})
		}
	}
}

// An operator has upgraded a quorum by mistake. Whichever node stops next, the way back must stay open.
func TestTheEndOfTheLastEarlierNodeUpgradesNothing(t *testing.T) {
	t.Parallel()
	for _, p := range []program{tooOld, holding} {
		runVirtual(t, string(p), func(t *testing.T) {
			c := newOldCluster(t)
			c.restartWith(p, "a")
			c.restartWith(current, "b")
			c.restartWith(current, "c")
			letTimePass()
			c.restartWith(stopped, "a")
			letTimePass()
			wantWaiting(t, c.nodes["b"], "start that member with this release")
			if b, other := c.recorded("b"), c.recorded("c"); b != belowFloor || other != belowFloor {
				t.Fatalf("the nodes have recorded the versions %d and %d", b, other)
			}
			c.restartWith(current, "a")
			c.wantWhole(t, fsm.MinVersion)
		})
	}
}

func TestAWaitingNodeDoesNotCountAsWell(t *testing.T) {
	t.Parallel()
	for _, p := range []program{tooOld, holding} {
		runVirtual(t, string(p), func(t *testing.T) {
			c := newOldCluster(t)
			c.restartWith(p, c.names...)
			c.leader()
			c.settled()
			saveAndCut(t, c.nodes["c"]) // The node starts with all that the others have applied.
			c.restartWith(current, "c")
			letTimePass()
			if o := c.nodes["a"].Overview(within(t)); !o.Healthy || o.MayFail != 0 {
				t.Errorf("the others report %+v", o)
			}
			if conn, err := c.nodes["a"].dialer.Dial(c.nodes["a"].ClusterID(), peer.KindLink, c.nodes["c"].self, testTimeout); err == nil {
				if conn.Close(); p == tooOld {
					t.Error("the node admits a link that it will close, so the caller may count it as well")
				}
			}
		})
	}
}

func TestFinishingThePreviousUpgradeLetsAWaitingNodeServe(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newOldCluster(t)
		c.restartWith(holding, "a", "b")
		c.restartWith(current, "c")
		c.leader("c")
		if v, err := c.nodes["a"].FinishUpgrade(within(t)); v != fsm.MinVersion || err != nil {
			t.Fatalf("the upgrade finished with %d, %v", v, err)
		}
		c.wantWhole(t, fsm.MinVersion)
	})
}

func TestAMemberThatMissedTheFloorReturns(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newOldCluster(t)
		c.stopAll()
		c.restartWith(current, "a", "b")
		c.wantWhole(t, fsm.MinVersion)

		c.restartWith(tooOld, "c")
		letTimePass()
		if o := c.nodes["a"].Overview(within(t)); o.MayFail != 0 || !strings.Contains(fmt.Sprint(o.Warnings), "the release on c") {
			t.Errorf("beside the old release, the status is %+v", o)
		}
		c.restartWith(current, "c")
		c.wantWhole(t, fsm.MinVersion)
	})
}

// The leader has recorded the floor, but its release adopts it only once every member is up.
func TestAFollowerDoesNotForwardToALeaderBelowTheFloor(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newOldCluster(t)
		c.restartWith(stopped, "b", "c")
		c.restartWith(holding, "a")
		c.nodes["a"].versions.OnEntry(fsm.MinVersion)
		change := c.change
		c.change = func(name string, cfg *Config) {
			change(name, cfg)
			cfg.tuning.heartbeat = time.Hour // The node does not stand for election.
		}
		c.restartWith(current, "c")
		follower := c.nodes["c"]
		await.Until(t, "the follower says why it is not ready", func() bool { return follower.Ready() == errNotAdopted })
		if _, err := follower.Do(within(t), &fsm.Command{Op: fsm.OpCreateQueue, Spool: fsm.DefaultSpool, Queue: "new"}); !errors.Is(err, fsm.ErrNotApplied) {
			t.Errorf("a command gets %v", err)
		}
		c.restartWith(holding, "b")
		ready(t, follower)
		c.wantWhole(t, fsm.MinVersion)
	})
}

func TestAnEmptyNodeDoesNotJoinAClusterBelowTheFloor(t *testing.T) {
	t.Parallel()
	for p, step := range map[program]string{tooOld: "stop all nodes", holding: "finish-upgrade"} {
		runVirtual(t, string(p), func(t *testing.T) {
			c := newOldCluster(t)
			c.restartWith(p, c.names...)
			d := c.add("d")
			letTimePass()
			if why := fmt.Sprint(d.Ready()); !strings.Contains(why, step) || d.ClusterID() != "" || len(c.leader("d").raft.Members()) != 3 {
				t.Errorf("the node has the cluster %q, and says: %s", d.ClusterID(), why)
			}
			c.restartWith(stopped, "a", "b", "c")
			c.restartWith(current, "a", "b", "c")
			ready(t, d)
			c.wantWhole(t, fsm.MinVersion)
		})
	}
}

// The senders of the last entries before an outage may not know their outcome, and could not retry meanwhile.
func TestTheOutageOfAnUpgradeDoesNotUseUpAWindow(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newOldCluster(t)
		c.stopAll()
		time.Sleep(2 * time.Duration(withDedupWindow.To.DedupWindowSeconds) * time.Second)
		c.restartWith(current, c.names...)
		c.wantWhole(t, fsm.MinVersion)
	})
}
