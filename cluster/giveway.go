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

// This file decides when a leader transfers leadership unasked. DESIGN.md lists the rules.

// trouble is a reason for a leader to give way.
type trouble struct {
	cause    string
	better   mesh.Eligibility // accepts the voters that would not have this trouble
	transfer func(to member.ID) error
}

// troubles returns this leader's troubles, the worst first.
func (n *Node) troubles(own health.Report) (found []trouble) {
	handOver := func(to member.ID) error { return n.leader.HandOver(context.Background(), mesh.OneOf(to)) }
	if own.Stuck() {
		// A handover would wait in vain for the successor to get the whole log.
		found = append(found, trouble{"its writes are stalled", mesh.OneOf(n.voters().Unstuck()...), n.transport.RequestElection})
	}
	if n.raft.Serving() && n.disk.Full() {
		found = append(found, trouble{"its disk is full", mesh.HasDiskSpace, handOver})
	}
	if n.raft.Serving() && n.repair.Status().MissingBytes > 0 {
		found = append(found, trouble{"it lacks payloads", mesh.UpToDate, handOver})
	}
	if hasRightClock, wrong := n.clock.Wrong(); wrong {
		found = append(found, trouble{"its clock is wrong", hasRightClock, handOver})
	}
	if t := n.leastWriteTime(own); !t.Harmless() {
		found = append(found, trouble{t.String(), mesh.OneOf(n.voters().Faster(t)...), handOver})
	}
	return found
}

func (n *Node) voters() health.Voters { return n.votersOf(n.ownView().Members) }

// giveWay transfers leadership whenever this leader has a trouble that another voter would not have.
func (n *Node) giveWay(stop <-chan struct{}) {
	lifecycle.Every(n.cfg.tuning.pingInterval, stop, func() {
		backoff, term := n.backoff.Load(), n.raft.Term()
		// A leader with a full disk already refuses commands in favor of its successor, so waiting would spare none.
		mayTry := backoff.Allows(time.Now(), term) || n.disk.Full()
		if !n.raft.IsLeader() || !mayTry {
			return
		}
		own := n.healthReport()
		if own.Stuck() {
			// Heartbeats on old connections can keep a leader in office that can open no new ones.
			for _, id := range own.Unreached {
				n.transport.Disconnect(id)
			}
		}
		for _, t := range n.troubles(own) {
			if to := n.leader.Successor(t.better); to != "" && n.raft.IsLeader() {
				n.log.Warn("this leader gives way, because another voter can do better", "cause", t.cause, "to", to, "warnings", n.ownView().Warnings)
				if err := t.transfer(to); err != nil {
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
