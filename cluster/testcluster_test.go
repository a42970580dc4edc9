package cluster

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/spoolraft/spoolraft/cluster/discovery"
	"github.com/spoolraft/spoolraft/cluster/internal/simnet"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/test/support/await"
)

// testTimeout bounds every wait in a test. No wait is expected to take this long.
const testTimeout = 30 * time.Second

// testCluster is a cluster whose nodes all run in this process.
type testCluster struct {
	t      testing.TB
	net    *simnet.Network
	hub    *discovery.Hub
	dir    string
	names  []string
	nodes  map[string]*Node // the running nodes
	skew   map[string]*atomic.Int64
	slow   sync.Map                     // *overlapping by name, for nodes whose batcher sees a fake, long round-trip time; see [testCluster.overlapAt]
	change func(name string, c *Config) // adjusts each node's configuration
}

// newCluster bootstraps a cluster of n nodes, named a, b, c and so on.
func newCluster(t testing.TB, n int, change func(string, *Config)) *testCluster {
	t.Helper()
	c := newUnstartedCluster(t, n, change)
	c.startAll()
	c.elect()
	c.leader()
	return c
}

// newUnstartedCluster returns a cluster whose nodes have not been started.
func newUnstartedCluster(t testing.TB, n int, change func(string, *Config)) *testCluster {
	c := &testCluster{
		t: t, net: newNetwork(), hub: discovery.NewHub(), dir: t.TempDir(),
		nodes: make(map[string]*Node), skew: make(map[string]*atomic.Int64), change: change,
	}
	for i := range n {
		name := string(rune('a' + i))
		c.names = append(c.names, name)
		c.skew[name] = new(atomic.Int64)
	}
	t.Cleanup(c.stopAll)
	return c
}

// elect starts an election as soon as all nodes have bootstrapped and connected to each other. The first
// node thus becomes the leader, and no test waits for an election timeout.
func (c *testCluster) elect() {
	c.t.Helper()
	await.Until(c.t, "all have founded the cluster and hear of each other", func() bool {
		for _, n := range c.nodes {
			if r := n.raft.Instance(); r == nil || len(r.GetConfiguration().Configuration().Servers) < len(c.names) {
				return false
			}
			for _, other := range c.nodes {
				if _, heard := n.mesh.View(other.self); !heard && other != n {
					return false
				}
			}
		}
		return true
	})
	r := c.nodes[c.names[0]].raft.Instance()
	config := r.ReloadableConfig()
	config.HeartbeatTimeout-- // Raft checks for a leader at once when its timeout is lowered.
	if err := r.ReloadConfig(config); err != nil {
		c.t.Fatal(err)
	}
}

func testLogger(name string) *slog.Logger {
	level := slog.LevelError + 4
	if os.Getenv("CLUSTER_TEST_LOG") != "" {
		level = slog.LevelDebug
	}
	return slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: level})).With("node", name)
}

func (c *testCluster) config(name string) Config {
	skew := c.skew[name]
	cfg := Config{
		NodeID: name, DataDir: filepath.Join(c.dir, name), PeerListen: "127.0.0.1:0", Discovery: c.hub.Service(),
		Network: c.net.Host(name), Expect: len(c.names), Logger: testLogger(name),
		Clock:  func() time.Time { return time.Now().Add(time.Duration(skew.Load())) },
		tuning: defaultTuning(),
	}
	cfg.tuning.minFreeBytes, cfg.tuning.Segment = 0, 1<<20
	cfg.tuning.adjustBatcher = c.allowOverlap(name)
	if c.change != nil {
		c.change(name, &cfg)
	}
	return cfg
}

func (c *testCluster) start(name string) *Node {
	c.t.Helper()
	n, err := Start(c.t.Context(), c.config(name))
	if err != nil {
		c.t.Fatalf("start %s: %v", name, err)
	}
	c.nodes[name] = n
	return n
}

func (c *testCluster) startAll() {
	c.t.Helper()
	for _, name := range c.names {
		c.start(name)
	}
}

func (c *testCluster) stop(name string) {
	c.t.Helper()
	n := c.nodes[name]
	delete(c.nodes, name)
	ctx, cancel := context.WithTimeout(context.Background(), testTimeout)
	defer cancel()
	if err := n.Shutdown(ctx); err != nil {
		c.t.Errorf("stop %s: %v", name, err)
	}
}

// stopAll stops the leader last, so that it does not try to transfer leadership to a node that is stopping.
func (c *testCluster) stopAll() {
	for _, leaders := range []bool{false, true} {
		for name, n := range c.nodes {
			if leaders || !n.raft.IsLeader() {
				c.stop(name)
			}
		}
	}
}

// leader waits until exactly one node is the serving leader, and returns it. Pass the names of
// partitioned nodes to exclude them.
func (c *testCluster) leader(without ...string) (leader *Node) {
	c.t.Helper()
	await.Until(c.t, "a leader serves and all know it", func() bool {
		leader = nil
		for _, n := range c.others(without...) {
			if n.raft.Serving() {
				leader = n
			}
		}
		if leader == nil {
			return false
		}
		for _, n := range c.others(without...) {
			if n != leader && (n.raft.LeaderID() != leader.self || n.mesh.Link(leader.self) == nil) {
				return false
			}
		}
		return true
	})
	return leader
}

// others returns the running nodes except the given ones, in order of name.
func (c *testCluster) others(without ...string) (ns []*Node) {
	skip := make(map[string]bool)
	for _, w := range without {
		skip[w] = true
	}
	for _, name := range c.names {
		if n := c.nodes[name]; n != nil && !skip[name] {
			ns = append(ns, n)
		}
	}
	return ns
}

// delayLinks delays all traffic. Clients that send as fast as they can then cost less CPU time for each
// second of virtual time.
func (c *testCluster) delayLinks(by time.Duration) {
	for _, from := range c.names {
		for _, to := range c.names {
			c.net.Delay(from, to, by)
		}
	}
}

func name(n *Node) string { return n.cfg.NodeID }

func (c *testCluster) otherNames(than string) (names []string) {
	for _, n := range c.names {
		if n != than {
			names = append(names, n)
		}
	}
	return names
}

func within(t testing.TB) context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), testTimeout)
	t.Cleanup(cancel)
	return ctx
}

func mustDo(t testing.TB, n *Node, cmd fsm.Command) fsm.Result {
	t.Helper()
	if cmd.Spool == "" {
		cmd.Spool = fsm.DefaultSpool
	}
	r, err := n.Do(within(t), &cmd)
	if err != nil {
		t.Fatalf("%s: command %d: %v", name(n), cmd.Op, err)
	}
	return r
}

var withDedupWindow = fsm.Patch{Set: fsm.FieldDedupWindow, To: fsm.Settings{DedupWindowSeconds: 3600}}

// makeQueue creates a queue with a deduplication window.
func makeQueue(t testing.TB, n *Node, queue string) {
	t.Helper()
	if r := mustDo(t, n, fsm.Command{Op: fsm.OpCreateQueue, Queue: queue, Patch: withDedupWindow}); r.Code != fsm.CodeOK {
		t.Fatalf("create queue: code %d", r.Code)
	}
}

func keyed(queue, key, payload string) fsm.Command {
	return fsm.Command{Op: fsm.OpSend, Spool: fsm.DefaultSpool, Queue: queue, Keyed: true, Key: fsm.FingerprintOf(key), Payload: payload}
}

func stats(t *testing.T, n *Node, queue string) fsm.Stats {
	t.Helper()
	a, err := n.Read(within(t), fsm.Query{Kind: fsm.QueryStats, Spool: fsm.DefaultSpool, Names: []string{queue}, Limit: 1})
	if err != nil || len(a.Queues) != 1 {
		t.Fatalf("stats of %s: %d queues, code %d, %v", queue, len(a.Queues), a.Code, err)
	}
	return a.Queues[0].Stats
}

// settled waits until all running nodes have the same applied index and state.
func (c *testCluster) settled() {
	c.t.Helper()
	await.Until(c.t, "all nodes have the same state", func() bool {
		var first *Status
		for _, n := range c.nodes {
			s := n.Status()
			if first == nil {
				first = &s
			}
			if s.AppliedIndex != first.AppliedIndex || s.Hash != first.Hash {
				return false
			}
		}
		return true
	})
	for _, n := range c.nodes {
		select {
		case err := <-n.Failed():
			c.t.Fatalf("%s failed: %v", name(n), err)
		default:
		}
	}
}

func (c *testCluster) addressOf(node string) string { return c.nodes[node].peerAddress() }

func key(i int) string { return fmt.Sprintf("key-%d", i) }

// someEntries returns placeholder entries for a log that no state machine applies.
func someEntries(from, to uint64) []*raft.Log {
	logs := make([]*raft.Log, 0, to-from+1)
	for i := from; i <= to; i++ {
		logs = append(logs, &raft.Log{Index: i, Term: 1, Data: make([]byte, 1000)})
	}
	return logs
}
