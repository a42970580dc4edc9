package cluster

import (
	"context"
	"errors"
	"os"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/spoolraft/spoolraft/cluster/storage"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/test/support/await"
	"github.com/spoolraft/spoolraft/test/support/filler"
)

// ailingDisk is a log whose writes can be slow or exceed a quota.
type ailingDisk struct {
	storage.LogStore
	delay     atomic.Int64
	overQuota atomic.Bool
}

func (d *ailingDisk) wrap(s storage.LogStore) storage.LogStore {
	d.LogStore = s
	return d
}

func (d *ailingDisk) fsync(*os.File) error {
	time.Sleep(time.Duration(d.delay.Load()))
	return nil
}

func (d *ailingDisk) StoreLogs(logs []*raft.Log) error {
	if d.overQuota.Load() {
		return syscall.EDQUOT
	}
	return errors.Join(d.fsync(nil), d.LogStore.StoreLogs(logs))
}

// ailingCluster is a cluster of three nodes with a queue, in which a leads at first.
type ailingCluster struct {
	*testCluster
	disks map[string]*ailingDisk
	term  uint64
}

func newAilingCluster(t *testing.T, changes ...func(string, *Config)) *ailingCluster {
	c := &ailingCluster{disks: map[string]*ailingDisk{}}
	c.testCluster = newCluster(t, 3, func(name string, cfg *Config) {
		d := new(ailingDisk)
		c.disks[name], cfg.tuning.ProbeDisk = d, d.fsync
		cfg.tuning.WrapLog = d.wrap
		for _, change := range changes {
			change(name, cfg)
		}
	})
	lead(t, c.testCluster, "a")
	makeQueue(t, c.nodes["a"], "q")
	time.Sleep(2 * time.Second)
	c.term = c.nodes["a"].raft.Term()
	return c
}

func (c *ailingCluster) send(through string, bytes int, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(c.t.Context(), timeout)
	defer cancel()
	_, err := c.nodes[through].Do(ctx, &fsm.Command{Op: fsm.OpSend, Spool: fsm.DefaultSpool, Queue: "q", Payload: filler.Text(bytes)})
	return err
}

// keepSending sends through b for the given time, whether or not the sends succeed.
func (c *ailingCluster) keepSending(bytes int, d time.Duration) {
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(time.Second / 2) {
		_ = c.send("b", bytes, time.Second/2)
	}
}

// expect checks the status that each node returns. Without texts, there must be no warning.
func (c *ailingCluster) expect(healthy bool, mayFail int, elections uint64, texts ...string) {
	c.t.Helper()
	for _, n := range c.nodes {
		o := n.Overview(c.t.Context())
		ok := o.Healthy == healthy && o.MayFail == mayFail && o.Term == c.term+elections && (len(texts) > 0 || len(o.Warnings) == 0)
		for _, text := range texts {
			ok = ok && strings.Contains(strings.Join(o.Warnings, "\n"), text)
		}
		if !ok {
			c.t.Fatalf("after %d elections, %s says %+v", o.Term-c.term, name(n), o)
		}
	}
}

func (c *ailingCluster) expectReady(want error) {
	c.t.Helper()
	for _, n := range c.nodes {
		if err := n.Ready(); err != want {
			c.t.Fatalf("the readiness of %s is %v, want %v", name(n), err, want)
		}
	}
}

func TestAClusterThatCommitsNothingIsNotHealthy(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newAilingCluster(t)
		c.disks["b"].overQuota.Store(true)
		c.disks["c"].overQuota.Store(true)
		c.keepSending(1, 8*time.Second)
		c.expect(false, 0, 0, "writes are stalled at the leader a", "b reports that it cannot write", "c reports that it cannot write")
		c.expectReady(nil)
		if o := c.nodes["b"].ownView(); o.Healthy || o.Well != 1 || o.Members[2].Behind != "log_write_failed" {
			t.Errorf("a follower's metrics show %+v", o)
		}
		time.Sleep(10 * time.Second)
		c.expectReady(errStalled)
		c.disks["b"].overQuota.Store(false)
		c.disks["c"].overQuota.Store(false)
		time.Sleep(15 * time.Second)
		c.expect(true, 1, 0)
		c.expectReady(nil)
	})
}

func TestAnElectionDoesNotHideAStall(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newAilingCluster(t)
		c.disks["b"].overQuota.Store(true)
		c.disks["c"].overQuota.Store(true)
		c.keepSending(1, time.Second)
		for !c.nodes["a"].transport.StartElection() {
			time.Sleep(time.Millisecond)
		}
		time.Sleep(2 * time.Second)
		c.expect(false, 0, 1)
		time.Sleep(6 * time.Second)
		c.expect(false, 0, 1, "writes are stalled at the leader a")
	})
}

func TestNoVoterMayFailWhileTheFollowersAreSeparated(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newAilingCluster(t)
		c.net.Isolate("b", "c")
		time.Sleep(10 * time.Second)
		c.expect(true, 0, 0, "b cannot connect to c", "c cannot connect to b")
		c.expectReady(nil)
		c.net.Heal()
		time.Sleep(5 * time.Second)
		c.expect(true, 1, 0)
	})
}

func TestEquallySlowDisksKeepTheirLeader(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newAilingCluster(t)
		slowDown := func(fsync time.Duration) {
			for _, d := range c.disks {
				d.delay.Store(int64(fsync))
			}
			c.keepSending(1, 15*time.Second)
		}
		slowDown(time.Second)
		c.expect(true, 1, 0)
		slowDown(1500 * time.Millisecond)
		c.expect(true, 0, 0, "the disk of c takes 1.5s for an fsync, which is more than the supported 1s")
		slowDown(0)
		c.expect(true, 1, 0)
	})
}

func TestALargeEntryOnASlowLinkIsNoStall(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newAilingCluster(t)
		c.net.Limit("a", "b", 625_000) // The followers share 10 Mbit/s.
		c.net.Limit("a", "c", 625_000)
		sent := make(chan error, 1)
		go func() { sent <- c.send("a", 6<<20, time.Minute) }()
		for ; len(sent) == 0; time.Sleep(time.Second) {
			c.expect(true, 1, 0)
		}
		if err := <-sent; err != nil {
			t.Error(err)
		}
	})
}

func TestAnIdleClusterNamesALinkThatLosesLargePackets(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newAilingCluster(t, func(name string, cfg *Config) {
			if name == "b" {
				cfg.Network = blackHole{cfg.Network}
			}
		})
		time.Sleep(10 * time.Second)
		c.expect(true, 0, 0, "b cannot connect to c, or its large packets are lost")
		for range 20 { // Each large request blocks b's link to the leader until that is replaced.
			c.keepSending(5000, time.Second)
			if a, b := c.nodes["a"].Ready(), c.nodes["b"].Ready(); a != nil || b == nil {
				t.Fatalf("the readiness of a is %v, and that of b is %v", a, b)
			}
		}
	})
}

func TestTheStatusNamesAnExcessiveRoundTrip(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newAilingCluster(t)
		c.net.Delay("b", "c", 300*time.Millisecond)
		time.Sleep(15 * time.Second)
		c.expect(true, 1, 0)
		c.net.Delay("b", "c", 500*time.Millisecond)
		time.Sleep(5 * time.Second)
		c.expect(true, 0, 0, "between b and c takes 500ms, which is more than the supported 300ms")
	})
}

func TestTheStatusNamesALinkWithTooLittleBandwidth(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newAilingCluster(t)
		c.net.Limit("a", "b", 250_000)
		c.net.Limit("a", "c", 250_000)
		for range 3 {
			if err := c.send("a", 1<<20, time.Minute); err != nil {
				t.Fatal(err)
			}
		}
		c.expect(true, 1, 0, "the link from a to b carries", "less than the supported 10 Mbit/s")
		time.Sleep(35 * time.Second)
		c.expect(true, 1, 0)
	})
}

func TestARestartedFollowerWithASlowDiskBecomesReadyUnderLoad(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newAilingCluster(t)
		c.stop("c")
		c.keepSending(1, time.Second)
		restarted := c.start("c")
		c.disks["c"].delay.Store(int64(time.Second))
		for begun := time.Now(); restarted.Ready() != nil; time.Sleep(200 * time.Millisecond) {
			if err := c.send("a", 1, time.Second); err != nil || time.Since(begun) > 15*time.Second {
				t.Fatalf("send: %v; readiness: %v", err, restarted.Ready())
			}
		}
	})
}

// In a new cluster, a follower may become ready while its last report from the leader still predates the first entry.
func TestAFollowerOfANewClusterStaysReadyUnderLoad(t *testing.T) {
	for delay := 10 * time.Millisecond; delay < time.Second/2; delay *= 2 {
		runVirtual(t, "an fsync takes "+delay.String(), func(t *testing.T) {
			disk := new(ailingDisk)
			c := &ailingCluster{testCluster: newCluster(t, 3, func(name string, cfg *Config) {
				if name == "c" {
					cfg.tuning.WrapLog = disk.wrap
				}
			})}
			follower := c.nodes["c"]
			await.Until(t, "the follower is ready", func() bool { return follower.Ready() == nil })
			disk.delay.Store(int64(delay))
			makeQueue(t, c.nodes["a"], "q")
			for begun := time.Now(); time.Since(begun) < 2*time.Second; time.Sleep(7 * time.Millisecond) {
				if err := errors.Join(c.send("a", 1, time.Second), follower.Ready()); err != nil {
					t.Fatalf("after %v: %v", time.Since(begun), err)
				}
			}
		})
	}
}

// After a restart of all nodes, the leader's first report predates the replay of its log.
func TestAFollowerThatMissedEntriesIsNotReadyAfterAllNodesRestart(t *testing.T) {
	for delay := 5 * time.Millisecond; delay < 50*time.Millisecond; delay *= 2 {
		runVirtual(t, "an fsync takes "+delay.String(), func(t *testing.T) {
			c := newAilingCluster(t)
			c.stop("c")
			for range 500 {
				if err := c.send("a", 1, time.Second); err != nil {
					t.Fatal(err)
				}
			}
			missed := c.nodes["a"].replica.AppliedIndex()
			c.stopAll()
			c.startAll()
			c.disks["c"].delay.Store(int64(delay))
			c.elect()
			follower := c.nodes["c"]
			await.Until(t, "the follower is ready", func() bool { return follower.Ready() == nil })
			if applied := follower.replica.AppliedIndex(); applied < missed {
				t.Fatalf("the follower is ready at entry %d of %d", applied, missed)
			}
		})
	}
}
