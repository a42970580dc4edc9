package cluster

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/spoolraft/spoolraft/cluster/internal/mesh"
	"github.com/spoolraft/spoolraft/cluster/internal/propose"
	"github.com/spoolraft/spoolraft/cluster/storage"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/test/support/await"
	"github.com/spoolraft/spoolraft/test/support/filler"
	"github.com/spoolraft/spoolraft/test/support/testtier"
)

// slowVotes and slowEntries add the time of their fsyncs to a node's writes.
type (
	slowVotes struct {
		raft.StableStore
		fsync func()
	}
	slowEntries struct {
		storage.LogStore
		fsync func()
	}
)

func (s slowVotes) Set(key, value []byte) error {
	s.fsync()
	s.fsync()
	return s.StableStore.Set(key, value)
}

func (s slowEntries) StoreLogs(entries []*raft.Log) error {
	s.fsync()
	return s.LogStore.StoreLogs(entries)
}

// slowDials adds the round trip of TCP's handshake to each dial.
type slowDials struct {
	Network
	roundTrip time.Duration
}

func (s slowDials) Dial(ctx context.Context, address string) (net.Conn, error) {
	time.Sleep(s.roundTrip)
	return s.Network.Dial(ctx, address)
}

// newSlowCluster returns a cluster with peer TLS and the queue "q", whose hardware has just become slow.
// The named nodes keep their fast disks.
func newSlowCluster(t *testing.T, voters int, fsync, roundTrip time.Duration, fast ...string) *testCluster {
	var delay atomic.Int64
	ca, wait := newAuthority(t), func() { time.Sleep(time.Duration(delay.Load())) }
	c := newCluster(t, voters, func(name string, cfg *Config) {
		cfg.Credentials, cfg.Network = ca.issue(name), slowDials{cfg.Network, roundTrip}
		if slices.Contains(fast, name) {
			return
		}
		cfg.tuning.ProbeDisk = func(*os.File) error { wait(); return nil }
		cfg.tuning.WrapVotes = func(s raft.StableStore) raft.StableStore { return slowVotes{s, wait} }
		cfg.tuning.WrapLog = func(s storage.LogStore) storage.LogStore { return slowEntries{s, wait} }
	})
	makeQueue(t, c.leader(), "q")
	c.delayLinks(roundTrip / 2)
	time.Sleep(3 * time.Second) // The nodes measure the round trip.
	delay.Store(int64(fsync))
	return c
}

// leaderLosses are the ways in which a cluster can lose its leader.
var leaderLosses = map[string]func(c *testCluster, leader string){
	"stops":        (*testCluster).stop,
	"falls silent": func(c *testCluster, leader string) { c.net.Isolate(leader, c.otherNames(leader)...) },
	"exits": func(c *testCluster, leader string) {
		for _, other := range c.otherNames(leader) {
			c.net.Refuse(leader, other)
			c.net.Refuse(other, leader)
		}
	},
}

func TestSlowHardwareNeedsOneElection(t *testing.T) {
	testtier.Need(t, testtier.All, "runs a cluster for each kind of hardware")
	t.Parallel()
	for _, x := range []struct{ fsync, roundTrip time.Duration }{{time.Second, 0}, {0, 300 * time.Millisecond}, {time.Second, 300 * time.Millisecond}} {
		for how, lose := range leaderLosses {
			runVirtual(t, fmt.Sprintf("fsync %v, round trip %v, the leader %s", x.fsync, x.roundTrip, how), func(t *testing.T) {
				c := newSlowCluster(t, 3, x.fsync, x.roundTrip)
				old, term := name(c.leader()), c.leader().raft.Term()
				lose(c, old)
				next := c.leader(old)
				for i, n := range c.others(old) {
					mustDo(t, n, keyed("q", key(i), ""))
				}
				if elections := next.raft.Term() - term; elections != 1 {
					t.Errorf("there were %d elections", elections)
				}
			})
		}
	}
}

// The old leader elects its successor and leaves, while the third node is still storing the new term.
func TestAFollowerThatStoresTheTermKeepsTheLeaseAlive(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newSlowCluster(t, 3, time.Second, 0, "a")
		term := c.leader().raft.Term()
		if err := c.nodes["a"].transport.RequestElection(c.nodes["b"].self); err != nil {
			t.Fatal(err)
		}
		await.Until(t, "a has voted", func() bool { return c.nodes["a"].raft.Term() > term })
		time.Sleep(10 * time.Millisecond) // Let the vote arrive.
		leaderLosses["exits"](c, "a")
		if elections := c.leader("a").raft.Term() - term; elections != 1 {
			t.Errorf("there were %d elections", elections)
		}
	})
}

func TestADistantLeaderWithoutAQuorumStepsDown(t *testing.T) {
	t.Parallel()
	for _, how := range []string{"falls silent", "exits"} {
		runVirtual(t, how, func(t *testing.T) {
			c := newSlowCluster(t, 5, 0, 300*time.Millisecond)
			old, begun := c.leader(), time.Now()
			leaderLosses[how](c, name(old))
			await.Until(t, "the leader steps down", func() bool { return !old.raft.IsLeader() })
			if took := time.Since(begun); took > 2500*time.Millisecond {
				t.Errorf("it led for another %v", took)
			}
		})
	}
}

// restartWithoutPayloads returns a cluster whose node b has lost its payload files, and fetches them over slow links.
func restartWithoutPayloads(t *testing.T) (c *testCluster, b *Node) {
	c = newCluster(t, 3, smallMemory)
	stockBacklog(t, c, 1000)
	b = c.nodes["b"]
	if err := b.snapshots.Take(1, 1); err != nil {
		t.Fatal(err)
	}
	c.stop("b")
	for _, path := range payloadFiles(t, b.cfg.DataDir) {
		if err := os.Remove(path); err != nil {
			t.Fatal(err)
		}
	}
	c.net.Limit("a", "b", 100<<10)
	c.net.Limit("c", "b", 100<<10)
	b = c.start("b")
	c.settled()
	await.Until(t, "b misses its payloads", func() bool { return b.repair.Status().MissingBytes > 0 })
	return c, b
}

// Node b has the smallest id among the followers.
func TestAFailoverPrefersAVoterWithAllPayloads(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c, _ := restartWithoutPayloads(t)
		term := c.leader().raft.Term()
		leaderLosses["exits"](c, "a")
		if next := c.leader("a"); name(next) != "c" || next.raft.Term() != term+1 {
			t.Errorf("%s leads after %d elections, want c after one", name(next), next.raft.Term()-term)
		}
	})
}

func TestALeaderThatLacksPayloadsGivesWayToASupplier(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c, b := restartWithoutPayloads(t)
		if err := c.leader().leader.HandOver(within(t), mesh.OneOf(b.self)); err != nil {
			t.Fatal(err)
		}
		await.Until(t, "b leads", b.Leads)
		await.Until(t, "b has given way", func() bool { return !b.raft.IsLeader() })
	})
}

// If the leader falls silent instead, Raft's own timer can fire first on the slow node.
func TestTheFasterDiskSucceedsTheLeader(t *testing.T) {
	t.Parallel()
	for _, how := range []string{"stops", "exits"} {
		runVirtual(t, how, func(t *testing.T) {
			c := newSlowCluster(t, 3, time.Second, 0, "a", "c")
			time.Sleep(12 * time.Second) // The nodes measure their disks.
			term := c.leader().raft.Term()
			leaderLosses[how](c, "a")
			if next := c.leader("a"); name(next) != "c" || next.raft.Term() != term+1 {
				t.Errorf("%s leads after %d elections, want c after one", name(next), next.raft.Term()-term)
			}
		})
	}
}

func TestEverythingWorksAtAllLimitsOfTheHardware(t *testing.T) {
	long(t)
	virtual(t, func(t *testing.T) {
		c := newSlowCluster(t, 3, time.Second, 300*time.Millisecond)
		for _, from := range c.names {
			for _, to := range c.names {
				c.net.Limit(from, to, 1_250_000)
			}
		}
		term := c.leader().raft.Term()
		var clients sync.WaitGroup
		for i := range 6 {
			clients.Go(func() {
				n := c.others()[i%3]
				time.Sleep(time.Duration(i) * 450 * time.Millisecond)
				for j := range 4 {
					send := keyed("q", key(10*i+j), filler.Text(256<<10))
					_, sendErr := n.Do(t.Context(), &send)
					// Sends take up to seven seconds under this load, so the leader may refuse some until others are done.
					for retries := 0; errors.Is(sendErr, propose.ErrBusy) && retries < 60; retries++ {
						time.Sleep(time.Second)
						_, sendErr = n.Do(t.Context(), &send)
					}
					_, readErr := n.Read(t.Context(), fsm.Query{Kind: fsm.QueryQueues, Spool: fsm.DefaultSpool})
					if o := n.Overview(t.Context()); sendErr != nil || readErr != nil || o.MayFail != 1 || len(o.Warnings) > 0 {
						t.Errorf("%s: send: %v; read: %v; status: %+v", name(n), sendErr, readErr, o)
					}
				}
			})
		}
		clients.Wait()
		followers := c.others(name(c.leader()))
		through, next := followers[0], name(followers[1])
		if leader, err := through.Transfer(t.Context(), next); leader != next || err != nil {
			t.Fatalf("after the transfer, %q leads: %v", leader, err)
		}
		c.settled()
		if err := through.Remove(t.Context(), next, ""); err != nil {
			t.Fatal(err)
		}
		if elections := c.leader(next).raft.Term() - term; elections != 2 {
			t.Errorf("two transfers needed %d elections", elections)
		}
	})
}

func TestASplitElectionDoesNotWaitForABlockedVoter(t *testing.T) {
	virtual(t, func(t *testing.T) {
		var applying applyGate
		c := newCluster(t, 3, applying.at("c"))
		makeQueue(t, c.leader(), "q")
		defer applying.hold(t)()
		for i := range 200 { // More entries than Raft buffers for its state machine block its main goroutine.
			mustDo(t, c.nodes["a"], keyed("q", key(i), ""))
		}
		c.delayLinks(10 * time.Millisecond)
		time.Sleep(7 * time.Second)
		synctest.Wait()
		if !c.nodes["a"].transport.StartElection() || !c.nodes["b"].transport.StartElection() {
			t.Fatal("the nodes did not both stand")
		}
		time.Sleep(5 * time.Second)
		if !c.nodes["a"].Leads() && !c.nodes["b"].Leads() {
			t.Error("there is no leader")
		}
	})
}

func TestOverloadedHardwareStillCompletesSends(t *testing.T) {
	long(t)
	t.Parallel()
	for _, x := range []struct {
		through string
		fsync   time.Duration // An ailingDisk does not overlap the fsyncs of the leader and the followers.
		rate    int
	}{{"a", time.Second / 2, 0}, {"b", 0, 1_250_000}} {
		runVirtual(t, fmt.Sprintf("%+v", x), func(t *testing.T) {
			c := newAilingCluster(t)
			for from, d := range c.disks {
				d.delay.Store(int64(x.fsync))
				for to := range c.disks {
					c.net.Limit(from, to, x.rate)
				}
			}
			var stored atomic.Int64
			var clients sync.WaitGroup
			send := fsm.Command{Op: fsm.OpSend, Spool: fsm.DefaultSpool, Queue: "q", Payload: filler.Text(1e6)}
			for range 20 {
				clients.Go(func() {
					for begun, send := time.Now(), send; time.Since(begun) < 30*time.Second; time.Sleep(time.Second / 2) {
						settled := time.Since(begun) > 15*time.Second
						switch _, err := c.nodes[x.through].Do(t.Context(), &send); {
						case settled && err == nil:
							stored.Add(1)
						case settled && err != propose.ErrBusy:
							t.Error(err)
						}
					}
				})
			}
			if clients.Wait(); stored.Load() < 10 {
				t.Errorf("%d sends succeeded in 15 seconds, although the hardware carries one each second", stored.Load())
			}
		})
	}
}

func TestATransferThatOutlastsItsRequestIsUnconfirmed(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newAilingCluster(t)
		for _, d := range c.disks {
			d.delay.Store(int64(time.Second))
		}
		ctx, cancel := context.WithTimeout(t.Context(), 700*time.Millisecond)
		defer cancel()
		_, err := c.nodes["a"].Transfer(ctx, "b")
		if leader := name(c.leader()); leader != "b" || err == nil || errors.Is(err, fsm.ErrNotApplied) {
			t.Errorf("%s leads after a transfer that ended with: %v", leader, err)
		}
	})
}
