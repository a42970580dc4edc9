package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/test/support/await"
	"github.com/spoolraft/spoolraft/test/support/testtier"
)

// heldCluster is a cluster in which only the node c holds upgrades.
type heldCluster struct {
	*testCluster
	version fsm.Version // what a node supports from its next start on
}

func newHeldCluster(t *testing.T, version fsm.Version) *heldCluster {
	c := &heldCluster{version: version}
	c.testCluster = newCluster(t, 3, func(name string, cfg *Config) {
		cfg.tuning.version, cfg.tuning.minVersion = c.version, version
		cfg.ManualUpgrade = name == "c"
	})
	c.wantVersion(t, version)
	return c
}

func (c *heldCluster) restart(names ...string) {
	for _, name := range names {
		c.stop(name)
		c.start(name)
		c.settled()
	}
}

// wantVersion lets enough virtual time pass for an adoption, and then checks each node's state and directory.
func (c *heldCluster) wantVersion(t *testing.T, v fsm.Version) {
	t.Helper()
	time.Sleep(20 * c.leader().cfg.tuning.pingInterval)
	for name, n := range c.nodes {
		if n.Rules() != v || n.versions.LogVersion() != v {
			t.Fatalf("%s has adopted %d and recorded %d, want %d", name, n.Rules(), n.versions.LogVersion(), v)
		}
	}
}

func TestEachUpgradeIsHeldUntilItIsFinished(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newHeldCluster(t, fsm.LastVersion-2)
		wantRefusal := func(node string) {
			t.Helper()
			c.leader()
			_, err := c.nodes["a"].FinishUpgrade(within(t))
			if behind, ok := errors.AsType[*fsm.BehindError](err); !ok || !slices.Equal(behind.Nodes, []string{node}) {
				t.Fatalf("got %v, want a refusal that names %s", err, node)
			}
		}
		warns := func(text string) bool {
			return strings.Contains(strings.Join(c.nodes["a"].Overview(within(t)).Warnings, ""), text)
		}
		for range 2 {
			c.version++
			c.restart("a", "c")
			wantRefusal("b")
			c.restart("b")
			c.stop("c")
			wantRefusal("c")
			if warns("can still roll back") {
				t.Error("the status promises a rollback without having asked every member")
			}
			c.start("c")
			c.settled()
			if c.wantVersion(t, c.version-1); !warns("cluster finish-upgrade") || !warns("can still roll back") {
				t.Error("the status does not name the command")
			}
			for name, n := range c.nodes {
				_, err := n.Do(within(t), &fsm.Command{Op: fsm.OpPutDocument, Kind: fsm.ChannelDocument, Name: "x", Payload: "{}", Since: c.version})
				if !strings.Contains(fsm.CauseOf(err), "cluster finish-upgrade") {
					t.Errorf("a new command at %s got %v", name, err)
				}
			}
			for name, n := range c.nodes {
				if v, err := n.FinishUpgrade(within(t)); v != c.version || err != nil {
					t.Fatalf("%s finished with %d, %v", name, v, err)
				}
			}
			if c.wantVersion(t, c.version); warns("upgrade") {
				t.Error("the status still warns")
			}
		}
	})
}

func TestFinishingSurvivesTheLeadersDeath(t *testing.T) {
	testtier.Need(t, testtier.All, "runs many clusters")
	for step := range 5 {
		for _, atLeader := range []bool{true, false} {
			t.Run(fmt.Sprint(step, " ", atLeader), func(t *testing.T) {
				virtual(t, func(t *testing.T) { killWhileFinishing(t, step, atLeader) })
			})
		}
	}
}

// killWhileFinishing kills the leader after so many nodes have recorded the version, or in step 4 after it has
// adopted it.
func killWhileFinishing(t *testing.T, step int, atLeader bool) {
	c := newHeldCluster(t, fsm.LastVersion-1)
	c.version++
	c.restart("a", "b", "c")
	c.wantVersion(t, c.version-1)
	c.delayLinks(10 * time.Millisecond) // This keeps the steps apart.
	leader := c.leader()
	asked := leader
	if !atLeader {
		asked = c.others(name(leader))[0]
	}
	progress := func() int {
		done := int(leader.Rules() - (c.version - 1))
		for _, n := range c.nodes {
			done += int(n.versions.LogVersion() - (c.version - 1))
		}
		return done
	}
	ctx, cancel := context.WithCancel(within(t))
	ended := make(chan error, 1)
	go func() {
		_, err := asked.FinishUpgrade(ctx)
		ended <- err
	}()
	await.Until(t, "the step is reached", func() bool { return progress() >= step })
	c.net.Isolate(name(leader), c.otherNames(name(leader))...) // Like a killed process, it tells nobody of its end.
	cancel()
	err := <-ended
	c.stop(name(leader))
	c.leader()
	c.net.Heal()
	c.start(name(leader))
	c.settled()
	if errors.Is(err, fsm.ErrNotApplied) || errors.Is(err, fsm.ErrClosed) {
		c.wantVersion(t, c.version-1)
	} else if step > 0 {
		c.wantVersion(t, c.version)
	}
	if _, err := c.leader().FinishUpgrade(within(t)); err != nil {
		t.Fatalf("the repeat failed: %v", err)
	}
	c.wantVersion(t, c.version)
}
