package cluster

import (
	"fmt"
	"net"
	"time"

	"github.com/hashicorp/raft"

	"github.com/spoolraft/spoolraft/cluster/discovery"
	"github.com/spoolraft/spoolraft/cluster/internal/health"
	"github.com/spoolraft/spoolraft/cluster/internal/mesh"
	"github.com/spoolraft/spoolraft/cluster/internal/peer"
	"github.com/spoolraft/spoolraft/cluster/internal/raftview"
	"github.com/spoolraft/spoolraft/cluster/internal/replica"
	"github.com/spoolraft/spoolraft/cluster/internal/snapshotter"
	"github.com/spoolraft/spoolraft/cluster/member"
	"github.com/spoolraft/spoolraft/cluster/storage"
)

// open opens the node's ports. It then starts Raft if the data directory belongs to a cluster. Otherwise
// it starts the joiner, which bootstraps a cluster or joins one. With restored data, the joiner decides when Raft starts.
func (n *Node) open() error {
	ln, err := n.cfg.Network.Listen(n.cfg.PeerListen)
	if err != nil {
		n.discovery = nil // Discovery was not started, so the shutdown must not close it.
		return fmt.Errorf("cannot open the peer port: %w", err)
	}
	n.acceptor = &peer.Acceptor{
		Self: n.self, Credentials: n.cfg.Credentials, Log: n.log, Cluster: n.acceptedCluster,
		AcceptsVersion: n.versions.AcceptsPreamble, OnAdmitted: n.checker.OnCaller, AcceptsRaft: n.checker.AcceptsRaft, ServeLink: n.serveLink,
	}
	n.acceptor.Start(ln)
	if err := n.discovery.Start(n.announcement()); err != nil {
		n.discovery = nil
		return err
	}
	n.transport = peer.NewTransport(peer.TransportConfig{
		Self: raft.ServerAddress(n.self), Dialer: n.dialer, Acceptor: n.acceptor, Timeout: n.cfg.tuning.rpcTimeout, Logger: raftview.Logger(n.log).Named("transport"), Stop: n.life.Tasks().Stopping(),
		Raft: &n.instance, Locate: n.raftAddress, Snapshot: n.appliedSnapshot, NeedsSnapshot: n.needsSnapshot, AcceptsSnapshot: n.checker.AcceptsSnapshot,
		AwaitFsync: n.store.Log.Late.Settled, FsyncedUpTo: n.store.Log.Late.Limit,
		Log: n.store.Cache, AcceptsPipeline: n.acceptsPipeline,
		MemoryLimit: n.checker.MemoryLimit,
		RoundTrip:   n.mesh.RoundTrip, Grace: n.mesh.Grace, Voting: n.store.Stable.Voting, ExtendElections: n.raft.ExtendElections,
		MayVote: func(id member.ID) bool { return n.mesh.MayVote(id, n.healthReport()) },
		Lossy:   n.mesh.Lossy, Installing: func(id member.ID) bool { return n.statusOf(id).Obstacle.Reason == mesh.ReasonInstalling },
		SitsOut: n.sitsOut, SitOutTime: func() time.Duration { return health.SitOutTime(n.mesh.StepTime()) },
	})
	n.life.Tasks().Go(n.transport.Run)
	n.life.Tasks().Go(n.watchRivals)
	n.life.Tasks().Go(n.watchDirectory)
	if gossip, ok := n.discovery.(*discovery.Gossip); ok {
		n.life.Tasks().Go(func() { n.watchAddress(gossip) })
	}
	if n.identity.Current().Unstarted {
		return n.joiner.Look(n.lookTime())
	}
	if exists := n.store.HasState(); exists || n.identity.ClusterID() != "" {
		return n.run(exists)
	}
	n.life.Tasks().Go(n.joiner.Run)
	return nil
}

// announcement is what this node publishes through discovery.
func (n *Node) announcement() discovery.Peer {
	id := n.identity.Current()
	p := discovery.Peer{
		NodeID: id.NodeID, InstanceID: id.InstanceID, ClusterID: id.ClusterID, HasState: id.ClusterID != "",
		Expect: n.cfg.Expect, Address: n.peerAddress(), Started: id.Started, Version: peer.ProtocolVersion,
		Knows: n.cfg.tuning.version, Replaces: id.Replaces, Manual: id.ClusterID == "" && (n.cfg.ManualBootstrap || id.JoinOnly),
		Reset: id.JoinOnly,
	}
	if id.Unstarted {
		p.Phase, p.Replaces = discovery.Waiting, ""
	}
	return p
}

// peerAddress returns the address at which peers dial this node. If the address has no host, gossip
// supplies the host.
func (n *Node) peerAddress() string {
	host, port, err := net.SplitHostPort(n.acceptor.Addr().String())
	if err != nil {
		return n.acceptor.Addr().String()
	}
	if a := n.cfg.Advertise; a != "" {
		if _, _, err := net.SplitHostPort(a); err == nil {
			return a
		}
		return net.JoinHostPort(a, port)
	}
	if ip := net.ParseIP(host); ip != nil && ip.IsUnspecified() {
		if host = ""; n.cfg.Discovery != nil {
			host = "127.0.0.1"
		}
	}
	return net.JoinHostPort(host, port)
}

// run starts Raft and the background loops. exists says whether the data directory has Raft state.
func (n *Node) run(exists bool) error {
	return n.life.UnlessEnded(func() error {
		r, err := n.newRaft(exists)
		if err != nil {
			return err
		}
		n.instance.Store(r)
		if err := n.store.RetireOtherData(); err != nil {
			n.log.Warn("cannot retire an earlier data directory of this node; never start the node on it", "error", err)
		}
		for _, loop := range n.loops() {
			n.life.Tasks().Go(func() { loop(n.life.Tasks().Stopping()) })
		}
		if n.identity.Joining() {
			n.life.Tasks().Go(n.joiner.AwaitMembership)
		}
		n.batcher.Start()
		return nil
	})
}

// loops lists the background work of a running node. Each loop returns when stop is closed.
func (n *Node) loops() []func(stop <-chan struct{}) {
	return []func(<-chan struct{}){
		n.leader.Run,      // starts and stops serving as leadership changes
		n.failover.Run,    // starts an election when a quorum has lost the leader
		n.watchLeader,     // wakes the requests that wait for a leader
		n.mesh.Run,        // dials and pings the peers
		n.membership.Run,  // adds, promotes and replaces members
		n.watchMembers,    // logs members that are unreachable or outdated
		n.releaseOldData,  // lets the operator delete the old data of a reset, once this node has replaced it
		n.trackProgress,   // samples the leader's applied index, to tell which members lag behind
		n.watchWrites,     // detects that the leader completes no writes
		n.watchUse,        // resigns if no quorum can use this leader
		n.giveWay,         // transfers leadership if another voter can do better
		n.checker.Run,     // saves the peers' progress, to detect a peer that restarts on an old copy of its data
		n.clock.Run,       // compares the voters' clocks
		n.versions.Run,    // raises the cluster's log version after the nodes were upgraded
		n.capacity.Run,    // decides whether sends must be rejected
		n.disk.Run,        // measures the free disk space
		n.store.Watch.Run, // detects a stalled disk
		n.snapshots.Run,   // takes snapshots and compacts the log
		n.replica.Run,     // moves payloads from memory to disk
		n.repair.Run,      // checks the payload files, and fetches what is missing or damaged
		n.waits.Run,       // wakes long polls when a message falls due
		n.advanceTime,     // proposes empty entries in an idle cluster, so that the state machine's clock advances
		n.runJobs,         // proposes the next steps of bulk jobs and of moves to dead-letter queues
		n.expiries.run,    // logs the messages that retention deletes
		n.history.run,     // samples the queue statistics
	}
}

// releaseOldData clears [storage.Identity.NeedsOld], which [storage.Prune] waits for, once the node votes and has
// all payloads. A member that is short of disk space cannot get that far while it keeps the old data.
func (n *Node) releaseOldData(stop <-chan struct{}) {
	for n.identity.Current().NeedsOld {
		select {
		case <-time.After(n.cfg.tuning.pingInterval):
		case <-stop:
			return
		}
		if n.Ready() == nil || n.disk.Low() && !n.identity.Joining() {
			_ = n.identity.Update(func(id *storage.Identity) { id.NeedsOld = false }) // The loop repeats a failed update.
		}
	}
}

// watchLeader reacts to each change of leader. It connects to the new leader, and notifies the components
// and requests that wait for a leader.
func (n *Node) watchLeader(stop <-chan struct{}) {
	changes := make(chan raft.Observation, 64)
	observer := raft.NewObserver(changes, false, func(o *raft.Observation) bool {
		_, ok := o.Data.(raft.LeaderObservation)
		return ok
	})
	r := n.raft.Instance()
	r.RegisterObserver(observer)
	defer r.DeregisterObserver(observer)
	for last := n.raft.LeaderID(); ; {
		select {
		case <-changes:
			if id := n.raft.LeaderID(); id != "" {
				n.checker.OnLeaderKnown()
				if id != last {
					// Close the link to the previous leader if it has gone silent, so that the requests waiting on that link
					// can be repeated with the new leader.
					n.mesh.CloseIfSilent(last, n.cfg.tuning.maxLeaderSilence())
				}
				last = id
			}
			if id := n.raft.RemoteLeader(); id != "" {
				n.mesh.Greet(id) // A restarted node is not ready until the leader has reported that it serves.
			}
			n.forwarder.OnLeaderChanged()
			n.raft.NotifyChange()
		case <-stop:
			return
		}
	}
}

// newRaft starts Raft and waits for the result. The start runs in a separate goroutine, because a storage
// call never returns after a disk failure. Such a call blocks until the node stops, and then exits the
// goroutine that made it.
func (n *Node) newRaft(exists bool) (*raft.Raft, error) {
	type started struct {
		r   *raft.Raft
		err error
	}
	done := make(chan started, 1)
	go func() {
		defer close(done)
		r, err := n.startRaft(exists)
		done <- started{r, err}
	}()
	select {
	case s := <-done:
		return s.r, s.err
	case <-n.store.Fault.Struck:
	}
	n.life.Tasks().Go(func() {
		if s := <-done; s.r != nil { // Raft finished starting just as the disk failed.
			s.r.Shutdown().Error()
		}
	})
	return nil, n.store.Fault.Err
}

func (n *Node) startRaft(exists bool) (*raft.Raft, error) {
	id := n.identity.Current()
	conf := n.raftConfig()
	if !exists && !id.Joining {
		servers := make([]raft.Server, len(id.InitialMembers))
		for i, f := range id.InitialMembers {
			servers[i] = raft.Server{ID: raft.ServerID(f), Address: raft.ServerAddress(f)}
		}
		if err := n.store.Bootstrap(raft.Configuration{Servers: servers}); err != nil {
			return nil, fmt.Errorf("cannot bootstrap the cluster: %w", err)
		}
	}
	if !id.Bootstrapped && !id.Joining {
		if err := n.identity.Update(func(id *storage.Identity) { id.Bootstrapped, id.InitialMembers = true, nil }); err != nil {
			return nil, err
		}
	}
	log := n.store.Outline(n.replica.ThrottleLog(n.store.Cache, n.raft.CommitIndex))
	machine := n.replica.ForRaft(replica.RaftConfig{
		View: n.raft, Snapshots: n.store.Snapshots.List, OnRemoved: n.membership.OnRemoved, OnConfiguration: n.noticed.OnEnded,
	})
	if wrap := n.cfg.tuning.wrapFSM; wrap != nil {
		machine = wrap(machine)
	}
	r, err := raft.NewRaft(conf, meteredFSM{machine, &n.meter}, log, n.store.Stable, n.replica.ReceiveInto(n.store.Snapshots, n.store.Log, n.metrics.snapshotFailures.Inc), notifying{n.transport, log.End})
	if failed := n.replica.Err(); storage.OfLaterVersion(failed) {
		err = failed
	} else if failed != nil {
		err = storage.DamagedError{Path: n.store.NewestPath(), What: "it cannot be restored", Err: failed}
	}
	if err != nil {
		if r != nil {
			r.Shutdown().Error()
		}
		return nil, fmt.Errorf("cannot start on the data in %s: %w", n.cfg.DataDir, err)
	}
	n.replica.Payloads().Kept().DropUnused()
	if servers := r.GetConfiguration().Configuration().Servers; exists && len(servers) == 1 && servers[0].ID == conf.LocalID {
		electNow(r)
	}
	return r, nil
}

// notifying is a transport that reports when Raft has loaded its state. Raft installs its heartbeat handler at that
// moment, before it starts the goroutines that apply and replicate entries.
type notifying struct {
	*peer.Transport
	loaded func()
}

func (t notifying) SetHeartbeatHandler(handler func(raft.RPC)) {
	t.loaded()
	t.Transport.SetHeartbeatHandler(handler)
}

// electNow makes the only member of a cluster start its election without waiting for a leader's heartbeat.
// It briefly lowers Raft's heartbeat timeout, because Raft reacts to a lowered timeout by checking it at
// once. If lowering the timeout fails, the election starts after the ordinary timeout.
func electNow(r *raft.Raft) {
	usual := r.ReloadableConfig()
	lower := usual
	lower.HeartbeatTimeout--
	if r.ReloadConfig(lower) == nil {
		r.ReloadConfig(usual)
	}
}

func (n *Node) raftConfig() *raft.Config {
	c := raft.DefaultConfig()
	c.LocalID = raft.ServerID(n.self)
	c.HeartbeatTimeout, c.ElectionTimeout, c.LeaderLeaseTimeout = n.cfg.tuning.heartbeat, n.cfg.tuning.heartbeat, n.cfg.tuning.lease
	c.MaxAppendEntries = 8 // Raft reads this many entries into memory at once, and each can be a MiB. The transport adds more by their size.
	c.SnapshotThreshold = 1 << 62
	c.TrailingLogs = snapshotter.MinTrailing
	c.NoLegacyTelemetry = true
	c.Logger = raftview.Logger(n.log)
	return c
}
