package cluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/spoolraft/spoolraft/cluster/discovery"
	"github.com/spoolraft/spoolraft/cluster/internal/membership"
	"github.com/spoolraft/spoolraft/cluster/internal/peer"
	"github.com/spoolraft/spoolraft/cluster/internal/raftview"
	"github.com/spoolraft/spoolraft/cluster/member"
	"github.com/spoolraft/spoolraft/cluster/storage"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/test/support/await"
	"github.com/spoolraft/spoolraft/test/support/filler"
)

// add starts a node that the cluster does not know.
func (c *testCluster) add(name string) *Node {
	c.t.Helper()
	c.names = append(c.names, name)
	c.skew[name] = new(atomic.Int64)
	return c.start(name)
}

// wipe stops a node and empties its directory.
func (c *testCluster) wipe(name string) {
	c.t.Helper()
	c.stop(name)
	c.empty(name)
}

// empty empties the directory of a stopped node.
func (c *testCluster) empty(name string) {
	c.t.Helper()
	if err := os.RemoveAll(filepath.Join(c.dir, name)); err != nil {
		c.t.Fatal(err)
	}
}

// votersAre waits until every running node sees exactly these voters.
func (c *testCluster) votersAre(want ...member.ID) {
	c.t.Helper()
	slices.Sort(want)
	await.Until(c.t, "the voters are as expected, and there is nobody else", func() bool {
		for _, n := range c.nodes {
			if n.raft.Instance() == nil {
				return false
			}
			got, voters := n.raft.Members(), append(n.raft.PeerVoters(), n.self)
			slices.Sort(got)
			slices.Sort(voters)
			if !slices.Equal(got, want) || !slices.Equal(voters, want) {
				return false
			}
		}
		return true
	})
}

func (c *testCluster) ids() (ids []member.ID) {
	for _, n := range c.nodes {
		ids = append(ids, n.self)
	}
	return ids
}

func ready(t *testing.T, n *Node) {
	t.Helper()
	await.Until(t, name(n)+" is ready", func() bool { return n.Ready() == nil })
}

// A fourth node receives the whole state and becomes a voter. The cluster then keeps working
// when another node stops.
func TestNewNodeJoins(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 3, func(_ string, cfg *Config) { cfg.tuning.snapshotBytes = 64 << 10 })
		makeQueue(t, c.nodes["a"], "q")
		for i := range 50 {
			mustDo(t, c.nodes["b"], keyed("q", key(i), filler.Text(4000)))
		}
		n := c.add("d")
		c.votersAre(c.ids()...)
		ready(t, n)
		c.settled()
		c.stop(name(c.leader()))
		for i := range 60 {
			want := fsm.CodeDuplicate
			if i >= 50 {
				want = fsm.CodeOK
			}
			if r := mustDo(t, n, keyed("q", key(i), "")); r.Code != want {
				t.Fatalf("send %d: %+v", i, r)
			}
		}
		// The new node is still a member after a restart.
		c.stop("d")
		n = c.start("d")
		ready(t, n)
		if id := n.identity.Current(); id.Joining || !id.Bootstrapped {
			t.Errorf("its directory says %+v", id)
		}
		c.settled()
	})
}

// A cluster with the maximum number of members rejects one more.
func TestAFullCluster(t *testing.T) {
	virtual(t, func(t *testing.T) {
		n := newCluster(t, 1, nil).leader()
		admit := func(id member.ID) membership.JoinResponse {
			applicant := discovery.Peer{NodeID: id.Node(), InstanceID: id.Instance(), Version: peer.ProtocolVersion}
			return n.membership.Admit(membership.JoinRequest{Peer: applicant, LastOp: fsm.LastVersion})
		}
		for i := range membership.MaxMembers - 1 {
			id := member.IDOf(fmt.Sprint("m", i), member.NewInstance())
			if r := admit(id); !r.Welcome {
				t.Fatalf("member %d: %s", i+2, r.Why)
			}
			if err := n.raft.Instance().AddNonvoter(raft.ServerID(id), raft.ServerAddress(id), 0, 0).Error(); err != nil {
				t.Fatal(err)
			}
		}
		if r := admit(member.IDOf("more", member.NewInstance())); r.Welcome || !strings.Contains(r.Why, "16 members") {
			t.Errorf("one more gets the response %+v", r)
		}
	})
}

// A new node stops after it has saved the cluster's id in its data directory, but before the leader has
// added it as a member. After a restart, it must finish joining.
func TestJoiningIsResumed(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		makeQueue(t, c.nodes["a"], "q")
		if err := os.Mkdir(filepath.Join(c.dir, "d"), 0o700); err != nil {
			t.Fatal(err)
		}
		id, err := storage.LoadIdentity(filepath.Join(c.dir, "d"), "d")
		if err != nil {
			t.Fatal(err)
		}
		id.ClusterID, id.Joining = c.nodes["a"].ClusterID(), true
		if err := id.Save(filepath.Join(c.dir, "d")); err != nil {
			t.Fatal(err)
		}
		n := c.add("d")
		c.votersAre(c.ids()...)
		ready(t, n)
		c.settled()
	})
}

// The test wipes and restarts the nodes one at a time, as an operator who replaces machines would. It
// moves on as soon as the restarted node is ready. If a node were ready before it could vote, the cluster
// would lose its quorum.
func TestEveryNodeIsReplaced(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 3, func(_ string, cfg *Config) { cfg.tuning.promoteAfter = 2 * time.Second })
		makeQueue(t, c.nodes["a"], "q")
		mustDo(t, c.nodes["a"], keyed("q", "k", ""))
		for _, victim := range c.names {
			c.wipe(victim)
			ready(t, c.start(victim))
		}
		c.votersAre(c.ids()...)
		if r := retryUntilKnown(t, c.nodes["a"], keyed("q", "k", "")); r.Code != fsm.CodeDuplicate {
			t.Errorf("repeated: %+v", r)
		}
	})
}

// A node loses its directory while clients send. It rejoins under the same name, no message is
// lost, and its old instance is removed.
func TestWipedNodeIsReplaced(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		makeQueue(t, c.nodes["a"], "q")
		victim := c.otherNames(name(c.leader()))[0]
		old := c.nodes[victim].self
		c.delayLinks(25 * time.Millisecond)
		stop := make(chan struct{})
		var wg sync.WaitGroup
		var mu sync.Mutex
		confirmed := make(map[string]fsm.MessageID)
		for w, n := range c.others(victim) {
			wg.Go(func() {
				for i := 0; ; i++ {
					select {
					case <-stop:
						return
					default:
					}
					k := key(w*1_000_000 + i)
					if id, ok := sendUntilKnown(t, n, k); ok {
						mu.Lock()
						confirmed[k] = id
						mu.Unlock()
					}
				}
			})
		}
		c.wipe(victim)
		n := c.start(victim)
		if n.self == old || n.self.Node() != old.Node() {
			t.Errorf("the emptied node is %s, was %s", n.self, old)
		}
		c.votersAre(c.ids()...)
		ready(t, n)
		close(stop)
		wg.Wait()
		c.settled()
		if s := stats(t, n, "q"); s.Total != uint64(len(confirmed)) || s.Total == 0 {
			t.Errorf("%d messages, %d were confirmed", s.Total, len(confirmed))
		}
		for k, id := range confirmed {
			if r := mustDo(t, n, keyed("q", k, "")); r.Code != fsm.CodeDuplicate || r.ID != id {
				t.Fatalf("%s: %+v, was %v", k, r, id)
			}
		}
		// The new instance's vote counts, so another node can stop.
		c.stop(c.otherNames(victim)[0])
		retryUntilKnown(t, n, keyed("q", "last", ""))
	})
}

// A second node starts with the name of a running member. It must be rejected, and the member must keep
// working.
func TestSecondNodeWithTheSameName(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		makeQueue(t, c.nodes["a"], "q")
		before := c.ids()
		cfg := c.config("b")
		cfg.DataDir = t.TempDir()
		second, err := Start(t.Context(), cfg)
		if err != nil {
			t.Fatal(err)
		}
		defer second.Shutdown(context.WithoutCancel(t.Context()))
		await.Until(t, "it is told why", func() bool {
			err := second.Ready()
			return err != nil && strings.Contains(err.Error(), "is alive")
		})
		time.Sleep(2 * cfg.tuning.goneAfter)
		c.votersAre(before...)
		if second.ClusterID() != "" {
			t.Error("it took the cluster's id on")
		}
		mustDo(t, c.nodes["b"], keyed("q", "k", ""))
	})
}

// A member that was in contact recently cannot be replaced.
func TestASilentNodeIsNotGone(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 3, func(_ string, cfg *Config) { cfg.tuning.goneAfter = time.Hour })
		silent := c.nodes["b"]
		c.net.Isolate("b", "a", "c")
		await.Until(t, "it is missed", func() bool {
			leader := c.leader("b")
			alive := leader.mesh.Alive(silent.self)
			if leader.membership.Gone(silent.self, &raftview.Leadership{}) { // Gone counts only the silence since the leadership began. With a zero Leadership, all of it counts.
				t.Fatal("it is gone as soon as it is missed")
			}
			return !alive
		})
	})
}

// A node is partitioned and replaced, and then reconnects. It must change nothing and report
// that it has been replaced.
func TestReplacedNodeComesBack(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		makeQueue(t, c.nodes["a"], "q")
		victim := c.otherNames(name(c.leader()))[0]
		old := c.nodes[victim]
		rest := c.otherNames(victim)
		c.net.Isolate(victim, rest...)
		cfg := c.config(victim)
		cfg.DataDir, cfg.Network = t.TempDir(), c.net.Host("new")
		n, err := Start(t.Context(), cfg)
		if err != nil {
			t.Fatal(err)
		}
		c.nodes[victim] = n
		c.votersAre(c.ids()...)
		retryUntilKnown(t, n, keyed("q", "k", ""))
		term := n.Status().Term
		c.net.Heal()
		await.Until(t, "the old one says that it was replaced", func() bool { return errors.Is(old.Ready(), storage.ErrRemoved) })
		c.votersAre(c.ids()...)
		if got := n.Status().Term; got != term {
			t.Errorf("term %d, was %d: the replaced node disturbs the others", got, term)
		}
		ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
		defer cancel()
		if err := old.Shutdown(ctx); err != nil {
			t.Error(err)
		}
	})
}

// Leadership changes at every step of a replacement.
func TestLeaderChangesWhileANodeJoins(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		makeQueue(t, c.nodes["a"], "q")
		victim := "c"
		lead(t, c, "a")
		c.wipe(victim)
		n := c.start(victim)
		seen := 0
		for steps := 0; ; steps++ {
			var now int
			await.Until(t, "the next step", func() bool {
				ms, voters := c.leader(victim).raft.Members(), len(c.leader(victim).raft.PeerVoters())+1
				now = len(ms)*10 + voters
				return now != seen || now == 33 && slices.Contains(ms, n.self)
			})
			if seen = now; now == 33 && slices.Contains(c.leader(victim).raft.Members(), n.self) {
				break
			}
			if steps > 20 {
				t.Fatal("it goes round in circles")
			}
			leader := c.leader(victim)
			if err := handOver(t, leader, name(c.others(victim, name(leader))[0])); err != nil {
				t.Fatal(err)
			}
		}
		c.votersAre(c.ids()...)
		ready(t, n)
		c.settled()
	})
}

// Two of three nodes lose their directories. The remaining node is not a quorum, and no new
// cluster is bootstrapped.
func TestWipedNodeStaysOut(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		makeQueue(t, c.nodes["a"], "q")
		kept := c.leader()
		members := kept.raft.Members()
		wiped := c.otherNames(name(kept))
		for _, w := range wiped {
			c.wipe(w)
		}
		for _, w := range wiped {
			c.start(w)
		}
		for _, w := range wiped {
			n := c.nodes[w]
			await.Until(t, "it says that the cluster has no majority", func() bool {
				err := n.Ready()
				return err != nil && strings.Contains(err.Error(), "has no leader") && strings.Contains(err.Error(), "1 of its 3 voters")
			})
		}
		time.Sleep(2 * kept.cfg.tuning.goneAfter)
		for _, w := range wiped {
			n := c.nodes[w]
			if n.raft.Instance() != nil || n.ClusterID() != "" {
				t.Errorf("%s has formed something", w)
			}
			cmd := keyed("q", "k", "")
			if _, err := n.Do(within(t), &cmd); !errors.Is(err, fsm.ErrNotApplied) {
				t.Errorf("%s answered %v", w, err)
			}
		}
		if !slices.Equal(kept.raft.Members(), members) || kept.raft.Serving() {
			t.Errorf("members: %v, were %v", kept.raft.Members(), members)
		}
	})
}

// sendUntilKnown retries a send until it is confirmed. It gives up if the first attempt is rejected,
// because then the send is certainly not in the log. A later rejection proves nothing, because an earlier
// attempt with an unknown outcome may have stored the message.
func sendUntilKnown(t *testing.T, n *Node, key string) (id fsm.MessageID, confirmed bool) {
	ctx, cancel := context.WithTimeout(context.Background(), testTimeout)
	defer cancel()
	for unknown := false; ; time.Sleep(retryPause) {
		try, stop := context.WithTimeout(ctx, 3*time.Second)
		cmd := keyed("q", key, "")
		r, err := n.Do(try, &cmd)
		stop()
		switch {
		case err == nil && (r.Code == fsm.CodeOK || r.Code == fsm.CodeDuplicate):
			return r.ID, true
		case ctx.Err() != nil:
			t.Errorf("%s: %+v, %v", key, r, err)
			return id, false
		case errors.Is(err, fsm.ErrNotApplied) && !unknown:
			return id, false
		default:
			unknown = true
		}
	}
}
