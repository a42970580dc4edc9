package cluster

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/cluster/discovery"
	"github.com/spoolraft/spoolraft/cluster/member"
	"github.com/spoolraft/spoolraft/cluster/storage"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/test/support/await"
	"github.com/spoolraft/spoolraft/test/support/filler"
)

// examined opens a directory for recovery, and closes it when the test ends.
func examined(t *testing.T, dir string) *storage.Remains {
	t.Helper()
	r, err := storage.Examine(dir)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(r.Close)
	return r
}

// startOn starts a node on a directory other than its own.
func (c *testCluster) startOn(node, dir string) *Node {
	c.t.Helper()
	cfg := c.config(node)
	cfg.DataDir = dir
	n, err := Start(c.t.Context(), cfg)
	if err != nil {
		c.t.Fatalf("start %s on %s: %v", node, dir, err)
	}
	c.nodes[node] = n
	return n
}

// Two of three nodes are lost, and the cluster is recovered from the third with all its data.
// The other two then return, first with their old directories and then with empty ones.
func TestRecover(t *testing.T) {
	t.Parallel()
	for _, store := range []string{storage.WAL, storage.Bolt} {
		runVirtual(t, store, func(t *testing.T) {
			c := newCluster(t, 3, func(_ string, cfg *Config) {
				cfg.tuning.snapshotBytes = 64 << 10
				cfg.LogStore = store
			})
			makeQueue(t, c.nodes["a"], "q")
			ids := make(map[int]fsm.MessageID)
			for i := range 60 {
				ids[i] = retryUntilKnown(t, c.nodes["a"], keyed("q", key(i), filler.Text(4000))).ID
			}
			lease := retryUntilKnown(t, c.nodes["a"], fsm.Command{Op: fsm.OpReceive, Spool: fsm.DefaultSpool, Queue: "q"})
			c.settled()
			survivor := name(c.leader())
			lost := c.otherNames(survivor)
			old := c.nodes[survivor].self
			oldCluster := c.nodes[survivor].ClusterID()
			sealer, _ := c.nodes[survivor].Sealer()
			term := c.nodes[survivor].Status().Term
			c.stopAll()

			dir, into := filepath.Join(c.dir, survivor), filepath.Join(c.dir, "recovered")
			before := tree(t, dir)
			r := examined(t, dir)
			if r.NodeID != survivor || r.ClusterID != oldCluster || len(r.Members) != 3 || r.Queues != 1 || r.Messages != 60 || r.LastTerm < term || r.LastIndex < 60 {
				t.Errorf("what is left: %+v", r)
			}
			if got := r.Lost(); got != strings.Join(lost, ", ") {
				t.Errorf("lost: %s", got)
			}
			if !mapsEqual(before, tree(t, dir)) {
				t.Error("to look has changed something")
			}
			cluster, err := r.Recover(into)
			if err != nil {
				t.Fatal(err)
			}
			r.Close()
			if n, err := Start(t.Context(), c.config(survivor)); err == nil || !strings.Contains(err.Error(), cluster) {
				t.Fatalf("a node starts on the old directory: %v, %v", n, err)
			}
			if again := examined(t, dir); again.Successor != cluster {
				t.Errorf("the old directory names %q", again.Successor)
			} else {
				again.Close()
			}

			n := c.startOn(survivor, into)
			await.Until(t, "it leads alone", func() bool { return n.raft.Serving() && n.Ready() == nil })
			if n.ClusterID() != cluster || cluster == oldCluster || n.self == old || n.self.Node() != old.Node() {
				t.Errorf("it is %s of %s, was %s of %s", n.self, n.ClusterID(), old, oldCluster)
			}
			if got := n.Status().Term; got <= term {
				t.Errorf("term %d, was %d", got, term)
			}
			for i := range 60 {
				if got := mustDo(t, n, keyed("q", key(i), "")); got.Code != fsm.CodeDuplicate || got.ID != ids[i] {
					t.Fatalf("send %d: %+v, was %v", i, got, ids[i])
				}
			}
			text := sealer.Seal(fsm.Token{Sort: fsm.Lease, Queue: lease.ID.Queue, Message: lease.ID.Message, Moves: lease.Moves})
			now, _ := n.Sealer()
			if _, err := now.Open(fsm.Lease, text); err == nil {
				t.Error("a lease of the old cluster is one of the new")
			}

			// With their old directories, the other nodes form the old cluster again and do not join the new one.
			for _, other := range lost {
				c.start(other)
			}
			c.leader(survivor)
			retryUntilKnown(t, c.nodes[lost[0]], keyed("q", "of the old cluster", ""))
			if r := mustDo(t, n, keyed("q", "of the old cluster", "")); r.Code != fsm.CodeOK {
				t.Errorf("the new cluster knows what was sent to the old one: %+v", r)
			}
			if !slices.Equal(n.raft.Members(), []member.ID{n.self}) {
				t.Errorf("members of the new cluster: %v", n.raft.Members())
			}
			for _, other := range lost {
				c.stop(other)
				c.empty(other)
			}
			for _, other := range lost {
				c.start(other)
			}
			c.votersAre(c.ids()...)
			for _, other := range lost {
				ready(t, c.nodes[other])
			}
			c.settled()
		})
	}
}

func TestExamineRefuses(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 1, nil)
		makeQueue(t, c.nodes["a"], "q")
		dir := filepath.Join(c.dir, "a")
		refused := func(what, dir, want string) {
			t.Helper()
			if r, err := storage.Examine(dir); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%s: %v, %v", what, r, err)
			}
		}
		refused("a node that runs", dir, "stop the node first")
		c.stop("a")
		refused("nothing", filepath.Join(c.dir, "nothing"), "not a readable directory")

		fresh := t.TempDir()
		cfg := c.config("b")
		cfg.DataDir, cfg.Discovery, cfg.Expect, cfg.Clock = fresh, discovery.NewHub().Service(), 2, nil
		n, err := Start(t.Context(), cfg)
		if err != nil {
			t.Fatal(err)
		}
		if err := n.Shutdown(context.WithoutCancel(t.Context())); err != nil {
			t.Fatal(err)
		}
		refused("a node of no cluster", fresh, "never received any")

		r := examined(t, dir)
		if err := os.MkdirAll(filepath.Join(c.dir, "full", "x"), 0o700); err != nil {
			t.Fatal(err)
		}
		if _, err := r.Recover(filepath.Join(c.dir, "full")); err == nil || !strings.Contains(err.Error(), "not empty") {
			t.Errorf("into a directory that is not empty: %v", err)
		}
		r.Close()
		if err := os.Truncate(filepath.Join(dir, "log", "wal-meta.db"), 3); err != nil {
			t.Fatal(err)
		}
		refused("damage", dir, "damaged")
		if _, err := os.Stat(filepath.Join(c.dir, "full.tmp")); !errors.Is(err, os.ErrNotExist) {
			t.Errorf("something was left behind: %v", err)
		}
	})
}
