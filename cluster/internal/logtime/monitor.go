package logtime

import (
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/hashicorp/raft"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/spoolraft/spoolraft/cluster/internal/mesh"
	"github.com/spoolraft/spoolraft/cluster/internal/propose"
	"github.com/spoolraft/spoolraft/cluster/internal/raftview"
	"github.com/spoolraft/spoolraft/cluster/member"
	"github.com/spoolraft/spoolraft/fsm"
)

// Config holds what a [Monitor] needs from its node.
type Config struct {
	Clock  *Clock
	Raft   *raftview.View
	Mesh   *mesh.Mesh
	Offset prometheus.Gauge // set to the difference between the time that a quorum agrees on and this node's clock
	Log    *slog.Logger

	PingInterval time.Duration
	PeerTimeout  time.Duration // the age beyond which a peer's clock reading is ignored

	AppliedMs func() int64 // returns the time of the last applied entry
}

// Monitor compares the voters' clocks, and decides whether log time can be trusted. Log time is the time
// that stamps log entries; see [Clock].
type Monitor struct{ cfg Config }

// NewMonitor returns a monitor.
func NewMonitor(cfg Config) *Monitor { return &Monitor{cfg: cfg} }

// Compare reads the clocks of the reachable voters and updates log time. It returns
// how far the quorum's clocks are from this node's.
func (c *Monitor) Compare() (offset time.Duration, err error) {
	voters, now := 0, c.cfg.Clock.timeOfDay()
	var readings []clockReading
	for _, s := range c.cfg.Raft.Servers() {
		if s.Suffrage != raft.Voter {
			continue
		}
		voters++
		id := member.ID(s.ID)
		if id == c.cfg.Raft.Self() {
			readings = append(readings, clockReading{name: id.Node(), wall: now})
			continue
		}
		v, ok := c.cfg.Mesh.View(id)
		if !ok || v.RTT+time.Since(v.At) >= c.cfg.PeerTimeout {
			continue
		}
		// Skip a reading that was taken before this node's wall clock jumped. The peer's clock may have made the
		// same jump, and the old reading would then wrongly show that the two clocks disagree.
		if step := v.Now().Sub(now) - v.Offset; step.Abs() <= c.cfg.Clock.limit {
			readings = append(readings, clockReading{name: id.Node(), wall: v.Now(), logTime: v.LogTime()})
		}
	}
	if voters == 1 && len(c.cfg.Raft.PeerVoters()) == 0 {
		c.cfg.Clock.last.Store(&comparison{basis: byOwnClock})
		return 0, nil
	}
	return c.cfg.Clock.compare(now, readings, voters/2+1)
}

// Check returns an error if log time may not be used as the timestamp of an entry. While too few voters
// have reported their time, the error is [fsm.ErrNoLeader], so that callers retry as they do during an
// election.
func (c *Monitor) Check() error {
	if c.cfg.Clock.Trusted() {
		return nil
	}
	_, err := c.Compare()
	if dispute, ok := errors.AsType[*Dispute](err); ok && dispute.blocking {
		return fmt.Errorf("%w: %w", propose.ErrClocks, dispute)
	}
	if !c.cfg.Clock.Trusted() {
		return fsm.ErrNoLeader
	}
	return nil
}

// Wrong reports whether this node's clock is far from the quorum's clocks, and which voters agree with those.
// Log time follows the leader's clock, so one of them should lead.
func (c *Monitor) Wrong() (hasRightClock mesh.Eligibility, wrong bool) {
	offset := c.cfg.Clock.last.Load().offset
	return func(_ member.ID, v mesh.View) bool { return (v.Offset - offset).Abs() <= c.cfg.Clock.limit }, offset != 0
}

// FarOff returns how far a member's clock is ahead of the cluster's time, or 0 if it is within the limit or unknown.
// The member may be this node. The result means nothing while [Monitor.Check] fails.
func (c *Monitor) FarOff(id member.ID) time.Duration {
	wall := c.cfg.Clock.timeOfDay()
	if id != c.cfg.Raft.Self() {
		v, known := c.cfg.Mesh.View(id)
		if !known {
			return 0
		}
		wall = v.Now()
	}
	if ahead := wall.Sub(c.cfg.Clock.Now()); ahead.Abs() > c.cfg.Clock.limit {
		return ahead
	}
	return 0
}

// Run compares the clocks periodically.
func (c *Monitor) Run(stop <-chan struct{}) {
	disputed := false
	for {
		select {
		case <-time.After(4 * c.cfg.PingInterval):
		case <-stop:
			return
		}
		offset, err := c.Compare()
		c.cfg.Offset.Set(offset.Seconds())
		if why := c.cfg.Clock.Dispute(); (why != nil) != disputed {
			if disputed = why != nil; disputed {
				c.cfg.Log.Error(why.Error())
			} else {
				c.cfg.Log.Info("a majority of the voters agrees on the time again")
			}
		}
		if _, wrong := c.Wrong(); wrong && err == nil && c.cfg.Raft.IsLeader() {
			c.cfg.Log.Error("this leader's clock is far from the other voters' clocks: check time synchronisation", "offset", offset.String())
		}
	}
}

// NowMs returns this node's best estimate of log time. A follower uses the time that the leader last
// reported instead of its own clock, because leases expire by the leader's time.
func (c *Monitor) NowMs() int64 {
	trusted := c.Check() == nil
	now := c.cfg.Clock.Now()
	leader, known := c.cfg.Mesh.View(c.cfg.Raft.LeaderID())
	switch {
	case known && leader.LogTimeMs != 0:
		return leader.LogTime().UnixMilli()
	case known && (!trusted || leader.Now().Sub(now).Abs() <= 2*c.cfg.Clock.limit):
		return leader.Now().UnixMilli() // The leader does not trust its log time yet, and reports only its wall clock.
	case trusted:
		return now.UnixMilli()
	default:
		return max(c.cfg.AppliedMs(), c.cfg.Clock.timeOfDay().UnixMilli())
	}
}
