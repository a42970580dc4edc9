package cluster

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/hashicorp/raft"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/spoolraft/spoolraft/cluster/member"
)

// clockMonitor compares the voters' clocks, and decides whether log time can be trusted.
type clockMonitor struct {
	steady   *steadyClock
	raft     *raftView
	mesh     *mesh
	logTime  func() int64 // returns the time of the last applied entry, in milliseconds
	handOver func(context.Context, eligibility) error
	offset   prometheus.Gauge
	tuning   *tuning
	log      *slog.Logger
}

// compare reads the clocks of the reachable voters and updates log time. It returns
// how far the quorum's clocks are from this node's.
func (c *clockMonitor) compare() (offset time.Duration, err error) {
	voters, now := 0, c.steady.timeOfDay()
	var readings []clockReading
	for _, s := range c.raft.servers() {
		if s.Suffrage != raft.Voter {
			continue
		}
		voters++
		id := member.ID(s.ID)
		if id == c.raft.self {
			readings = append(readings, clockReading{name: id.Node(), wall: now})
			continue
		}
		v, ok := c.mesh.view(id)
		if !ok || v.rtt+time.Since(v.at) >= c.tuning.peerTimeout {
			continue
		}
		// Skip a reading taken before this node's clock stepped, because it does not show
		// whether the peer's clock stepped too.
		if step := v.now().Sub(now) - v.offset; step.Abs() <= c.steady.limit {
			readings = append(readings, clockReading{name: id.Node(), wall: v.now(), logTime: v.logTime()})
		}
	}
	if voters == 1 && len(c.raft.peerVoters()) == 0 {
		c.steady.last.Store(&comparison{basis: byOwnClock})
		return 0, nil
	}
	return c.steady.compare(now, readings, voters/2+1)
}

// check returns why log time may not stamp an entry, or nil if it may. While readings
// are missing, it returns errNotLeader, so that callers retry as they do during an election.
func (c *clockMonitor) check() error {
	if c.steady.trusted() {
		return nil
	}
	_, err := c.compare()
	if dispute, ok := errors.AsType[*clockDispute](err); ok && dispute.blocking {
		return fmt.Errorf("%w: %w", errClocks, dispute)
	}
	if !c.steady.trusted() {
		return errNotLeader
	}
	return nil
}

const clockCheckInterval = 2 * time.Second

// run compares the clocks periodically. A leader whose clock is far from the quorum's transfers
// leadership, because log time follows the leader.
func (c *clockMonitor) run(stop <-chan struct{}) {
	disputed := false
	for off := 0; ; {
		select {
		case <-time.After(min(clockCheckInterval, 4*c.tuning.pingInterval)):
		case <-stop:
			return
		}
		offset, err := c.compare()
		c.offset.Set(offset.Seconds())
		if why := c.steady.last.Load().dispute; (why != nil) != disputed {
			if disputed = why != nil; disputed {
				c.log.Error(why.Error())
			} else {
				c.log.Info("a majority of the voters agrees on the time again")
			}
		}
		if err != nil || offset.Abs() <= c.tuning.clockLimit || !c.raft.isLeader() {
			off = 0
			continue
		}
		if off++; off < 2 {
			continue
		}
		off = 0
		c.log.Error("this leader's clock is far from the other voters' clocks: check time synchronisation", "offset", offset.String())
		err = c.handOver(context.Background(), func(_ member.ID, v peerView) bool { return (v.offset - offset).Abs() <= c.tuning.clockLimit })
		if err != nil {
			c.log.Warn("cannot transfer leadership", "error", err)
		}
	}
}

// nowMs is log time as far as this node knows it. Leases expire by the leader's time, so a
// follower prefers what the leader last reported to its own estimate.
func (c *clockMonitor) nowMs() int64 {
	trusted := c.check() == nil
	now := c.steady.now()
	leader, known := c.mesh.view(c.raft.leaderID())
	switch {
	case known && leader.LogTimeMs != 0:
		return leader.logTime().UnixMilli()
	case known && (!trusted || leader.now().Sub(now).Abs() <= 2*c.steady.limit):
		return leader.now().UnixMilli() // Released versions report only their wall clock.
	case trusted:
		return now.UnixMilli()
	default:
		return max(c.logTime(), c.steady.timeOfDay().UnixMilli())
	}
}

// now estimates the current time on the peer's wall clock.
func (v *peerView) now() time.Time { return time.UnixMilli(v.ClockMs).Add(v.rtt/2 + time.Since(v.at)) }

// logTime estimates the peer's current log time. It returns zero if the peer reported none.
func (v *peerView) logTime() time.Time {
	if v.LogTimeMs == 0 {
		return time.Time{}
	}
	return time.UnixMilli(v.LogTimeMs).Add(v.rtt/2 + time.Since(v.at))
}
