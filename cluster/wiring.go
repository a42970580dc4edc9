package cluster

import (
	"time"

	"github.com/spoolraft/spoolraft/backlog"
	"github.com/spoolraft/spoolraft/cluster/discovery"
	"github.com/spoolraft/spoolraft/cluster/internal/peer"
	"github.com/spoolraft/spoolraft/cluster/member"
	"github.com/spoolraft/spoolraft/cluster/waits"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/history"
)

// wire creates the parts and gives each its dependencies. Nothing runs yet. Parts that depend
// on each other are allocated first and filled in afterwards.
func (n *Node) wire(payloads *backlog.Store) {
	n.mesh, n.checker, n.leader = new(mesh), new(copyChecker), new(leaderRole)
	n.versions, n.membership = new(versionGate), new(membership)
	n.discovery = n.cfg.Discovery
	if n.discovery == nil {
		n.discovery = discovery.NewGossip(n.cfg.Gossip, n.cfg.Advertise, n.cfg.DataDir, n.log)
	}
	n.wirePeers()
	n.wireRequests(payloads)
	n.wireBackground()
}

func (n *Node) wirePeers() {
	t, stop := &n.cfg.tuning, n.life.tasks.stop
	n.dialer = &peer.Dialer{
		Self: n.self, Started: n.store.ID.Started, Network: n.cfg.Network, Credentials: n.cfg.Credentials,
		Cluster: n.identity.clusterID, Version: n.versions.preambleVersion, Advertised: n.peerAddress, Lookup: n.discovery.Address,
	}
	*n.checker = copyChecker{
		copies:   newCopyDetector(n.cfg.DataDir, n.self, n.store.HasState(), t.peerTimeout),
		identity: n.identity, baseIndex: n.store.LastIndexAtOpen(), raft: n.raft, mesh: n.mesh, discovery: n.discovery,
		disconnect: func(id member.ID) { n.transport.Disconnect(id) }, tasks: &n.life.tasks, log: n.log, applied: n.everApplied,
	}
	*n.mesh = mesh{
		raft: n.raft, dialer: n.dialer, discovery: n.discovery, checker: n.checker, tuning: t, wallClock: n.cfg.Clock, stop: stop, log: n.log,
		status: n.peerStatus, onStatus: n.onPeerStatus,
		closeStalled: func(id member.ID, after time.Duration) { n.transport.CloseStalled(id, after) },
		links:        make(map[member.ID]*peer.Link), dialing: make(map[member.ID]bool), contacts: make(map[member.ID]contact),
	}
}

func (n *Node) wireRequests(payloads *backlog.Store) {
	t, steady := &n.cfg.tuning, newSteadyClock(n.cfg.Clock, n.cfg.tuning.clockLimit)
	n.snapshots = &snapshotter{compactor: backlog.NewCompactor(payloads)}
	n.capacity = &capacity{
		disk:   &diskGuard{dir: n.cfg.DataDir, logPath: n.store.Log.Path, min: t.minFreeBytes, space: t.diskSpace, borrowed: n.snapshots.compactor.Borrowed, log: n.log},
		memory: n.cfg.Memory, memoryLimit: n.checker.copies.memoryLimit, raft: n.raft, mesh: n.mesh, interval: t.pingInterval, log: n.log,
	}
	n.capacity.disk.check()
	n.headroom = &headroom{disk: n.capacity.disk, raft: n.raft, mesh: n.mesh}
	n.replica = &replica{
		m: fsm.New(), backlog: payloads, toDisk: make(chan struct{}, 1),
		clusterID: n.identity.clusterID, clock: steady.now, log: n.log, fatal: n.life.fail,
		awaitFsync: n.store.Log.Late.Await, holds: n.versions.onEntry, applied: n.applied, answered: n.answer,
		pace: pace{dataDir: n.cfg.DataDir, stop: n.life.tasks.stop}, persisted: n.metrics.snapshotted, crowded: n.crowded,
		elected: func(term uint64) bool { return n.raft.isLeader() && term < n.raft.term() },
	}
	n.replica.entries.limit = n.cfg.Memory.Share(sharedPart, maxSharedBytes)
	n.capacity.replica = n.replica
	n.clock = &clockMonitor{
		steady: steady, raft: n.raft, mesh: n.mesh, logTime: n.replica.logTimeMs, handOver: n.leader.handOver,
		offset: n.metrics.clockOffset, tuning: t, log: n.log,
	}
	n.batcher.raft, n.batcher.nowMs, n.batcher.observe = n.raft.Load, n.replica.nowMs, n.metrics.committed
	n.batcher.checkDisk, n.batcher.checkVersion, n.batcher.checkClock = n.leader.checkDiskSpace, n.versions.check, n.clock.check
	n.batcher.roundTrip = func() time.Duration { return n.transport.RoundTrip() }
	n.batcher.mayOverlap = func() bool { return n.Rules() >= fsm.OverlappingEntries }
	n.noticed = &noticedEntries{last: n.lastNoticed, timeout: t.confirmTimeout}
	n.batcher.noticed = n.noticed
	n.forwarder = newForwarder(n.mesh.leaderLink, func(k int) { n.metrics.forwardedOut.Add(float64(k)) })
	n.waits = waits.New(n.replica.receivable, t.turnTimeout)
	n.confirmer = &confirmer{leadership: n.raft.currentLeadership, voters: n.raft.peerVoters, link: n.mesh.link, noticed: n.noticed, timeout: t.confirmTimeout}
	n.admission = &admission{versions: n.versions, capacity: n.capacity, replica: n.replica, batcher: n.batcher, confirmer: n.confirmer}
}

func (n *Node) wireBackground() {
	t, tasks := &n.cfg.tuning, &n.life.tasks
	*n.versions = versionGate{
		supported: t.version, applied: n.Rules, propose: n.batcher.apply,
		raft: n.raft, mesh: n.mesh, identity: n.identity, tasks: tasks, interval: t.pingInterval, log: n.log,
	}
	*n.leader = leaderRole{
		raft: n.raft, mesh: n.mesh, batcher: n.batcher, replica: n.replica, waits: n.waits, clock: n.clock, versions: n.versions,
		identity: n.identity, disk: n.capacity.disk, tasks: tasks, caps: n.cfg.Caps, tuning: t, log: n.log, stallChanged: make(chan bool, 1),
	}
	*n.membership = membership{
		raft: n.raft, mesh: n.mesh, leader: n.leader, confirmer: n.confirmer, copies: n.checker.copies, versions: n.versions, payloads: n.payloadsOf,
		discovery: n.discovery, tuning: t, stop: tasks.stop, log: n.log, applicants: newApplicants(), changing: make(chan struct{}, 1),
	}
	n.joiner = &joiner{
		identity: n.identity, raft: n.raft, discovery: n.discovery, dialer: n.dialer, life: n.life,
		announcement: n.announcement, startRaft: n.run, log: n.log,
	}
	*n.snapshots = snapshotter{
		minBytes: t.snapshotBytes, store: n.store, replica: n.replica, compactor: n.snapshots.compactor, disk: n.capacity.disk,
		raft: n.raft, mesh: n.mesh, propose: n.Do, failures: n.metrics.snapshotFailures, log: n.log,
	}
	n.repair = &repairer{
		replica: n.replica, store: n.store, raft: n.raft, mesh: n.mesh, disk: n.capacity.disk, tasks: tasks, handOver: n.leader.handOver, propose: n.DoAll, ready: n.Ready,
		fetcher:   &fetcher{raft: n.raft, mesh: n.mesh, dial: n.dialForPayloads, applied: n.replica.index.Load, links: make(map[member.ID]*peer.Link)},
		scrubRate: n.cfg.ScrubRate, interval: t.pingInterval, log: n.log, urgent: make(chan struct{}, maxUrgentFetches),
	}
	n.replica.repair, n.repair.fetcher.spares = n.repair, n.repair.spares
	n.history = &historian{memory: history.New(), replica: n.replica, raft: n.raft, mesh: n.mesh, ready: n.Ready, read: n.readLocal}
}
