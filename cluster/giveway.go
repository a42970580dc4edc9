package cluster

import (
	"context"
	"slices"
	"time"

	"github.com/spoolraft/spoolraft/cluster/internal/health"
	"github.com/spoolraft/spoolraft/cluster/internal/lifecycle"
	"github.com/spoolraft/spoolraft/cluster/internal/mesh"
	"github.com/spoolraft/spoolraft/cluster/member"
)

// This file decides when a leader leaves office unasked. DESIGN.md lists the rules.

func (n *Node) sitsOut() bool { return n.voters().SitsOut(n.self) }

// watchUse makes this leader resign if no quorum can use it, and the other voters may do without it.
func (n *Node) watchUse(stop <-chan struct{}) {
	var lasted time.Duration // It adds up steps instead of reading a clock, so that a pause of the process does not count.
	var attempts health.Backoff
	step := n.cfg.tuning.pingInterval
	lifecycle.Every(step, stop, func() {
		term := n.raft.Term()
		if !n.raft.IsLeader() {
			lasted = 0
			n.unusable.Store(false)
			return
		}
		voters := n.voters()
		inTheWay := voters.InTheWay(n.self)
		if inTheWay {
			lasted += step
		} else {
			lasted = 0
			n.dropUnreached()
		}
		n.unusable.Store(lasted > step || voters.LosesSends()) // For one step, a report may be outdated.
		now := time.Now()
		if lasted <= n.healthReport().ResignAfter() || !attempts.Allows(now, term) || n.transport.HasResigned(term) {
			return
		}
		attempts = attempts.After(now, term+1) // If this node leads the next term too, the attempt has failed.
		n.backoff.Store(new(n.backoff.Load().After(now, term)))
		n.transport.Resign(term)
		n.log.Warn("this leader gives way, because another voter can do better", "cause", "no quorum can use it", "warnings", n.ownView().Warnings)
	})
}

// dropUnreached closes a stalled leader's connections to the voters that it cannot dial. Heartbeats on those would
// keep it in office, although such a voter might lead with its vote.
func (n *Node) dropUnreached() {
	if own := n.healthReport(); own.Stalled >= health.ReportDelay {
		for _, id := range own.Unreached {
			if !slices.Contains(own.Lossy, id) { // That link may only be busy with a slow snapshot.
				n.transport.Disconnect(id)
			}
		}
	}
}

// trouble is a reason for a working leader to hand over to a better one.
type trouble struct {
	cause  string
	better mesh.Eligibility // accepts the voters that would not have this trouble
}

// troubles returns this leader's troubles, the worst first.
func (n *Node) troubles() (found []trouble) {
	if n.raft.Serving() && n.disk.Full() {
		found = append(found, trouble{"its disk is full", mesh.HasDiskSpace})
	}
	if n.raft.Serving() && n.repair.Status().MissingBytes > 0 {
		found = append(found, trouble{"it lacks payloads", n.repair.Supplies})
	}
	if hasRightClock, wrong := n.clock.Wrong(); wrong {
		found = append(found, trouble{"its clock is wrong", hasRightClock})
	}
	if t := n.leastWriteTime(n.healthReport()); !t.Harmless() {
		found = append(found, trouble{t.String(), mesh.OneOf(n.voters().Faster(t)...)})
	}
	return found
}

// giveWay transfers leadership whenever this leader has a trouble that another voter would not have.
func (n *Node) giveWay(stop <-chan struct{}) {
	lifecycle.Every(n.cfg.tuning.pingInterval, stop, func() {
		backoff, term := n.backoff.Load(), n.raft.Term()
		// A leader with a full disk already refuses commands in favor of its successor, so waiting would spare none.
		mayTry := backoff.Allows(time.Now(), term) || n.disk.Full()
		if !n.raft.IsLeader() || !mayTry {
			return
		}
		for _, t := range n.troubles() {
			wouldStay := func(id member.ID, v mesh.View) bool { return t.better(id, v) && !n.voters().InTheWay(id) }
			if to := n.leader.Successor(wouldStay); to != "" && n.raft.IsLeader() {
				n.log.Warn("this leader gives way, because another voter can do better", "cause", t.cause, "to", to, "warnings", n.ownView().Warnings)
				if err := n.leader.HandOver(context.Background(), mesh.OneOf(to)); err != nil {
					n.log.Warn("cannot transfer leadership", "error", err)
				}
				n.backoff.Store(new(backoff.After(time.Now(), term)))
				return
			}
		}
	})
}

// outranked reports whether another follower is fitter to lead, and should therefore stand for election first.
func (n *Node) outranked() bool {
	// This leaves out the state machine's part of the status, whose lock could hold up a failover.
	own := mesh.Status{Full: n.disk.Full(), PayloadStatus: n.repair.Status(), Health: n.healthReport()}
	return slices.ContainsFunc(n.raft.PeerVoters(), func(id member.ID) bool {
		other := n.statusOf(id)
		return id != n.raft.RemoteLeader() && other.Fitter(&own)
	})
}
