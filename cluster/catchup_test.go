package cluster

import (
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/spoolraft/spoolraft/cluster/internal/peer"
	"github.com/spoolraft/spoolraft/test/support/await"
	"github.com/spoolraft/spoolraft/test/support/filler"
	"github.com/spoolraft/spoolraft/test/support/testtier"
)

// A follower must catch up even if it has missed more data than its network can carry within one request
// timeout.
func TestCatchUpWithLargeEntries(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		makeQueue(t, c.nodes["a"], "q")
		away := c.otherNames(name(c.leader()))[0]
		c.stop(away)
		const entries = 8
		payload := filler.Text(peer.MaxAppendBytes)
		for i := range entries {
			retryUntilKnown(t, c.leader(away), keyed("q", key(i), payload))
		}
		leader := c.leader(away)
		c.net.Limit(name(leader), away, int(entries*peer.MaxAppendBytes/leader.cfg.tuning.rpcTimeout.Seconds()/2))
		c.start(away)
		c.leader()
		c.settled()
	})
}

// leaveBehindBy stops c, and adds entries that it lacks.
func (c *ailingCluster) leaveBehindBy(entries int, bytes func(entry int) int) {
	c.stop("c")
	for i := range entries {
		if err := c.send("a", bytes(i), time.Second); err != nil {
			c.t.Fatal(err)
		}
	}
}

// At eight entries or one MiB for each round trip, each of these logs would take at least 40 round trips.
func TestAFollowerCatchesUpInFewRoundTrips(t *testing.T) {
	const roundTrip, most = 200 * time.Millisecond, 25
	for name, log := range map[string]struct{ entries, bytes int }{"small": {500, 1}, "large": {80, 512 << 10}} {
		runVirtual(t, name, func(t *testing.T) {
			if log.bytes > 1 {
				testtier.Need(t, testtier.All, "copies 40 MiB")
			}
			c := newAilingCluster(t)
			c.leaveBehindBy(log.entries, func(int) int { return log.bytes })
			c.net.Delay("a", "c", roundTrip)
			n, end := c.start("c"), c.nodes["a"].Status().LastIndex
			had := n.Status().LastIndex
			await.Until(t, "the first entries arrive", func() bool { return n.Status().LastIndex > had })
			time.Sleep(most * roundTrip)
			if last := n.Status().LastIndex; last < end {
				t.Fatalf("after %d round trips, the follower has %d of %d entries", most, last, end)
			}
			c.settled()
			c.expect(true, 1, 0)
		})
	}
}

// Whatever interrupts a follower that is far behind, it ends with the same state as the others.
func TestCatchingUpSurvivesInterruptions(t *testing.T) {
	testtier.Need(t, testtier.All, "copies a log in five clusters")
	interruptions := map[string]func(c *ailingCluster){
		"reset":        func(c *ailingCluster) { c.net.Reset("c") },
		"silence":      func(c *ailingCluster) { c.net.Forget("c") },
		"restart":      func(c *ailingCluster) { c.stop("c"); c.start("c") },
		"other leader": func(c *ailingCluster) { lead(c.t.(*testing.T), c.testCluster, "b") },
		"full disk": func(c *ailingCluster) {
			c.disks["c"].overQuota.Store(true)
			time.Sleep(3 * time.Second)
			c.disks["c"].overQuota.Store(false)
		},
	}
	for name, interrupt := range interruptions {
		runVirtual(t, name, func(t *testing.T) {
			c := newAilingCluster(t)
			sizes := rand.New(rand.NewPCG(uint64(len(name)), 0))
			c.leaveBehindBy(150, func(int) int { return 1 << sizes.IntN(19) })
			c.net.Limit("a", "c", 2<<20)
			n, end := c.start("c"), c.nodes["a"].Status().LastIndex
			firstRequest := n.Status().LastIndex + 8
			await.Until(t, "the stream has begun", func() bool { return n.Status().LastIndex > firstRequest })
			if n.Status().LastIndex >= end {
				t.Fatal("the follower has already caught up")
			}
			interrupt(c)
			retryUntilKnown(t, c.leader(), keyed("q", "k", ""))
			c.settled()
		})
	}
}

// Raft asks for this again and again while a follower cannot store the entry after the snapshot.
func TestASnapshotIsNotSentToAFollowerThatHasIt(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 3, func(_ string, cfg *Config) { cfg.tuning.snapshotBytes, cfg.tuning.Segment = 64<<10, 64<<10 })
		leader, behind, _ := leaveBehind(t, c)
		to := c.start(behind)
		c.settled()
		meta, stored, err := leader.store.Snapshots.Open(leader.store.Log.Snapshot().ID)
		if err != nil {
			t.Fatal(err)
		}
		defer stored.Close()
		const transferTime = 5 * time.Second
		c.net.Limit(name(leader), behind, int(float64(meta.Size)/transferTime.Seconds()))
		request := &raft.InstallSnapshotRequest{
			RPCHeader:       raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(leader.self), Addr: []byte(leader.self)},
			SnapshotVersion: meta.Version, Term: leader.raft.Term(), LastLogIndex: meta.Index, LastLogTerm: meta.Term,
		}
		var response raft.InstallSnapshotResponse
		begun := time.Now()
		err = leader.transport.InstallSnapshot(raft.ServerID(to.self), raft.ServerAddress(to.self), request, &response, stored)
		if took := time.Since(begun); err != nil || !response.Success || took > transferTime/2 {
			t.Errorf("after %v of virtual time: %+v, %v", took, response, err)
		}
		c.net.Heal()
	})
}

// A snapshot on a slow link takes far longer than the limit for a pause, or loses its connection without an error.
func TestASnapshotEndsOnlyIfItStandsStill(t *testing.T) {
	for _, forgotten := range []bool{false, true} {
		runVirtual(t, fmt.Sprint("forgotten=", forgotten), func(t *testing.T) {
			c := newCluster(t, 3, func(_ string, cfg *Config) { cfg.tuning.snapshotBytes, cfg.tuning.Segment = 64<<10, 64<<10 })
			leader, behind, sent := leaveBehind(t, c)
			const transferTime = 30 * time.Second
			c.net.Limit(name(leader), behind, sent*2000/int(transferTime.Seconds()))
			n, begun := c.start(behind), time.Now()
			await.Until(t, "the snapshot arrives", func() bool { return n.transport.SnapshotState().Installing })
			if forgotten {
				c.net.Forget(behind)
			}
			for n.replica.AppliedIndex() < leader.replica.AppliedIndex() {
				if state := n.transport.SnapshotState(); state.Err != nil || time.Since(begun) > 3*transferTime {
					t.Fatalf("after %v, the state of the snapshot is %+v", time.Since(begun), state)
				}
				time.Sleep(time.Second)
			}
		})
	}
}

// The leader fails while it sends a snapshot. The receiving follower must still vote for the
// next leader.
func TestLeaderLostAmidASnapshot(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		makeQueue(t, c.nodes["a"], "q")
		leader := c.leader()
		to := c.others(name(leader))[0]
		r := leader.raft.Instance()
		request := &raft.InstallSnapshotRequest{
			RPCHeader:       raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(leader.self), Addr: []byte(leader.self)},
			SnapshotVersion: raft.SnapshotVersionMax, Term: r.CurrentTerm(), LastLogIndex: r.LastIndex() + 1, LastLogTerm: r.CurrentTerm(),
			Configuration: raft.EncodeConfiguration(r.GetConfiguration().Configuration()), ConfigurationIndex: 1, Size: math.MaxInt32,
		}
		part, rest := io.Pipe()
		t.Cleanup(func() { rest.Close() })
		go leader.transport.InstallSnapshot(raft.ServerID(to.self), raft.ServerAddress(to.self), request, new(raft.InstallSnapshotResponse), part)
		rest.Write(make([]byte, 1<<20))
		time.Sleep(10 * time.Millisecond) // Let that part arrive.
		c.net.Isolate(name(leader), c.otherNames(name(leader))...)
		retryUntilKnown(t, c.leader(name(leader)), keyed("q", "k", ""))
		c.net.Heal()
		c.leader()
		c.settled()
	})
}
