package cluster

import (
	"errors"
	"math"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/cluster/discovery"
	"github.com/spoolraft/spoolraft/cluster/internal/snapshotter"
	"github.com/spoolraft/spoolraft/cluster/storage"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/test/support/await"
	"github.com/spoolraft/spoolraft/test/support/filler"
)

// copyOf copies the data directory of a node that is stopped.
func (c *testCluster) copyOf(name string) string { return copyDir(c.t, filepath.Join(c.dir, name)) }

func copyDir(t testing.TB, from string) string {
	t.Helper()
	dir := filepath.Join(t.TempDir(), filepath.Base(from))
	if err := os.CopyFS(dir, os.DirFS(from)); err != nil {
		t.Fatal(err)
	}
	return dir
}

// putBack replaces a stopped node's directory with another, and returns the path of the
// previous one.
func (c *testCluster) putBack(name, dir string) (was string) {
	c.t.Helper()
	was = dir + ".was"
	if err := errors.Join(os.Rename(filepath.Join(c.dir, name), was), os.Rename(dir, filepath.Join(c.dir, name))); err != nil {
		c.t.Fatal(err)
	}
	return was
}

// ends waits until a node has stopped permanently with the error given in "why".
func ends(t *testing.T, n *Node, why error) {
	t.Helper()
	select {
	case err := <-n.Failed():
		if !errors.Is(err, why) || !errors.Is(err, storage.ErrRemoved) {
			t.Fatalf("%s: %v", name(n), err)
		}
	case <-time.After(testTimeout):
		t.Fatalf("%s goes on", name(n))
	}
}

// knows waits until the node n has recorded the latest start of the other node. From then on, n can tell
// that a copy of the other node's directory from before that start is stale.
func knows(t *testing.T, n, other *Node) {
	t.Helper()
	await.Until(t, name(n)+" has heard of "+name(other), func() bool {
		record, _ := n.checker.Record(other.self)
		return record.Start == other.store.ID.Started
	})
}

func warnsOf(n *Node, text string) bool {
	return strings.Contains(strings.Join(n.ownView().Warnings, "\n"), text)
}

// Node b restarts on an old copy of its directory. The copy lacks messages that only nodes a and b had
// stored. If b could vote, c would become the leader without those messages.
func TestOlderCopyHasNoVote(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		makeQueue(t, c.nodes["a"], "q")
		c.stop("b")
		old := c.copyOf("b")
		c.start("b")
		knows(t, c.nodes["c"], c.nodes["b"])
		c.stop("c")
		sent := mustDo(t, c.nodes["a"], keyed("q", "k", ""))
		c.stop("b")
		latest := c.putBack("b", old)
		c.stop("a")

		b := c.start("b")
		third := c.start("c")
		ends(t, b, storage.RetiredOlder)
		await.Until(t, "the status tells", func() bool { return warnsOf(third, "b was started on an older copy") })
		c.stop("b")
		if _, err := Start(t.Context(), c.config("b")); !errors.Is(err, storage.RetiredOlder) {
			t.Errorf("started again on it: %v", err)
		}

		c.start("a")
		same := func(when string) {
			t.Helper()
			if r := mustDo(t, c.leader(), keyed("q", "k", "")); r.Code != fsm.CodeDuplicate || r.ID != sent.ID {
				t.Errorf("%s, the retry: %+v", when, r)
			}
		}
		same("with a back")
		c.putBack("b", latest)
		c.start("b")
		c.leader()
		c.stop("a")
		same("with the latest directory of b")
	})
}

// A clone of a running node starts in an idle cluster, and must retire (stop permanently). The clone's
// directory includes the record of the original's latest start, so the clone does not look stale. It can
// be detected only because the original is still running.
func TestACloneRetires(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		makeQueue(t, c.nodes["a"], "q")
		c.settled()
		c.stop("b")
		cfg := c.config("b")
		cfg.DataDir = c.copyOf("b")
		b := c.start("b")
		identity := *b.identity.Current()
		if err := identity.Save(cfg.DataDir); err != nil {
			t.Fatal(err)
		}
		for _, n := range c.others("b") {
			knows(t, n, b)
		}
		clone, err := Start(t.Context(), cfg)
		if err != nil {
			t.Fatal(err)
		}
		ends(t, clone, storage.RetiredClone)
		if err := clone.Shutdown(within(t)); err != nil {
			t.Error(err)
		}
		if !warnsOf(c.nodes["a"], "a clone") && !warnsOf(c.nodes["c"], "a clone") {
			t.Error("no member reports the clone")
		}
		for _, n := range c.others("b") {
			knows(t, n, b)
			await.Until(t, "the original is found where it was", func() bool {
				at, _ := n.discovery.Address("b", b.self.Instance())
				return at == b.peerAddress()
			})
		}
		c.stop("a")
		mustDo(t, b, keyed("q", "k", ""))
		c.stop("b") // The clone must not have left any record that makes the others reject the original's next start.
		ready(t, c.start("b"))
	})
}

// A node learns a clone's address by gossip, but the clone stops before it connects. The node
// must go back to the original's address.
func TestAStoppedClonesAddressIsCorrected(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		a, b := c.nodes["a"], c.nodes["b"]
		knows(t, a, b)
		clone := b.announcement()
		clone.Started++
		clone.Address = c.addressOf("c") // No process of b listens at this address.
		a.discovery.Heard(clone)
		await.Until(t, "the original is found where it is", func() bool {
			at, _ := a.discovery.Address("b", b.self.Instance())
			return at == b.peerAddress()
		})
	})
}

// Stale copies can form a quorum if no reachable node knows that they are stale. When a node later returns
// with the data that the copies lack, it must keep that data.
func TestQuorumOfStaleCopies(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		makeQueue(t, c.nodes["a"], "q")
		c.settled()
		older := make(map[string]string)
		c.stop("b")
		c.stop("c")
		for _, name := range []string{"b", "c"} {
			older[name] = c.copyOf(name)
		}
		c.start("b")
		c.start("c")
		for i := range 5 {
			mustDo(t, c.leader(), keyed("q", key(i), ""))
		}
		c.settled()
		c.stopAll()
		for name, dir := range older {
			c.putBack(name, dir)
			c.start(name)
		}
		for _, name := range []string{"b", "c", "b", "c"} { // Transfer leadership a few times, to reach a term that node "a" has not seen.
			lead(t, c, name)
		}
		mustDo(t, c.leader(), keyed("q", "other", ""))

		a := c.start("a")
		ends(t, a, storage.RetiredAhead)
		for _, n := range c.others("a") {
			await.Until(t, name(n)+" tells", func() bool { return warnsOf(n, name(n)+" was started on an older copy") })
		}
		mustDo(t, c.leader("a"), keyed("q", "another", ""))
	})
}

// TestOnlyCopyRetiresAfterCompaction stops node a, the only node that still has a certain message. A stale
// copy of node b and the lagging node c then form a quorum. Either node a or the quorum has compacted its
// log, so Raft finds no conflicting entry when node a returns. Node a must still notice that the cluster
// lacks its entries, and retire (stop permanently).
func TestOnlyCopyRetiresAfterCompaction(t *testing.T) {
	t.Parallel()
	compact := func(t *testing.T, c *testCluster) {
		leader := c.leader()
		for i := range snapshotter.MinTrailing + 20 {
			payload := ""
			if i < 15 { // Use large payloads to fill segments, because the log is removed only in whole segments.
				payload = filler.Text(100 << 10)
			}
			mustDo(t, leader, keyed("q", key(i), payload))
		}
		c.settled()
		for _, n := range c.nodes {
			if err := n.snapshots.Take(0, snapshotter.MinTrailing); err != nil {
				t.Fatal(err)
			}
		}
	}
	for _, compacted := range []string{"the returning node", "the quorum"} {
		runVirtual(t, compacted, func(t *testing.T) {
			c := newCluster(t, 3, nil)
			makeQueue(t, c.nodes["a"], "q")
			c.settled()
			c.stop("c")
			c.stop("b")
			old := c.copyOf("b")
			knows(t, c.nodes["a"], c.start("b"))
			mustDo(t, c.leader(), keyed("q", "only at a", ""))
			if compacted == "the returning node" {
				compact(t, c)
			}
			c.settled()
			applied := c.nodes["a"].checker.EverApplied()
			c.stopAll()

			c.putBack("b", old)
			c.start("b")
			c.start("c")
			if compacted == "the quorum" {
				compact(t, c)
			}
			// Transfer leadership a few times. This advances the term, and ends any Raft request that was sent before
			// the compaction.
			for _, name := range []string{"c", "b", "c"} {
				lead(t, c, name)
			}
			a := c.start("a")
			ends(t, a, storage.RetiredAhead)
			if got := a.checker.EverApplied(); got != applied {
				t.Errorf("a has applied entry %d, want %d", got, applied)
			}
		})
	}
}

// TestOlderCopyWaitsForEveryReachableVoter starts a stale copy of node b together with node c. Node c was
// down, so it cannot tell that the copy is stale. Node a has the data and rejects the copy, but its
// response arrives last. The copy must wait for that response instead of forming a quorum with node c.
func TestOlderCopyWaitsForEveryReachableVoter(t *testing.T) {
	virtual(t, func(t *testing.T) {
		var patient atomic.Bool
		c := newCluster(t, 3, func(_ string, cfg *Config) {
			if patient.Load() {
				cfg.tuning.peerTimeout = testTimeout
			}
		})
		a := c.nodes["a"]
		makeQueue(t, a, "q")
		c.stop("b")
		old := c.copyOf("b")
		c.stop("c")
		knows(t, a, c.start("b"))
		sent := mustDo(t, a, keyed("q", "k", ""))
		c.stop("b")
		c.putBack("b", old)

		patient.Store(true)
		c.net.Isolate("a", "b", "c")
		b, lagging := c.start("b"), c.start("c")
		await.Until(t, "b and c accept each other", func() bool { return b.mesh.Link(lagging.self) != nil && lagging.mesh.Link(b.self) != nil })
		if _, err := b.checker.RaftAddress(lagging.self); err == nil {
			t.Error("b uses Raft before a has replied")
		}
		c.net.Heal()
		ends(t, b, storage.RetiredOlder)
		if record, _ := lagging.checker.Record(b.self); record.Start == b.store.ID.Started {
			t.Error("c recorded the rejected process")
		}
		c.stop("b")
		c.stop("c")
		patient.Store(false)
		c.start("c")
		if r := mustDo(t, c.leader(), keyed("q", "k", "")); r.Code != fsm.CodeDuplicate || r.ID != sent.ID {
			t.Errorf("the retry: %+v", r)
		}
	})
}

// TestCopiesDoNotRetireTheLiveCluster lets copies of all nodes form a cluster of their own, and then
// connects them to the live nodes. The copies have a longer log than the live nodes, but their log lacks a
// message. The live nodes must keep running.
func TestCopiesDoNotRetireTheLiveCluster(t *testing.T) {
	virtual(t, func(t *testing.T) {
		live := newCluster(t, 3, nil)
		makeQueue(t, live.nodes["a"], "q")
		live.settled()
		live.stopAll()
		copies := newUnstartedCluster(t, 3, func(name string, cfg *Config) { cfg.Network = live.net.Host("copy of " + name) })
		if err := os.CopyFS(copies.dir, os.DirFS(live.dir)); err != nil {
			t.Fatal(err)
		}
		live.startAll()
		live.elect()
		sent := mustDo(t, live.leader(), keyed("q", "k", ""))
		for _, n := range live.nodes {
			live.net.Isolate(name(n), "copy of a", "copy of b", "copy of c")
			for _, other := range live.others(name(n)) {
				knows(t, n, other)
			}
		}
		copies.startAll()
		copies.elect()
		for i := range 5 {
			mustDo(t, copies.leader(), keyed("q", key(i), ""))
		}

		// A node of the live cluster discovers by gossip the node that runs on a copy of b's data directory.
		liveA, copyB, copyC := live.nodes["a"], copies.nodes["b"], copies.nodes["c"]
		live.net.Heal()
		await.Until(t, "a live node reports the copy of b", func() bool {
			live.hub.Service().Heard(discovery.Peer{NodeID: "b", InstanceID: copyB.self.Instance(), Address: copyB.peerAddress(), Started: math.MaxInt64})
			return liveA.checker.Flagged(copyB.self) || live.nodes["c"].checker.Flagged(copyB.self)
		})

		// Stop the live node "c", so that the live cluster finds the copy of "c" in its place. Likewise, stop the
		// copy of "a", so that the copies find the live node "a".
		live.stop("c")
		copies.stop("a")
		live.hub.Service().Confirm(copyC.announcement())
		await.Until(t, "the sides have met", func() bool {
			return liveA.checker.Flagged(copyC.self) && copyC.checker.Flagged(liveA.self)
		})

		live.settled()
		if r := mustDo(t, live.leader(), keyed("q", "k", "")); r.Code != fsm.CodeDuplicate || r.ID != sent.ID {
			t.Errorf("the retry: %+v", r)
		}
		copies.stopAll()
		ready(t, live.start("c"))
	})
}

// TestReinstate lets a clone take a node's place, so that the original retires (stops permanently). It
// then undoes that retirement.
func TestReinstate(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		makeQueue(t, c.nodes["a"], "q")
		c.settled()
		c.stop("b")
		original := c.copyOf("b")
		clone := c.start("b")
		for _, n := range c.others("b") {
			knows(t, n, clone)
		}
		dir := c.config("b").DataDir
		if _, _, err := storage.Reinstate(dir); err == nil {
			t.Error("a running node's directory was opened")
		}
		c.stop("b")
		c.putBack("b", original)
		ends(t, c.start("b"), storage.RetiredOlder)
		c.stop("b")

		if node, was, err := storage.Reinstate(dir); node != "b" || was != storage.RetiredOlder || err != nil {
			t.Fatalf("Reinstate = %q, %q, %v", node, string(was), err)
		}
		b := c.start("b")
		ready(t, b)
		c.stop("a")
		mustDo(t, b, keyed("q", "k", ""))
	})
}

// TestDisplacedOriginalSaysWhyItIsNotReady starts a clone of a node, on a copy of its data directory,
// while the original node is unreachable. When the original returns, it must report that its peers reject
// it. It must not report a lost quorum, because that would mislead an operator into running a recovery.
func TestDisplacedOriginalSaysWhyItIsNotReady(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		makeQueue(t, c.nodes["a"], "q")
		c.settled()
		c.stop("b")
		cfg := c.config("b")
		cfg.DataDir, cfg.Network = c.copyOf("b"), c.net.Host("clone")
		b := c.start("b")
		ready(t, b)
		identity := *b.identity.Current()
		if err := identity.Save(cfg.DataDir); err != nil {
			t.Fatal(err)
		}
		c.net.Isolate("b", "a", "c", "clone")
		clone, err := Start(t.Context(), cfg)
		if err != nil {
			t.Fatal(err)
		}
		defer func() { clone.Shutdown(within(t)) }()
		for _, n := range c.others("b") {
			knows(t, n, clone)
		}
		c.net.Heal()
		await.Until(t, "the original reports the objection", func() bool { return errors.Is(b.Ready(), errRejected) })
	})
}
