package cluster

import (
	"time"

	"github.com/spoolraft/spoolraft/cluster/backlog"
	"github.com/spoolraft/spoolraft/cluster/discovery"
	"github.com/spoolraft/spoolraft/cluster/internal/admission"
	"github.com/spoolraft/spoolraft/cluster/internal/capacity"
	"github.com/spoolraft/spoolraft/cluster/internal/leadership"
	"github.com/spoolraft/spoolraft/cluster/internal/logtime"
	"github.com/spoolraft/spoolraft/cluster/internal/membership"
	"github.com/spoolraft/spoolraft/cluster/internal/mesh"
	"github.com/spoolraft/spoolraft/cluster/internal/peer"
	"github.com/spoolraft/spoolraft/cluster/internal/propose"
	"github.com/spoolraft/spoolraft/cluster/internal/raftview"
	"github.com/spoolraft/spoolraft/cluster/internal/repair"
	"github.com/spoolraft/spoolraft/cluster/internal/replica"
	"github.com/spoolraft/spoolraft/cluster/internal/snapshotter"
	"github.com/spoolraft/spoolraft/cluster/internal/versions"
	"github.com/spoolraft/spoolraft/cluster/internal/waits"
	"github.com/spoolraft/spoolraft/cluster/member"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/internal/history"
)

// wire builds the node's components, from the lowest layer to the highest. It starts none of them.
//
// A component gets direct references to the components below it. It can reach a higher component, or the
// transport, only through a callback. A callback's target may not exist yet during wire, so no such
// callback may be called until [Node.open] starts the node.
func (n *Node) wire(payloads *backlog.Store) {
	n.wireState(payloads)
	n.wirePeers()
	n.wireLimits()
	n.wireRequests()
	n.wireBackground()
}

func (n *Node) wireState(payloads *backlog.Store) {
	n.raft = raftview.New(n.self, &n.instance)
	n.identity = raftview.NewIdentity(n.store.SaveIdentity, *n.store.ID, n.life, n.log)
	n.logTime = logtime.NewClock(n.cfg.Clock, n.cfg.tuning.clockLimit)
	n.replica = replica.New(replica.Config{
		DataDir: n.cfg.DataDir, Payloads: payloads, Memory: n.cfg.Memory, Log: n.log, Stop: n.life.Tasks().Stopping(),
		ClusterID: n.identity.ClusterID, Clock: n.logTime.Now, AwaitFsync: n.store.Log.Late.Await,
		Fatal: n.life.Fail, OnApplied: n.onApplied, OnResults: n.onResults, OnSnapshot: n.metrics.snapshotted,
		Elected:   func(term uint64) bool { return n.raft.IsLeader() && term < n.raft.Term() },
		Crowded:   func() bool { return n.capacity.Crowded() },
		Proposed:  func(entry []byte) bool { return n.batcher.Proposed(entry) },
		OnVersion: func(v fsm.Version) { n.versions.OnEntry(v) },
	})
}

func (n *Node) wirePeers() {
	t := &n.cfg.tuning
	if n.discovery = n.cfg.Discovery; n.discovery == nil {
		n.discovery = discovery.NewGossip(n.cfg.Gossip, n.cfg.Advertise, n.cfg.DataDir, n.log)
	}
	n.dialer = &peer.Dialer{
		Self: n.self, Started: n.store.ID.Started, Network: n.cfg.Network, Credentials: n.cfg.Credentials,
		Cluster: n.identity.ClusterID, Advertised: n.peerAddress, Lookup: n.discovery.Address,
		Version: func(kind peer.Kind) uint8 { return n.versions.PreambleVersion(kind) },
	}
	n.mesh = mesh.New(mesh.Config{
		Raft: n.raft, Identity: n.identity, Dialer: n.dialer, Discovery: n.discovery, Tasks: n.life.Tasks(), Log: n.log,
		DataDir: n.cfg.DataDir, Restarted: n.store.HasState(), BaseIndex: n.store.LastIndexAtOpen(),
		Floor: t.minVersion, PingInterval: t.pingInterval, PeerTimeout: t.peerTimeout, GoneAfter: t.goneAfter,
		WallClock: n.cfg.Clock, Applied: n.replica.AppliedIndex, Status: n.peerStatus, OnStatus: n.onPeerStatus,
		CloseStalled: func(id member.ID, after time.Duration) { n.transport.CloseStalled(id, after) },
		KeepPools:    func(members []member.ID) { n.transport.KeepPools(members) },
		Disconnect:   func(id member.ID) { n.transport.Disconnect(id) },
	})
	n.checker = n.mesh.Checker()
}

// wireLimits builds the components that monitor the cluster's clocks, versions and capacity, and the
// component that schedules snapshots.
func (n *Node) wireLimits() {
	t, compactor := &n.cfg.tuning, backlog.NewCompactor(n.replica.Payloads())
	n.clock = logtime.NewMonitor(logtime.Config{
		Clock: n.logTime, Raft: n.raft, Mesh: n.mesh, Offset: n.metrics.clockOffset, Log: n.log,
		PingInterval: t.pingInterval, PeerTimeout: t.peerTimeout, AppliedMs: n.replica.LogTimeMs,
	})
	n.versions = versions.New(versions.Config{
		Supported: t.version, Floor: t.minVersion, Manual: n.cfg.ManualUpgrade, Raft: n.raft, Identity: n.identity, Mesh: n.mesh, Tasks: n.life.Tasks(),
		Interval: t.pingInterval, Log: n.log, Applied: n.replica.Rules,
		Propose: func(cmds ...fsm.Command) (*replica.Applied, error) { return n.batcher.Apply(cmds...) },
	})
	n.disk = capacity.NewDisk(capacity.DiskConfig{
		Dir: n.cfg.DataDir, LogPath: n.store.Log.Path, MinFreeBytes: t.minFreeBytes, Log: n.log,
		Space: t.diskSpace, Borrowed: compactor.Borrowed, Written: n.store.Snapshots.UnfinishedBytes, Refuses: n.store.RefusesWrites,
	})
	n.capacity = capacity.NewMonitor(capacity.Config{
		Disk: n.disk, Memory: n.cfg.Memory, Replica: n.replica, Raft: n.raft, Mesh: n.mesh,
		Interval: t.pingInterval, Log: n.log, MemoryLimit: n.checker.MemoryLimit,
	})
	n.headroom = capacity.NewHeadroom(n.disk, n.raft, n.mesh)
	n.snapshots = snapshotter.New(snapshotter.Config{
		MinBytes: t.snapshotBytes, Store: n.store, Replica: n.replica, Compactor: compactor, Disk: n.disk, Raft: n.raft, Mesh: n.mesh,
		Failures: n.metrics.snapshotFailures, Stop: n.life.Tasks().Stopping(), Log: n.log, Propose: n.Do,
	})
}

func (n *Node) wireRequests() {
	t := &n.cfg.tuning
	n.noticed = propose.NewNoticed(n.lastNoticed, t.callTimeout)
	batching := propose.BatcherConfig{
		Memory: n.cfg.Memory, Noticed: n.noticed, Raft: n.raft.Instance, CommitIndex: n.raft.CommitIndex, NowMs: n.replica.NowMs,
		CheckClock: n.clock.Check, CheckVersion: n.versions.Check, Observe: n.metrics.committed,
		CheckDisk: func() error { return n.leader.CheckDiskSpace() },
		RoundTrip: func() time.Duration { return n.transport.RoundTrip() },
	}
	if t.adjustBatcher != nil {
		t.adjustBatcher(&batching)
	}
	n.batcher = propose.NewBatcher(batching)
	n.forwarder = propose.NewForwarder(n.leaderLink, n.metrics.forwarded)
	n.confirmer = propose.NewConfirmer(propose.ConfirmerConfig{
		Leadership: n.raft.CurrentLeadership, Voters: n.raft.PeerVoters, Link: n.mesh.Link, Noticed: n.noticed, Timeout: t.confirmTimeout,
	})
	n.dispatcher = propose.NewDispatcher(propose.DispatcherConfig{
		Raft: n.raft, Requests: n.life.Requests(), LeaderWait: t.leaderWait, Offer: n.offer, Explain: n.explain,
		CopyBytes: func(c *fsm.Command) int { return n.admission.CopyBytes(c) },
	})
	n.waits = waits.New(n.replica.Receivable, t.turnTimeout)
	n.admission = admission.New(admission.Config{
		Versions: n.versions, Capacity: n.capacity, Replica: n.replica, Batcher: n.batcher, Confirmer: n.confirmer, Waits: n.waits,
	})
	n.router = n.newRouter()
}

func (n *Node) wireBackground() {
	t, tasks := &n.cfg.tuning, n.life.Tasks()
	n.repair = repair.New(repair.Config{
		Replica: n.replica, Store: n.store, Raft: n.raft, Mesh: n.mesh, Disk: n.disk, Tasks: tasks,
		ScrubRate: n.cfg.ScrubRate, Interval: t.pingInterval, Log: n.log, Propose: n.DoAll, Ready: n.Ready,
	})
	n.leader = leadership.New(leadership.Config{
		Raft: n.raft, Identity: n.identity, Mesh: n.mesh, Replica: n.replica, Batcher: n.batcher, Waits: n.waits, Clock: n.clock,
		Versions: n.versions, Disk: n.disk, Tasks: tasks, Log: n.log, Quotas: n.cfg.Quotas,
		RequestElection: func(id member.ID) error { return n.transport.RequestElection(id) },
		SuspendRaft:     func(suspended bool) { n.transport.Suspend(suspended) },
	})
	n.failover = leadership.NewFailover(leadership.FailoverConfig{
		Raft: n.raft, Mesh: n.mesh, Log: n.log, MaxSilence: t.maxLeaderSilence(), DiskStalled: n.leader.DiskStalled, Voting: n.store.Stable.Voting,
		Outranked:     n.outranked,
		LastHeartbeat: func() time.Time { return n.transport.LastHeartbeat() },
		IsCalledBy:    func(id member.ID) bool { return n.transport.IsCalledBy(id) },
		StartElection: func() bool { return !n.sitsOut() && n.transport.StartElection() },
	})
	n.membership = membership.NewManager(membership.Config{
		Raft: n.raft, Mesh: n.mesh, Leader: n.leader, Confirmer: n.confirmer, Versions: n.versions, Discovery: n.discovery,
		Stop: tasks.Stopping(), Log: n.log, PingInterval: t.pingInterval, GoneAfter: t.goneAfter, PromoteAfter: t.promoteAfter,
		Payloads: n.payloadsOf, ClockOff: func(id member.ID) bool { return n.clock.FarOff(id) != 0 },
	})
	n.joiner = membership.NewJoiner(membership.JoinerConfig{
		Identity: n.identity, Raft: n.raft, Discovery: n.discovery, Dialer: n.dialer, Life: n.life, Log: n.log, Floor: t.minVersion,
		Announcement: n.announcement, Requested: n.store.BootstrapRequested, StartRaft: n.run,
	})
	n.expiries = newExpiryLog(n.log)
	n.history = &historian{memory: history.New(), replica: n.replica, raft: n.raft, mesh: n.mesh, ready: n.Ready, read: n.readLocal}
}
