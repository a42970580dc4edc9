package cluster

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/cluster/storage"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/test/await"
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

func TestAReplacedClusterDoesNotReturn(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		makeQueue(t, c.nodes["a"], "q")
		mustDo(t, c.nodes["a"], keyed("q", "k", ""))
		c.settled()
		time.Sleep(2 * discoveryTime)
		c.stop("a")
		for range 2 { // The second cluster must know that it replaces the first one too.
			dir := filepath.Join(c.dir, "a")
			if _, err := examined(t, dir).Recover(dir); err != nil {
				t.Fatal(err)
			}
		}

		// The recovery may be the mistake, so nodes that have been serving only warn.
		c.start("a")
		await.Until(t, "both sides warn", func() bool { return warnsOf(c.nodes["a"], "split brain") && warnsOf(c.nodes["b"], "split brain") })
		time.Sleep(discoveryTime)
		mustDo(t, c.leader("a"), keyed("q", "still serving", ""))

		c.stop("b")
		c.stop("c")
		for _, n := range []*Node{c.start("b"), c.start("c")} {
			ends(t, n, storage.RetiredReplaced)
		}
		for _, name := range []string{"b", "c"} {
			c.stop(name)
			c.reset(name)
			c.start(name)
		}
		c.votersAre(c.ids()...)
		if r := retryUntilKnown(t, c.nodes["c"], keyed("q", "k", "")); r.Code != fsm.CodeDuplicate || warnsOf(c.nodes["a"], "split brain") {
			t.Errorf("after the reset: %+v", r)
		}

		c.stopAll()
		for _, name := range c.names {
			if _, err := storage.Prune(filepath.Join(c.dir, name)); err != nil {
				t.Fatal(err)
			}
			c.reset(name)
		}
		c.startAll()
		c.allWait()
	})
}
