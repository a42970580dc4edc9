package cluster

import (
	"errors"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/cluster/discovery"
	"github.com/spoolraft/spoolraft/cluster/storage"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/test/support/await"
	"github.com/spoolraft/spoolraft/test/support/parts"
	"github.com/spoolraft/spoolraft/test/support/testtier"
)

// allWait checks that no running node creates a cluster, and that each says why.
func (c *testCluster) allWait() {
	c.t.Helper()
	time.Sleep(time.Minute)
	for name, n := range c.nodes {
		if n.ClusterID() != "" || !warnsOf(n, "cluster bootstrap") {
			c.t.Fatalf("%s is in the cluster %q: %v", name, n.ClusterID(), n.Ready())
		}
	}
}

func (c *testCluster) reset(name string) {
	c.t.Helper()
	dir := filepath.Join(c.dir, name)
	if _, err := storage.Reset(dir); err != nil {
		c.t.Fatal(err)
	}
	if left, _ := os.ReadDir(dir); len(left) != 3 {
		c.t.Errorf("a reset must leave only the lock, the identity and the old data, but left %v", left)
	}
}

func TestManualBootstrapHappensOnce(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newUnstartedCluster(t, 3, func(name string, cfg *Config) { cfg.ManualBootstrap = name != "c" })
		c.startAll()
		c.allWait()
		for _, name := range []string{"b", "a", "b"} {
			if id, err := storage.RequestBootstrap(within(t), filepath.Join(c.dir, name)); err != nil || id != c.leader().ClusterID() {
				t.Fatalf("%s is in the cluster %q: %v", name, id, err)
			}
		}
		c.stopAll()
		for _, name := range c.names {
			c.empty(name)
		}
		c.startAll()
		c.allWait()
	})
}

func recoverInPlace(t *testing.T, c *testCluster, name string) {
	t.Helper()
	dir := filepath.Join(c.dir, name)
	if _, err := examined(t, dir).Recover(dir); err != nil {
		t.Fatal(err)
	}
}

// keepsWaiting checks that the node does not serve, and says why.
func keepsWaiting(t *testing.T, n *Node, why string) {
	t.Helper()
	time.Sleep(time.Minute)
	if n.raft.Instance() != nil || !warnsOf(n, why) || !warnsOf(n, storage.SaveFirst+"To keep the other cluster") {
		t.Fatalf("%s does not wait: %v", name(n), n.Ready())
	}
}

// recoveredBeside returns a cluster that keeps running while a is recovered by mistake. That node is stopped.
func recoveredBeside(t *testing.T) *testCluster {
	c := newCluster(t, 3, nil)
	makeQueue(t, c.nodes["a"], "q")
	c.settled()
	c.stop("a")
	recoverInPlace(t, c, "a")
	retryUntilKnown(t, c.leader(), keyed("q", "later", ""))
	return c
}

// remembers waits until the three nodes form one cluster, and reports whether that knows the key.
func remembers(t *testing.T, c *testCluster, key string) bool {
	c.votersAre(c.ids()...)
	return retryUntilKnown(t, c.nodes["a"], keyed("q", key, "")).Code == fsm.CodeDuplicate
}

func TestARecoveredNodeLeavesAWorkingClusterAlone(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := recoveredBeside(t)
		keepsWaiting(t, c.start("a"), "b, c of the cluster")
		if b := c.nodes["b"]; !warnsOf(b, "data waits on a of the cluster "+c.nodes["a"].ClusterID()+" (last write 20") {
			t.Errorf("the cluster warns: %q", b.ownView().Warnings)
		}
		for _, n := range c.nodes {
			if n.meetingView().IsSplit() || warnsOf(n, "split brain") {
				t.Errorf("%s reports a split: %q", name(n), n.ownView().Warnings)
			}
		}
		c.stopAll() // After a power failure, the recovered node starts first.
		keepsWaiting(t, c.start("a"), "was running on b, c")
		c.start("b")
		c.start("c")
		c.leader("a")
		c.stop("a")
		c.empty("a")
		c.start("a")
		if !remembers(t, c, "later") {
			t.Error("the working cluster lost a message")
		}
	})
}

func TestAWaitingNodeServesAfterAnExplicitAct(t *testing.T) {
	for way, gone := range map[string]bool{"reset": false, "bootstrap": true} {
		t.Run(way, func(t *testing.T) {
			virtual(t, func(t *testing.T) {
				c := recoveredBeside(t)
				a := c.start("a")
				c.stop("b")
				c.stop("c")
				c.reset("b")
				c.start("b")
				keepsWaiting(t, a, "was running on c and")
				if gone {
					if id, err := storage.RequestBootstrap(within(t), a.cfg.DataDir); err != nil || id != a.ClusterID() {
						t.Fatalf("a is in the cluster %q: %v", id, err)
					}
					ready(t, a)
				}
				c.reset("c")
				c.start("c")
				if remembers(t, c, "later") {
					t.Error("the nodes do not serve the recovered data")
				}
			})
		})
	}
}

// bothServe checks that the nodes keep running, accept writes, and report the split.
func bothServe(t *testing.T, nodes ...*Node) {
	t.Helper()
	time.Sleep(time.Minute)
	for _, n := range nodes {
		if n.life.HasFailed() || n.Ready() != nil || !warnsOf(n, "split brain") {
			t.Fatalf("%s is ready (%v), and warns: %q", name(n), n.Ready(), n.ownView().Warnings)
		}
		mustDo(t, n, keyed("q", "through "+name(n), ""))
	}
}

// writeNow sends a message, and returns how a warning gives the time of that write.
func writeNow(t *testing.T, n *Node, key string) string {
	time.Sleep(time.Until(time.Now().Add(10 * time.Second).Truncate(time.Second)))
	mustDo(t, n, keyed("q", key, ""))
	return n.ClusterID() + " (last write " + time.Now().UTC().Format(time.RFC3339) + ")"
}

func TestASplitGivesEachSidesMessages(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		makeQueue(t, c.nodes["a"], "q")
		mustDo(t, c.nodes["a"], keyed("q", "shared", ""))
		c.settled()
		c.stopAll()
		recoverInPlace(t, c, "a")
		a := c.start("a")
		await.Until(t, "a serves", func() bool { return a.Ready() == nil })
		mustDo(t, a, keyed("q", "new", ""))
		c.start("b")
		c.start("c")
		await.Until(t, "a gives both numbers", func() bool { return warnsOf(a, "with 2 messages, which has met") && warnsOf(a, "with 1 message.") })
	})
}

func TestARecoveredNodeKeepsServingWhenAPartitionHeals(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := recoveredBeside(t)
		view := &blindfolded{Service: c.hub.Service()}
		c.change = func(_ string, cfg *Config) { cfg.Discovery = view }
		a := c.start("a")
		ready(t, a)
		lastWrites := []string{writeNow(t, c.nodes["b"], "old"), writeNow(t, a, "new")}
		view.sees.Store(true)
		c.change = nil
		c.stop("b") // An election adds entries, but no write.
		c.start("b")
		for _, n := range c.nodes {
			for _, text := range lastWrites {
				await.Until(t, name(n)+" says "+text, func() bool { return warnsOf(n, text) })
			}
		}
		bothServe(t, a, c.nodes["b"], c.nodes["c"])
	})
}

// A node without a leader applies no entries, so only its files tell its last write.
func TestANodeWithoutALeaderKnowsItsLastWrite(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		makeQueue(t, c.nodes["a"], "q")
		lastWrite := writeNow(t, c.nodes["b"], "k")
		c.settled()
		c.stopAll()
		recoverInPlace(t, c, "a")
		a := c.start("a")
		c.start("b")
		await.Until(t, "a says "+lastWrite, func() bool { return warnsOf(a, lastWrite) })
	})
}

// The look takes as long as a command waits for a leader, so Start must not leave it to the background.
func TestARecoveredNodeWithGossipServesOnceStarted(t *testing.T) {
	testtier.Need(t, testtier.All, "waits in real time")
	t.Parallel()
	c := newCluster(t, 1, nil)
	makeQueue(t, c.nodes["a"], "q")
	c.stop("a")
	recoverInPlace(t, c, "a")
	c.change = func(_ string, cfg *Config) {
		cfg.Discovery, cfg.Gossip.Listen = nil, parts.FreeAddress(t)
	}
	if n := c.start("a"); n.raft.Instance() == nil {
		t.Errorf("the node has not started Raft: %v", n.Ready())
	}
}

// A node without join addresses can still be found by the cluster into which it has grown.
func TestOnlyAPrivateNodeSkipsTheLook(t *testing.T) {
	for _, private := range []bool{false, true} {
		if look := (&Node{cfg: Config{Private: private}}).lookTime(); (look == 0) != private {
			t.Errorf("with Private set to %v, the look takes %v", private, look)
		}
	}
}

// blindfolded finds no nodes at first.
type blindfolded struct {
	discovery.Service
	sees atomic.Bool
}

func (b *blindfolded) Peers() []discovery.Peer {
	if !b.sees.Load() {
		return nil
	}
	return b.Service.Peers()
}

// The old nodes serve for as long as they are a quorum. Replacing one of them leaves the other over.
func TestAReplacedClusterEndsWithItsQuorum(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		makeQueue(t, c.nodes["a"], "q")
		mustDo(t, c.nodes["a"], keyed("q", "k", ""))
		c.settled()
		c.stopAll()
		for range 2 { // The second cluster must know that it replaces the first one too.
			recoverInPlace(t, c, "a")
		}
		bothServe(t, c.start("a"), c.start("b"), c.start("c"))
		c.stop("b")
		c.reset("b")
		c.start("b")
		ends(t, c.nodes["c"], storage.RetiredReplaced)
		c.stop("c")
		c.reset("c")
		c.start("c")
		if !remembers(t, c, "k") || warnsOf(c.nodes["a"], "split brain") {
			t.Errorf("after the reset: %q", c.nodes["a"].ownView().Warnings)
		}

		for _, name := range c.names {
			if _, err := storage.Prune(filepath.Join(c.dir, name)); err != nil {
				t.Fatal(err)
			}
		}
		c.stopAll()
		for _, name := range c.names {
			c.reset(name)
		}
		c.startAll()
		c.allWait()
	})
}

// splitByARecovery returns a cluster in which the recovered node a has served beside b and c. Only a is running.
func splitByARecovery(t *testing.T) *testCluster {
	c := newCluster(t, 3, nil)
	makeQueue(t, c.nodes["a"], "q")
	c.settled()
	c.stopAll()
	recoverInPlace(t, c, "a")
	bothServe(t, c.start("a"), c.start("b"), c.start("c"))
	c.stop("b")
	c.stop("c") // What it has seen must outlast a restart.
	return c
}

// A member that starts without its volume must not end a cluster that has served beside its successor.
func TestAMissingVolumeRetiresNoNode(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := splitByARecovery(t)
		dir, volume := filepath.Join(c.dir, "b"), filepath.Join(t.TempDir(), "volume")
		if err := os.Rename(dir, volume); err != nil {
			t.Fatal(err)
		}
		c.start("c")
		ready(t, c.start("b"))
		c.stop("c") // It must not retire either if it finds b in the successor at its start.
		old := c.start("c")
		await.Until(t, "c is left over", func() bool { return warnsOf(old, "this node is left over") })
		c.stop("b")
		if err := errors.Join(os.RemoveAll(dir), os.Rename(volume, dir)); err != nil {
			t.Fatal(err)
		}
		bothServe(t, c.start("b"), old)
		if r := retryUntilKnown(t, old, keyed("q", "through c", "")); r.Code != fsm.CodeDuplicate {
			t.Errorf("the old cluster has lost a write: %+v", r)
		}
	})
}

func TestAnOldMajorityGetsNewDisksOneAtATime(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := splitByARecovery(t)
		a, old := c.nodes["a"], c.start("c")
		c.empty("b")
		b := c.start("b")
		ready(t, b)
		await.Until(t, "a says that c waits", func() bool { return warnsOf(a, "data waits on c of") })
		if b.ClusterID() != a.ClusterID() || warnsOf(a, "split brain") || !old.meetingView().IsSplit() {
			t.Errorf("b is in the cluster %s, a warns %q, and c warns %q", b.ClusterID(), a.ownView().Warnings, old.ownView().Warnings)
		}
		c.stop("c")
		c.empty("c")
		c.start("c")
		if !remembers(t, c, "through a") || warnsOf(a, "data waits") {
			t.Errorf("after the replacement: %q", a.ownView().Warnings)
		}
	})
}

func TestAFullNodeNamesItsOldData(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 1, nil)
		makeQueue(t, c.nodes["a"], "q")
		c.stop("a")
		recoverInPlace(t, c, "a")
		c.change = func(_ string, cfg *Config) {
			cfg.tuning.diskSpace = func(string) (free, size uint64, err error) { return 100 << 20, 100 << 30, nil }
		}
		n := c.start("a")
		await.Until(t, "the status names it", func() bool { return warnsOf(n, "MiB, which spoolraft cluster prune") })
		r := mustDo(t, c.leader(), keyed("q", "k", ""))
		if full := r.FullNode(); full == nil || *full != (fsm.FullNode{Name: "a", On: fsm.OnDisk}) || r.Max == 0 {
			t.Errorf("a send gets %+v", r)
		}
		if _, err := storage.Prune(n.cfg.DataDir); err != nil {
			t.Fatal(err)
		}
		await.Until(t, "the warning ends", func() bool { return !warnsOf(n, "old data") })
	})
}
