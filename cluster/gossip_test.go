package cluster

import (
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/cluster/discovery"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/test/support/await"
)

// gossiping configures a node that uses gossip and sockets. It keeps the production election timeouts, so the
// test must tolerate an election at any time.
func gossiping(dir, id string, expect int, join []string) Config {
	cfg := alone(filepath.Join(dir, id), "")
	overTCP(id, &cfg)
	cfg.tuning.heartbeat, cfg.tuning.lease = defaultTuning().heartbeat, defaultTuning().lease
	cfg.NodeID, cfg.Discovery, cfg.Expect, cfg.Logger = id, nil, expect, testLogger(id)
	cfg.Gossip, cfg.Advertise = discovery.GossipConfig{Listen: "127.0.0.1:0", Join: join}, "127.0.0.1"
	return cfg
}

// The nodes find each other by gossip while their gossip ports receive random data. One node
// then moves to another address, and another loses its directory.
func TestGossip(t *testing.T) {
	long(t)
	t.Parallel()
	dir := t.TempDir()
	nodes := make(map[string]*Node)
	var seed string
	start := func(id string, join ...string) {
		t.Helper()
		n, err := Start(t.Context(), gossiping(dir, id, 3, join))
		if err != nil {
			t.Fatal(err)
		}
		nodes[id] = n
	}
	gossipAddress := func(id string) string { return nodes[id].discovery.(*discovery.Gossip).Bound() }
	start("a")
	seed = gossipAddress("a")
	start("b", seed)
	if nodes["a"].raft.Instance() != nil {
		t.Error("founded with two of three")
	}
	start("c", seed)
	for _, id := range []string{"a", "b", "c"} {
		sendGarbage(t, gossipAddress(id))
	}
	awaitQueue(t, nodes["b"], "q")
	mustRetry(t, nodes["c"], "k")

	// Node a, through which the other nodes joined, restarts with new ports and no join address. It finds the
	// other nodes at the addresses that it has saved.
	old := nodes["a"].peerAddress()
	if err := nodes["a"].Shutdown(within(t)); err != nil {
		t.Fatal(err)
	}
	mustRetry(t, nodes["b"], "k2")
	start("a")
	if nodes["a"].peerAddress() == old {
		t.Fatal("the address did not change")
	}
	await.Until(t, "the node is back", func() bool { return nodes["a"].Ready() == nil })
	if r := mustRetry(t, nodes["a"], "k"); r.Code != fsm.CodeDuplicate {
		t.Errorf("retry: %+v", r)
	}
	// Another node loses its directory and joins again.
	if err := nodes["c"].Shutdown(within(t)); err != nil {
		t.Fatal(err)
	}
	if err := os.RemoveAll(filepath.Join(dir, "c")); err != nil {
		t.Fatal(err)
	}
	before, begun := nodes["c"].self, time.Now()
	start("c", gossipAddress("b"))
	await.Until(t, "the emptied node is ready and votes in its old place", func() bool {
		voters := append(nodes["a"].raft.PeerVoters(), nodes["a"].self)
		return nodes["c"].Ready() == nil && len(voters) == 3 && !slices.Contains(voters, before) && slices.Contains(voters, nodes["c"].self)
	})
	t.Logf("taken in again after %v", time.Since(begun))
	await.Until(t, "the address of its old self is forgotten", func() bool {
		_, known := nodes["a"].discovery.Address(before.Node(), before.Instance())
		return !known
	})
	if r := mustRetry(t, nodes["c"], "k"); r.Code != fsm.CodeDuplicate {
		t.Errorf("retry: %+v", r)
	}
	for _, n := range nodes {
		if err := n.Shutdown(within(t)); err != nil {
			t.Error(err)
		}
	}
}

func mustRetry(t *testing.T, n *Node, key string) fsm.Result {
	t.Helper()
	return retryUntilKnown(t, n, keyed("q", key, ""))
}

// sendGarbage sends random packets and streams to a gossip port.
func sendGarbage(t *testing.T, address string) {
	t.Helper()
	random := rand.New(rand.NewPCG(3, 4))
	udp, err := net.Dial("udp", address)
	if err != nil {
		t.Fatal(err)
	}
	defer udp.Close()
	for range 200 {
		b := make([]byte, 1+random.IntN(1200))
		for i := range b {
			b[i] = byte(random.Uint32())
		}
		_, _ = udp.Write(b)
		if random.IntN(10) > 0 {
			continue
		}
		tcp, err := net.Dial("tcp", address)
		if err != nil {
			t.Fatal(err)
		}
		_, _ = tcp.Write(b)
		tcp.Close()
	}
}

// awaitQueue waits until a node has created a queue with a deduplication window, however often the leader
// changes before that.
func awaitQueue(t *testing.T, n *Node, queue string) {
	t.Helper()
	await.UntilState(t, "a write succeeds", func() (bool, error) {
		_, err := n.Do(within(t), &fsm.Command{Op: fsm.OpCreateQueue, Spool: fsm.DefaultSpool, Queue: queue, Patch: withDedupWindow})
		return err == nil, err
	})
}
