package cluster

import (
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/cluster/internal/logtime"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/test/support/await"
)

// One node is down, and the clocks of the other two differ by an hour. Nothing may expire early, deadlines
// must follow the elapsed time, and the operator must get a warning. This holds whichever node leads, even
// if it has just started.
func TestAWrongClockBesideADeadNode(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		patch := fsm.Patch{Set: fsm.FieldDedupWindow | fsm.FieldRetention | fsm.FieldLeaseTimeout,
			To: fsm.Settings{DedupWindowSeconds: 3600, RetentionSeconds: 1800, LeaseTimeoutSeconds: 1}}
		mustDo(t, c.nodes["a"], fsm.Command{Op: fsm.OpCreateQueue, Queue: "q", Patch: patch})
		sent := mustDo(t, c.nodes["a"], keyed("q", "k", ""))
		c.stop("c")
		same := func(when string) {
			t.Helper()
			for _, n := range c.others() {
				if r := mustDo(t, n, keyed("q", "k", "")); r.Code != fsm.CodeDuplicate || r.ID != sent.ID {
					t.Errorf("%s, at %s: the retry: %+v", when, name(n), r)
				}
			}
			if s := stats(t, c.leader(), "q"); s.Total != 1 {
				t.Errorf("%s: %d messages", when, s.Total)
			}
		}

		c.stop("b")
		c.skew["b"].Store(int64(time.Hour))
		c.start("b")
		for _, leader := range []string{"b", "a"} {
			lead(t, c, leader)
			same(leader + " leads")
		}
		lead(t, c, "b")
		c.stop("a")
		c.start("a")
		lead(t, c, "b")
		same("after another start of the right one")

		if r := mustDo(t, c.nodes["b"], fsm.Command{Op: fsm.OpReceive, Queue: "q"}); r.Code != fsm.CodeOK {
			t.Fatalf("receive: %+v", r)
		}
		await.Until(t, "the lease ends", func() bool { return stats(t, c.nodes["b"], "q").Visible == 1 })
		for _, n := range c.others() {
			o := n.Overview(t.Context())
			if len(o.Warnings) != 1 || !strings.Contains(o.Warnings[0], "3600.0 s") {
				t.Errorf("%s warns of %q", name(n), o.Warnings)
			}
		}

		c.skew["b"].Store(0)
		await.Until(t, "the clocks agree again", func() bool { return len(c.nodes["a"].Overview(t.Context()).Warnings) == 0 })
		same("in the end")
	})
}

func TestDeadlinesPassAfterTheClocksAreSetBack(t *testing.T) {
	for _, size := range []int{1, 3} {
		t.Run(fmt.Sprint(size), func(t *testing.T) {
			virtual(t, func(t *testing.T) {
				c := newCluster(t, size, nil)
				setClocks := func(skew time.Duration) {
					for _, n := range c.others() {
						c.skew[name(n)].Store(int64(skew))
					}
					time.Sleep(5 * time.Second)
				}
				setClocks(8 * time.Hour)
				patch := fsm.Patch{Set: fsm.FieldDedupWindow | fsm.FieldLeaseTimeout, To: fsm.Settings{DedupWindowSeconds: 20, LeaseTimeoutSeconds: 2}}
				mustDo(t, c.leader(), fsm.Command{Op: fsm.OpCreateQueue, Queue: "q", Patch: patch})
				setClocks(0)

				visibleAfter := func(wait time.Duration, want uint64) {
					t.Helper()
					time.Sleep(wait)
					if s := stats(t, c.leader(), "q"); s.Visible != want {
						t.Errorf("the queue has %+v, want %d visible", s, want)
					}
				}
				delayed := keyed("q", "k", "")
				delayed.DelaySeconds = 2
				mustDo(t, c.leader(), delayed)
				visibleAfter(2*time.Second, 0)
				visibleAfter(3*time.Second, 1)
				restarted := name(c.leader())
				c.stop(restarted)
				c.start(restarted)
				time.Sleep(5 * time.Second)
				mustDo(t, c.leader(), fsm.Command{Op: fsm.OpReceive, Queue: "q"})
				visibleAfter(2*time.Second, 0)
				visibleAfter(3*time.Second, 1)
				if r := mustDo(t, c.leader(), delayed); r.Code != fsm.CodeDuplicate {
					t.Errorf("a retry gives %+v", r)
				}
				if w := c.leader().Overview(t.Context()).Warnings; len(w) != 1 || !strings.Contains(w[0], "by 7h59m") {
					t.Errorf("the warnings are %q", w)
				}
				setClocks(8 * time.Hour)
				if w := c.leader().Overview(t.Context()).Warnings; len(w) != 0 {
					t.Errorf("once the clocks have caught up, the warnings are %q", w)
				}
			})
		})
	}
}

// A follower whose clock differs from the leader's still reports the leader's time, because leases expire
// by that time.
func TestAFollowerReportsTheLeadersTime(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		leader, other := c.leader(), c.followers()[0]
		c.skew[name(other)].Store(int64(3 * time.Second)) // This is too small to count as a wrong clock.
		await.Until(t, "both know the same time", func() bool {
			apart := time.Duration(other.NowMs()-leader.NowMs()) * time.Millisecond
			return apart.Abs() < time.Second
		})
	})
}

// TestLaggingLogTimeShortensNothing advances the wall clocks by two hours, but not the monotonic clock.
// Log time, the clock by which messages expire, then lags behind until a quorum of the wall clocks agrees.
// The cluster must reject a send while it lags, because the jump forward would expire the message. After
// accepting the send, the cluster must keep the message and its deduplication key for the full hour that
// the queue's settings require.
func TestLaggingLogTimeShortensNothing(t *testing.T) {
	t.Parallel()
	const gap = 2 * time.Hour
	for title, x := range map[string]struct {
		restart bool
		errorB  time.Duration // how far the clock of node "b" is ahead of the correct time after the gap
	}{
		"sleep":                              {},
		"sleep, clocks apart":                {errorB: 10 * time.Second},
		"sleep, one clock far behind":        {errorB: -100 * time.Hour},
		"outage, clocks apart":               {restart: true, errorB: 10 * time.Second},
		"outage, one clock stood still then": {restart: true, errorB: -gap},
	} {
		runVirtual(t, title, func(t *testing.T) {
			c := newCluster(t, 3, nil)
			patch := fsm.Patch{Set: fsm.FieldDedupWindow | fsm.FieldRetention, To: fsm.Settings{DedupWindowSeconds: 3600, RetentionSeconds: 3600}}
			mustDo(t, c.nodes["a"], fsm.Command{Op: fsm.OpCreateQueue, Queue: "q", Patch: patch})
			if x.restart {
				c.stopAll()
			} else {
				c.stop("c")
				c.leader()
			}
			c.skew["a"].Store(int64(gap))
			c.skew["b"].Store(int64(gap + x.errorB))
			c.skew["c"].Store(int64(gap))
			if x.restart {
				c.start("a")
				c.start("b")
			}
			send := keyed("q", "k", "order")
			if x.errorB != 0 {
				for _, n := range c.nodes {
					await.Until(t, name(n)+" says why it is not ready", func() bool { return errors.As(n.Ready(), new(*logtime.Dispute)) })
				}
				if r, err := c.nodes["a"].Do(within(t), &send); !errors.Is(err, fsm.ErrNotApplied) {
					t.Fatalf("a send while the time is unknown: %+v, %v", r, err)
				}
				c.start("c")
				await.Until(t, "the leader knows the time", func() bool { return c.leader().Ready() == nil })
			}
			sent := retryUntilKnown(t, c.nodes["a"], send)
			await.Until(t, "log time follows the clocks", func() bool { return time.Until(c.leader().logTime.Now()) > time.Hour })
			if again := retryUntilKnown(t, c.nodes["a"], send); again.Code != fsm.CodeDuplicate || again.ID != sent.ID {
				t.Errorf("the retry of %v: %+v", sent.ID, again)
			}
			if s := stats(t, c.leader(), "q"); s.Total != 1 || s.Totals.Expired != 0 {
				t.Errorf("the queue has %+v", s)
			}
		})
	}
}

// A restarted follower reports the cluster's log time as soon as it is ready, even if its own clock is
// wrong.
func TestARestartedFollowerKnowsTheTime(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		for _, skew := range []time.Duration{0, time.Hour, -time.Hour} {
			follower := name(c.others(name(c.leader()))[0])
			c.stop(follower)
			c.skew[follower].Store(int64(skew))
			c.start(follower)
			await.Until(t, "the follower is ready", func() bool { return c.nodes[follower].Ready() == nil })
			if apart := time.Since(time.UnixMilli(c.nodes[follower].NowMs())); apart.Abs() > time.Minute {
				t.Errorf("with a clock that is off by %v, its time is off by %v", skew, apart)
			}
			c.skew[follower].Store(0)
		}
	})
}

func TestGrowingKeepsTheWindowsAlthoughTheNewClocksAreWrong(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 1, nil)
		a := c.nodes["a"]
		mustDo(t, a, fsm.Command{Op: fsm.OpCreateQueue, Queue: "q", Patch: fsm.Patch{Set: fsm.FieldDedupWindow, To: fsm.Settings{DedupWindowSeconds: 3600}}})
		mustDo(t, a, keyed("q", "k", ""))
		c.names = append(c.names, "b", "c")
		for _, name := range c.names[1:] {
			c.skew[name] = new(atomic.Int64)
			c.skew[name].Store(int64(8 * time.Hour))
			c.start(name)
		}
		time.Sleep(20 * time.Second)
		const warning = "the clock of b is 8h0m0s ahead of the cluster's time, so it does not become a voter"
		if o := a.Overview(t.Context()); o.Voters != 1 || len(o.Warnings) != 2 || !strings.Contains(strings.Join(o.Warnings, "\n"), warning) {
			t.Fatalf("the status is %+v", o)
		}
		if err := c.nodes["b"].Ready(); err == nil || !strings.HasPrefix(err.Error(), warning) {
			t.Errorf("the readiness of b is %v", err)
		}
		c.skew["b"].Store(0)
		c.skew["c"].Store(0)
		c.votersAre(c.ids()...)
		if r := mustDo(t, a, keyed("q", "k", "")); r.Code != fsm.CodeDuplicate {
			t.Errorf("the retry: %+v", r)
		}
	})
}

func TestAMemberCanBeReplacedWhileTheOldClocksAreWrong(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newUnstartedCluster(t, 3, nil)
		for _, skew := range c.skew {
			skew.Store(int64(-8 * time.Hour))
		}
		c.startAll()
		lead(t, c, "a")
		c.votersAre(c.ids()...)
		c.wipe("c")
		c.skew["c"].Store(0)
		ready(t, c.start("c"))
		c.votersAre(c.ids()...)
		if o := c.nodes["a"].Overview(t.Context()); len(o.Warnings) != 1 || !strings.HasPrefix(o.Warnings[0], "the clock of c is 8h0m0s ahead of the cluster's time: ") {
			t.Errorf("the warnings are %q", o.Warnings)
		}
	})
}
