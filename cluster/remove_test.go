package cluster

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/cluster/internal/membership"
	"github.com/spoolraft/spoolraft/cluster/storage"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/test/support/await"
	"github.com/spoolraft/spoolraft/test/support/filler"
)

// refusedWith fails the test unless err is a refusal for that reason.
func refusedWith(t *testing.T, what string, err error, reason RefusalReason) {
	t.Helper()
	var r *Refusal
	if !errors.As(err, &r) || r.Reason != reason {
		t.Errorf("%s: %v, want %s", what, err, reason)
	}
}

func removeNode(t *testing.T, at *Node, node string) {
	t.Helper()
	if err := at.Remove(within(t), node, ""); err != nil {
		t.Fatalf("remove %s at %s: %v", node, name(at), err)
	}
}

// endsRemoved waits until a node has learned of its removal, and stops it.
func (c *testCluster) endsRemoved(node string) {
	c.t.Helper()
	n := c.nodes[node]
	select {
	case err := <-n.Failed():
		if !errors.Is(err, storage.ErrRemoved) {
			c.t.Errorf("%s ended with %v", node, err)
		}
	case <-time.After(testTimeout):
		c.t.Fatalf("%s was not told that it was removed", node)
	}
	if err := n.Ready(); !errors.Is(err, storage.ErrRemoved) {
		c.t.Errorf("%s is ready: %v", node, err)
	}
	cmd := keyed("q", "late", "")
	if _, err := n.Do(within(c.t), &cmd); !errors.Is(err, fsm.ErrClosed) {
		c.t.Errorf("a removed node answered %v", err)
	}
	c.stop(node)
	if n, err := Start(c.t.Context(), c.config(node)); !errors.Is(err, storage.ErrRemoved) {
		c.t.Errorf("a removed node started again: %v, %v", n, err)
	}
}

// The test removes a follower or the leader, and adds it back with an empty directory. Depending on the
// case, the removal request goes to another node or to the node that is being removed.
func TestRemove(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		makeQueue(t, c.nodes["a"], "q")
		for i, who := range []string{"follower", "leader", "itself", "leading itself"} {
			leader := name(c.leader())
			victim := leader
			if who == "follower" || who == "itself" {
				victim = c.otherNames(leader)[0]
			}
			at := victim
			if who == "follower" || who == "leader" {
				at = c.otherNames(victim)[i%2]
			}
			mustDo(t, c.nodes[at], keyed("q", key(i), "x"))
			removeNode(t, c.nodes[at], victim)
			c.endsRemoved(victim)
			c.votersAre(c.ids()...)
			c.leader(victim)
			refusedWith(t, "a second removal", c.nodes[c.otherNames(victim)[0]].Remove(within(t), victim, ""), RefusedNotFound)
			c.empty(victim)
			n := c.start(victim)
			c.votersAre(c.ids()...)
			ready(t, n)
			for j := range i + 1 {
				if r := mustDo(t, n, keyed("q", key(j), "")); r.Code != fsm.CodeDuplicate {
					t.Fatalf("%s: send %d: %+v", who, j, r)
				}
			}
			c.settled()
		}
	})
}

// A node is removed while it is down. When it returns with its old directory, it must learn of its removal
// without causing an election. It then joins as a new node, with an empty directory.
func TestRemoveDeadNode(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		makeQueue(t, c.nodes["a"], "q")
		victim := name(c.leader())
		c.stop(victim)
		rest := c.otherNames(victim)
		leader := name(c.leader(victim))
		other := rest[0]
		if other == leader {
			other = rest[1]
		}
		dead := c.nodes[leader]
		await.Until(t, "it is missed", func() bool { return slices.Equal(dead.Missing(), []string{victim}) })
		refusedWith(t, "no majority would be left", c.nodes[leader].Remove(within(t), other, ""), RefusedNoMajority)
		refusedWith(t, "no majority would be left, of itself", c.nodes[other].Remove(within(t), leader, ""), RefusedNoMajority)
		if !c.nodes[leader].raft.Serving() {
			t.Error("a refused removal has moved the lead")
		}
		removeNode(t, c.nodes[other], victim)
		c.votersAre(c.ids()...)
		await.Until(t, "nobody is missed", func() bool { return len(dead.Missing()) == 0 })
		term := c.leader(victim).Status().Term
		c.start(victim)
		c.endsRemoved(victim)
		if got := c.leader(victim).Status().Term; got != term {
			t.Errorf("term %d, was %d: the removed node disturbs the others", got, term)
		}
		c.empty(victim)
		n := c.start(victim)
		c.votersAre(c.ids()...)
		ready(t, n)
		mustDo(t, n, keyed("q", "k", ""))
		c.settled()
	})
}

// The test shrinks a cluster to one node, which cannot be removed.
func TestRemoveAllButTheLastNode(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		makeQueue(t, c.nodes["a"], "q")
		for range 2 {
			leader := c.leader()
			var victim string
			for _, n := range c.others(name(leader)) {
				victim = name(n)
			}
			removeNode(t, leader, victim)
			c.endsRemoved(victim)
			c.votersAre(c.ids()...)
			mustDo(t, leader, keyed("q", "without-"+victim, ""))
		}
		last := c.leader()
		refusedWith(t, "the last one", last.Remove(within(t), name(last), ""), RefusedLastVoter)
		refusedWith(t, "nobody to lead", transferError(t, last, ""), RefusedNoSuccessor)
		refusedWith(t, "nobody of that name", last.Remove(within(t), "nobody", ""), RefusedNotFound)
		refusedWith(t, "another instance", last.Remove(within(t), name(last), "0123456789abcdef"), RefusedNotFound)
		mustDo(t, last, keyed("q", "alone", ""))
	})
}

// Two of five nodes are removed at the same time, and each removal is requested at two nodes.
func TestConcurrentRemovals(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 5, nil)
		makeQueue(t, c.nodes["a"], "q")
		leader := name(c.leader())
		gone := []string{leader, c.otherNames(leader)[0]}
		stay := c.others(gone...)
		var wg sync.WaitGroup
		for i, victim := range gone {
			for _, at := range stay[i : i+2] {
				wg.Go(func() {
					var r *Refusal
					err := at.Remove(within(t), victim, "")
					// The other request may have removed the node first.
					if err != nil && !(errors.As(err, &r) && r.Reason == RefusedNotFound) {
						t.Errorf("remove %s at %s: %v", victim, name(at), err)
					}
				})
			}
		}
		wg.Wait()
		for _, victim := range gone {
			c.endsRemoved(victim)
		}
		c.votersAre(c.ids()...)
		retryUntilKnown(t, stay[0], keyed("q", "k", ""))
		c.settled()
	})
}

// The test removes a node before it becomes a voter.
func TestRemoveANonVoter(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 3, func(_ string, cfg *Config) { cfg.tuning.promoteAfter = time.Hour })
		n := c.add("d")
		await.Until(t, "it is a member", func() bool { return !n.identity.Joining() && slices.Contains(c.nodes["a"].raft.Members(), n.self) })
		refusedWith(t, "it cannot lead", transferError(t, c.nodes["a"], "d"), RefusedNotAVoter)
		removeNode(t, c.nodes["b"], "d")
		c.endsRemoved("d")
		c.votersAre(c.ids()...)
		await.Until(t, "the leader has nothing to change", func() bool {
			leader := c.leader()
			current := leader.raft.Leadership()
			if current == nil {
				return false
			}
			if slices.Contains(leader.membership.Applicants(), n.self) {
				t.Fatal("the leader would add the removed node again")
			}
			return leader.membership.NextChange(current, nil).Kind == membership.ChangeNone
		})
		c.votersAre(c.ids()...)
	})
}

// The operator removes a dead node while a new node with the same name is replacing it.
func TestRemoveSparesTheReplacement(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 3, func(_ string, cfg *Config) { cfg.tuning.promoteAfter = time.Hour })
		leader := c.leader()
		victim := c.otherNames(name(leader))[0]
		old := c.nodes[victim].self
		c.wipe(victim)
		n := c.start(victim)
		await.Until(t, "the new one is a member beside the dead one", func() bool {
			members := leader.raft.Members()
			return !n.identity.Joining() && slices.Contains(members, old) && slices.Contains(members, n.self)
		})
		removeNode(t, leader, victim)
		if members := leader.raft.Members(); slices.Contains(members, old) || !slices.Contains(members, n.self) {
			t.Errorf("the members are %v; %s was dead, and %s takes its place", members, old, n.self)
		}
	})
}

// A partitioned leader adds a node, and only the new node receives that configuration entry. The entry is
// never committed, so the new node must not consider itself a member. It must still join once the
// partition heals.
func TestMembershipThatWasUndone(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		makeQueue(t, c.nodes["a"], "q")
		cut := c.leader()
		rest := c.otherNames(name(cut))
		var paused []func()
		for _, n := range c.others() {
			paused = append(paused, n.membership.Pause()) // Pause membership changes, so that no leader adds the new node yet.
		}
		n := c.add("d")
		await.Until(t, "the new node waits to be added", func() bool { return n.raft.Instance() != nil && len(cut.membership.Applicants()) > 0 })
		index := cut.raft.Committed().Index
		c.net.Isolate(name(cut), rest...)
		c.net.Isolate("d", rest...)
		done := make(chan error, 1)
		go func() {
			done <- cut.membership.Apply(within(t), membership.Change{Kind: membership.ChangeAdd, ID: n.self}, index)
		}()
		await.Until(t, "the new node has the entry", func() bool { return slices.Contains(n.raft.Members(), n.self) })
		if err := <-done; !errors.Is(err, fsm.ErrUnknown) {
			t.Errorf("the change ended with %v", err)
		}
		c.leader(name(cut), "d")
		if n.joiner.RecordMembership() || !n.identity.Joining() { // A joining node calls RecordMembership before each retry. The call must fail while the entry is uncommitted.
			t.Error("the new node takes itself for a member")
		}
		c.net.Heal()
		for _, resume := range paused {
			resume()
		}
		c.votersAre(c.ids()...)
		ready(t, n)
		c.settled()
	})
}

// A membership change is rejected if it is based on an outdated Raft configuration.
func TestChangeNamesItsConfiguration(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 3, func(_ string, cfg *Config) { cfg.tuning.snapshotBytes = 64 << 10 })
		leader := c.leader()
		index := leader.raft.Committed().Index
		c.add("d")
		c.votersAre(c.ids()...)
		leader = c.leader()
		if now := leader.raft.Committed().Index; now <= index {
			t.Fatalf("the configuration has index %d, had %d", now, index)
		}
		victim := c.nodes[c.otherNames(name(leader))[0]].self
		if err := leader.membership.Apply(within(t), membership.Change{Kind: membership.ChangeRemove, ID: victim}, index); err == nil {
			t.Error("it was changed")
		}
		c.votersAre(c.ids()...)
		// A node that installs a snapshot learns the configuration from it.
		late := c.otherNames(name(leader))[0]
		c.stop(late)
		makeQueue(t, leader, "q")
		for i := range 60 {
			mustDo(t, leader, keyed("q", key(i), filler.Text(4000)))
		}
		c.start(late)
		for _, n := range c.others() {
			await.Until(t, "all know the same configuration", func() bool {
				return n.raft.Committed().Index == leader.raft.Committed().Index
			})
		}
	})
}

// load sends messages through the given nodes until stop is called. It fails the test unless every send
// succeeds.
func (c *testCluster) load(nodes []*Node) (stop func() (sent int64)) {
	t := c.t
	c.delayLinks(time.Millisecond)
	var sent atomic.Int64
	done := make(chan struct{})
	var wg sync.WaitGroup
	for w, n := range nodes {
		wg.Go(func() {
			for i := 0; ; i++ {
				select {
				case <-done:
					return
				default:
				}
				cmd := keyed("q", name(n)+key(w*100000+i), "")
				r, err := n.Do(context.Background(), &cmd)
				if err != nil || r.Code != fsm.CodeOK {
					t.Errorf("send at %s: %+v, %v", name(n), r, err)
					return
				}
				sent.Add(1)
			}
		})
	}
	await.Until(t, "sends flow", func() bool { return sent.Load() > 20 })
	return func() int64 {
		after := sent.Load()
		await.Until(t, "sends flow again", func() bool { return sent.Load() > after+20 })
		close(done)
		wg.Wait()
		return sent.Load()
	}
}

// The leader checks against the current members that a membership change keeps a quorum. If the members
// change after that check, Apply must reject the change.
func TestAChangeFailsIfTheMembersHaveChanged(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		leader := c.leader()
		seen := leader.raft.Committed().Index
		leader.membership.Pause()
		if err := leader.membership.Apply(within(t), membership.Change{Kind: membership.ChangeAdd, ID: "d/0123456789abcdef"}, seen); err != nil {
			t.Fatal(err)
		}
		for _, kind := range []membership.ChangeKind{membership.ChangeAdd, membership.ChangePromote, membership.ChangeRemove} {
			if err := leader.membership.Apply(within(t), membership.Change{Kind: kind, ID: c.others(name(leader))[0].self}, seen); err == nil {
				t.Errorf("%s: the members were changed from an outdated view of them", kind)
			}
		}
	})
}

// Removing the leader under load causes no unknown outcome and loses no message.
func TestRemoveLeaderUnderLoad(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		makeQueue(t, c.nodes["a"], "q")
		victim := name(c.leader())
		rest := c.others(victim)
		stop := c.load(rest)
		removeNode(t, rest[0], victim)
		c.endsRemoved(victim)
		sent := stop()
		c.votersAre(c.ids()...)
		if s := stats(t, rest[1], "q"); s.Total != uint64(sent) {
			t.Errorf("%d messages, %d were sent", s.Total, sent)
		}
	})
}
