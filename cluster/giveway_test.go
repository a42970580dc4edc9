package cluster

import (
	"context"
	"fmt"
	"net"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/test/support/await"
)

// blackHole is a network whose outgoing connections deliver nothing from their first large write on, as with
// a wrong MTU.
type blackHole struct{ Network }

func (b blackHole) Dial(ctx context.Context, address string) (net.Conn, error) {
	conn, err := b.Network.Dial(ctx, address)
	if err != nil {
		return nil, err
	}
	return &blackHoleConn{Conn: conn}, nil
}

type blackHoleConn struct {
	net.Conn
	stuck bool
}

func (c *blackHoleConn) Write(b []byte) (int, error) {
	if c.stuck = c.stuck || len(b) > 4000; c.stuck {
		return len(b), nil
	}
	return c.Conn.Write(b)
}

func TestALeaderThatCannotCommitGivesWay(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newAilingCluster(t, func(name string, cfg *Config) {
			if name == "a" {
				cfg.Network = blackHole{cfg.Network}
			}
		})
		c.keepSending(5000, 6*time.Second)
		time.Sleep(time.Second / 2)
		c.expect(false, 0, 0, "the link from a to b", "the link from a to c")
		time.Sleep(3 * time.Second)
		if err := c.send("b", 5000, time.Second); err != nil {
			t.Fatal(err)
		}
		c.expect(true, 0, 1, "a cannot connect to b, or its large packets are lost")
	})
}

func TestALeaderWithASlowDiskGivesWay(t *testing.T) {
	for name, fsync := range map[string]time.Duration{"slow": 200 * time.Millisecond, "beyond the limit": 3 * time.Second} {
		runVirtual(t, name, func(t *testing.T) {
			c := newAilingCluster(t)
			c.disks["a"].delay.Store(int64(fsync))
			c.keepSending(1, 14*time.Second)
			if err := c.send("b", 1, 100*time.Millisecond); err != nil {
				t.Fatal(err)
			}
			c.disks["a"].delay.Store(int64(200 * time.Millisecond))
			time.Sleep(15 * time.Second)
			c.expect(true, 1, 1, "the disk of a takes 200ms")
		})
	}
}

func TestLeadershipDoesNotCircleIfSlownessFollowsIt(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newAilingCluster(t)
		for range 50 {
			slow := c.disks[name(c.leader())]
			slow.delay.Store(int64(200 * time.Millisecond))
			time.Sleep(time.Second)
			slow.delay.Store(0)
		}
		c.expect(true, 1, 2, "takes 200ms")
	})
}

func TestALeaderWhoseDiskIsSlowInBurstsGivesWay(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newAilingCluster(t)
		for _, fsync := range []time.Duration{time.Second, 0, time.Second, 0, 0} {
			c.disks["a"].delay.Store(int64(fsync))
			c.keepSending(1, 6*time.Second)
		}
		c.expect(true, 1, 1)
	})
}

func TestOnlyADistantLeaderOfNearbyFollowersGivesWay(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newAilingCluster(t)
		for _, oneWay := range []time.Duration{100, 250} { // A sudden change would end the lease.
			c.delayLinks(oneWay * time.Millisecond)
			time.Sleep(15 * time.Second)
		}
		c.expect(true, 0, 0, "between a and b", "between b and c")
		c.net.Delay("b", "c", 0)
		c.net.Delay("c", "b", 0)
		time.Sleep(15 * time.Second)
		c.expect(true, 0, 1, "between a and b")
	})
}

func TestEachLeaderInTurnGivesWayBeyondTheLimit(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newAilingCluster(t)
		for range 3 {
			slow := c.disks[name(c.leader())]
			slow.delay.Store(int64(2 * time.Second))
			time.Sleep(15 * time.Second)
			slow.delay.Store(0)
		}
		time.Sleep(10 * time.Second)
		c.expect(true, 1, 3)
	})
}

func TestAnIdleLeaderThatLosesLargePacketsResigns(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newAilingCluster(t)
		c.net.LoseLarge("b", "a")
		c.net.LoseLarge("c", "a")
		time.Sleep(20 * time.Second)
		c.expect(true, 0, 1, "b cannot connect to a, or its large packets are lost")
		if a, b := c.nodes["a"].Ready(), c.nodes["b"].Ready(); a == nil || b != nil {
			t.Errorf("the readiness of a is %v, and that of b is %v", a, b)
		}
	})
}

func TestNoNodeIsReadyIfNoLeaderCouldStoreALargeSend(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newAilingCluster(t)
		c.stop("c")
		c.net.LoseLarge("a", "b")
		time.Sleep(time.Minute)
		c.expect(false, 0, 0, "a cannot connect to b, or its large packets are lost")
		if a, b := c.nodes["a"].Ready(), c.nodes["b"].Ready(); a != errUnusable || b != errNotReached {
			t.Errorf("the readiness of a is %v, and that of b is %v", a, b)
		}
	})
}

func TestLeadershipDoesNotCircleIfAllLinksAreTooSlow(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newAilingCluster(t)
		for _, from := range c.names {
			for _, to := range c.otherNames(from) {
				c.net.Limit(from, to, 70_000)
			}
		}
		defer c.net.Heal()
		for attempts := 1; ; attempts++ {
			leader := c.leader()
			term := leader.raft.Term()
			if c.send(name(leader), 2<<20, time.Minute) == nil {
				return
			}
			if attempts > len(c.names) {
				t.Fatalf("the send has failed %d times", attempts)
			}
			// A leader that resigns fails its commands a moment before it stops leading. Each attempt must go to a new one.
			await.Until(t, "a new leader", func() bool { return c.leader().raft.Term() > term })
		}
	})
}

// Certificates that expire have this effect, and so does a firewall that lets established connections continue.
// The followers may notice it long after the leader, and seem able to do without it until then.
func TestTheLeaderStaysWhileItsOldConnectionsServe(t *testing.T) {
	for _, seconds := range []time.Duration{0, 4, 8, 10, 12, 40} {
		t.Run(fmt.Sprintf("the followers' link fails %d seconds later", seconds), func(t *testing.T) {
			virtual(t, func(t *testing.T) {
				c := newAilingCluster(t)
				defer c.net.Heal()
				c.refuseNew("a", "b")
				c.refuseNew("a", "c")
				time.Sleep(seconds * time.Second)
				c.refuseNew("b", "c")
				time.Sleep(time.Minute)
				err := c.send("b", 2000, time.Second)
				if term := c.nodes["a"].raft.Term(); err != nil || term != c.term {
					t.Errorf("a send gives %v, and the term went from %d to %d", err, c.term, term)
				}
			})
		})
	}
}

// Each node notices such a loss at its own next trial, so the followers seem able to do without the leader for up to five seconds.
func TestTheLeaderStaysIfAllLinksLoseLargePackets(t *testing.T) {
	for offset := range 5 {
		t.Run(fmt.Sprint("after ", offset, " seconds"), func(t *testing.T) {
			virtual(t, func(t *testing.T) {
				c := newAilingCluster(t)
				lose := func(a, b string) {
					c.net.LoseLarge(a, b)
					c.net.LoseLarge(b, a)
				}
				defer c.net.Heal()
				time.Sleep(time.Duration(offset) * time.Second)
				lose("a", "b")
				lose("a", "c")
				time.Sleep(time.Second)
				lose("b", "c")
				time.Sleep(time.Minute)
				err := c.send("b", 1, time.Second)
				if term := c.nodes["a"].raft.Term(); err != nil || term != c.term {
					t.Errorf("a small send gives %v, and the term went from %d to %d", err, c.term, term)
				}
			})
		})
	}
}

func TestALeaderResignsWhenItsFollowersLoseTheirOldConnections(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newAilingCluster(t)
		defer c.net.Heal()
		c.refuseNew("a", "b")
		c.refuseNew("a", "c")
		time.Sleep(20 * time.Second)
		c.expect(true, 0, 0, "a cannot connect to b")
		c.expectReady(nil) // All three serve, and the broken node must not be the only ready one.
		c.net.Refuse("b", "a")
		c.net.Refuse("c", "a")
		time.Sleep(15 * time.Second)
		for _, follower := range []string{"b", "c"} {
			if err := c.send(follower, 2000, time.Second); err != nil {
				t.Errorf("a send through %s: %v", follower, err)
			}
		}
	})
}

func (c *ailingCluster) refuseNew(a, b string) {
	c.net.RefuseNew(a, b)
	c.net.RefuseNew(b, a)
}
