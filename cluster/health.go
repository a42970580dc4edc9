package cluster

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/spoolraft/spoolraft/cluster/discovery"
	"github.com/spoolraft/spoolraft/cluster/internal/health"
	"github.com/spoolraft/spoolraft/cluster/internal/lifecycle"
	"github.com/spoolraft/spoolraft/cluster/internal/mesh"
	"github.com/spoolraft/spoolraft/cluster/internal/peer"
	"github.com/spoolraft/spoolraft/cluster/member"
	"github.com/spoolraft/spoolraft/fsm"
)

// This file takes the measurements that package health judges, and applies its verdict.

func (n *Node) healthReport() health.Report {
	now := time.Now()
	r := health.Report{Stalled: time.Duration(n.stalled.Load()), Resting: n.backoff.Load().Resting(now)}
	r.Work = n.meter.Recent(now)
	r.RoundTrip = n.quorumRoundTrip(func(l *peer.Link) time.Duration { return n.mesh.RoundTrip(l.Peer) })
	r.FsyncLow, r.FsyncHigh, _ = n.store.Watch.FsyncTimes()
	r.Preparing = (n.raft.IsLeader() || n.store.Log.WriteFailure() != nil) && !n.raft.Serving()
	r.Damaged = n.store.Damaged()
	peers := len(n.raft.Peers())
	for _, id := range n.raft.PeerVoters() {
		if n.mesh.Unreached(id) {
			r.Unreached = append(r.Unreached, id)
			if n.mesh.Lossy(id) {
				r.Lossy = append(r.Lossy, id)
			} else if n.mesh.StillLinked(id) {
				r.StillLinked = append(r.StillLinked, id)
			}
			if text := peer.CertificateProblem(n.self.Node(), id.Node(), n.mesh.WhyUnreached(id)); text != "" {
				r.Rejections = append(r.Rejections, health.Rejection{Peer: id, Text: text})
			}
		}
		if n.mesh.Link(id) != nil {
			r.AddLink(health.Link{Peer: id, RoundTrip: n.mesh.RoundTrip(id), BytesPerSecond: n.transport.Bandwidth(id)}, peers)
		}
	}
	return r
}

// pingsPerFileCheck is the time between two calls of [storage.Directory.CheckFiles], in ping intervals.
const pingsPerFileCheck = 10

// watchDirectory keeps the data directory fit for a restart, and stops the node if the directory is no longer its own.
func (n *Node) watchDirectory() {
	pings := 0
	lifecycle.Every(n.cfg.tuning.pingInterval, n.life.Tasks().Stopping(), func() {
		if n.life.HasFailed() {
			return
		}
		err := n.store.CheckPlace()
		if pings++; err == nil && pings%pingsPerFileCheck == 0 {
			err = n.store.CheckFiles(n.replica.AppliedIndex())
		}
		if err != nil {
			n.life.Fail(err)
		}
	})
}

// A node stops once so many checks in a row have found that its machine has moved to another address.
const (
	addressCheckInterval = 2 * time.Second
	checksForAMove       = 5
)

// watchAddress stops this node if the address that it chose to announce has been replaced. The supervisor's
// restart then announces the new one. A node that is alone keeps serving, because nobody needs its address.
func (n *Node) watchAddress(gossip *discovery.Gossip) {
	checks := 0
	lifecycle.Every(addressCheckInterval, n.life.Tasks().Stopping(), func() {
		from, to, moved := gossip.Moved()
		if !moved {
			checks = 0
			return
		}
		checks++
		alone := len(n.raft.Members()) == 1 && len(gossip.Peers()) == 0
		if checks >= checksForAMove && !alone {
			n.life.Fail(fmt.Errorf("this node announces the address %s, but its machine now has %s instead. "+
				"No data is lost: start the node again, and it announces the new address", from, to))
		}
	})
}

// watchWrites measures whether this node, as the leader, completes its writes.
func (n *Node) watchWrites(stop <-chan struct{}) {
	var standstill health.Standstill
	r, step := n.raft.Instance(), n.cfg.tuning.pingInterval
	patience := max(health.Patience, 4*n.cfg.tuning.heartbeat) // Raft gets the first chance to replace a leader.
	lifecycle.Every(step, stop, func() {
		if !n.raft.IsLeader() {
			n.stalled.Store(0)
			return
		}
		n.preparation.Observe(time.Now(), n.raft.Serving())
		stored, fsync := n.quorumStatus()
		p := health.Position{Term: r.CurrentTerm(), Stored: stored, Committed: r.CommitIndex(), Applied: n.replica.AppliedIndex()}
		overdue := standstill.Observe(step, p, p.Committed < r.LastIndex() || !n.batcher.Idle()) - patience
		if overdue > 0 {
			var next raft.Log
			_ = n.store.Cache.GetLog(max(p.Stored, p.Committed)+1, &next) // Without a next entry, there is nothing to send.
			_, _, cpuWait := n.store.Watch.FsyncTimes()
			overdue -= health.Allowance(len(next.Data)*len(n.raft.Peers()), fsync, cpuWait)
		}
		if before := n.stalled.Swap(int64(max(overdue, 0))); before == 0 && overdue > 0 {
			n.log.Error("writes are stalled: run spoolraft cluster status for the cause", "index", p.Applied)
		}
	})
}

// quorumStatus returns the last entry that this leader and enough followers for a quorum have stored, and
// the time in which they complete an fsync.
func (n *Node) quorumStatus() (stored uint64, fsync time.Duration) {
	voters := n.raft.PeerVoters()
	var lasts []uint64
	var fsyncs []time.Duration
	for _, id := range voters {
		if v, ok := n.mesh.View(id); ok {
			lasts, fsyncs = append(lasts, v.Last), append(fsyncs, v.Health.FsyncHigh)
		}
	}
	stored, _ = health.QuorumValue(lasts, len(voters), func(a, b uint64) int { return cmp.Compare(b, a) })
	followersFsync, _ := health.QuorumValue(fsyncs, len(voters), cmp.Compare)
	_, ownFsync, _ := n.store.Watch.FsyncTimes()
	return stored, max(ownFsync, followersFsync)
}

// statusOf returns the status of a member, which may be this node. It is empty if the member is unreachable.
func (n *Node) statusOf(id member.ID) mesh.Status {
	if id == n.self {
		return n.peerStatus()
	}
	if v, _ := n.mesh.View(id); n.mesh.Alive(id) {
		return v.Status
	}
	return mesh.Status{}
}

// voters returns this node's view of the voters. Of its own status, it leaves out the state machine's part, whose
// lock could hold up an election.
func (n *Node) voters() health.Voters {
	r := n.raft.Instance()
	voters := health.Voters{{
		Report: n.healthReport(), ID: n.self, Leads: n.raft.IsLeader(), Reachable: true,
		Last: r.LastIndex(), Committed: r.CommitIndex(), Applied: n.replica.AppliedIndex(),
	}}
	for _, id := range n.raft.PeerVoters() {
		voters = append(voters, n.voterOf(n.member(id)))
	}
	return voters
}

func (n *Node) votersOf(members []Member) (voters health.Voters) {
	for _, m := range members {
		if m.Role == RoleVoter || m.Role == RoleLeader {
			voters = append(voters, n.voterOf(m))
		}
	}
	return voters
}

func (n *Node) voterOf(m Member) health.Voter {
	s := n.statusOf(m.id())
	return health.Voter{
		Report: s.Health, ID: m.id(), Leads: m.Role == RoleLeader, Reachable: m.Reachable, Well: m.well(), Last: s.Last, Obstacle: s.Obstacle.Detail,
		Committed: s.Commit, Applied: s.Applied,
		Unfit: m.Behind == mesh.ReasonApplying || m.DiskFull || m.Outdated || m.Diverged,
	}
}

// judge completes an overview with the cluster's health, and returns the faults that it has added to the
// warnings. The parameter led is true if a leader is serving.
func (n *Node) judge(o *Overview, led bool) []health.Fault {
	voters := n.votersOf(o.Members)
	verdict := voters.Judge(led)
	o.Voters, o.Well, o.Healthy, o.MayFail = len(voters), verdict.Well, verdict.Healthy, verdict.MayFail
	for i := range o.Members {
		if m := &o.Members[i]; m.Behind == "" && slices.Contains(verdict.Lacking, m.id()) {
			why := cmp.Or(n.statusOf(m.id()).Obstacle, mesh.Obstacle{Reason: mesh.ReasonNotReceived, Detail: "it has not received entries that the leader waits for"})
			m.Behind, m.BehindDetail = why.Reason, why.Detail
		}
	}
	for _, f := range verdict.Faults {
		o.Add(f.WarningKind(), f.Text)
	}
	return verdict.Faults
}

// readyWhileStalled is how long the nodes stay ready after the leader has reported a stall. A stall affects
// all nodes alike, so a load balancer would otherwise drop them all over a brief one.
const readyWhileStalled = 10 * time.Second

var errStalled = errors.New("writes are stalled at the leader: run spoolraft cluster status for the cause")

// checkStall returns an error if the leader's writes have been stalled for too long for a node to be ready.
func checkStall(stalled time.Duration) error {
	if stalled > readyWhileStalled {
		return errStalled
	}
	return nil
}

// meteredFSM records how long each entry takes to apply.
type meteredFSM struct {
	raft.ConfigurationStore
	meter *health.Meter
}

func (f meteredFSM) Apply(l *raft.Log) any {
	begun := time.Now()
	result := f.ConfigurationStore.Apply(l)
	now := time.Now()
	f.meter.Record(now, now.Sub(begun), len(l.Data))
	return result
}

// complete loads the payloads that an outcome delivers, and counts them as traffic.
func (n *Node) complete(out *fsm.Outcome) {
	n.repair.Complete(out)
	n.noteOldData(&out.Result)
	bytes := len(out.Result.Payload)
	for i := range out.Result.Deliveries {
		bytes += len(out.Result.Deliveries[i].Payload)
	}
	if bytes > 0 {
		n.meter.Record(time.Now(), 0, bytes)
	}
}

// leastWriteTime returns the time that this leader's writes take regardless of the load.
func (n *Node) leastWriteTime(own health.Report) health.WriteTime {
	now := time.Now()
	_, _, cpuWait := n.store.Watch.FsyncTimes()
	roundTrip := n.quorumRoundTrip(func(l *peer.Link) time.Duration {
		return n.meter.Distance(now, n.mesh.LastingRoundTrip(l.Peer), l.RoundTrip())
	})
	return own.LeastWriteTime(n.meter.Lasting(now), roundTrip, cpuWait)
}

// quorumRoundTrip returns the time in which this node reaches enough followers for a quorum, or 0 if it does not.
func (n *Node) quorumRoundTrip(of func(*peer.Link) time.Duration) time.Duration {
	voters, leader := n.raft.PeerVoters(), n.raft.RemoteLeader()
	var times []time.Duration
	for _, id := range voters {
		if l := n.mesh.Link(id); l != nil && id != leader {
			times = append(times, of(l))
		}
	}
	roundTrip, reached := health.QuorumValue(times, len(voters), cmp.Compare)
	if !reached {
		return 0
	}
	return max(roundTrip, 1)
}
