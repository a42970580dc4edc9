package cluster

import (
	"fmt"
	"net"

	"github.com/hashicorp/raft"

	"github.com/spoolraft/spoolraft/cluster/discovery"
	"github.com/spoolraft/spoolraft/cluster/internal/peer"
	"github.com/spoolraft/spoolraft/cluster/member"
	"github.com/spoolraft/spoolraft/cluster/storage"
	"github.com/spoolraft/spoolraft/fsm"
)

// open opens the ports. It starts Raft if the data directory belongs to a cluster, and the
// joiner otherwise.
func (n *Node) open() error {
	ln, err := n.cfg.Network.Listen(n.cfg.PeerListen)
	if err != nil {
		n.discovery = nil // It was not started, so it must not be closed.
		return fmt.Errorf("cannot open the peer port: %w", err)
	}
	n.acceptor = &peer.Acceptor{
		Self: n.self, Credentials: n.cfg.Credentials, Log: n.log, Cluster: n.acceptedCluster,
		AcceptsVersion: n.versions.acceptsPreamble, OnAdmitted: n.checker.onCaller, AcceptsRaft: n.checker.acceptsRaft, ServeLink: n.serveLink,
	}
	n.acceptor.Start(ln)
	if err := n.discovery.Start(n.announcement()); err != nil {
		n.discovery = nil
		return err
	}
	n.transport = peer.NewTransport(peer.TransportConfig{
		Self: raft.ServerAddress(n.self), Dialer: n.dialer, Acceptor: n.acceptor, Timeout: n.cfg.tuning.rpcTimeout, Logger: raftLogger(n.log).Named("transport"), Stop: n.life.tasks.stop,
		Raft: &n.raft.Pointer, Locate: n.checker.raftAddress, Snapshot: n.appliedSnapshot, NeedsSnapshot: n.needsSnapshot, AcceptsSnapshot: n.checker.acceptsSnapshot, MayOutline: n.repair.mayOutline,
		AwaitFsync: n.store.Log.Late.Settled, FsyncedUpTo: n.store.Log.Late.Limit,
		Log: n.store.Cache, AcceptsPipeline: n.acceptsPipeline,
	})
	n.leader.transport = n.transport
	n.life.tasks.start(n.transport.Run)
	if exists := n.store.HasState(); exists || n.identity.clusterID() != "" {
		return n.run(exists)
	}
	n.life.tasks.start(n.joiner.run)
	return nil
}

// acceptsPipeline reports whether a member's running process understands append streams.
func (n *Node) acceptsPipeline(id member.ID) bool {
	l := n.mesh.link(id)
	return l != nil && l.Process().LogVersion >= fsm.OverlappingEntries
}

// appliedSnapshot returns the last entry of the newest snapshot, or zeros until Raft has applied it.
func (n *Node) appliedSnapshot() (index, term uint64) {
	if r, s := n.raft.Load(), n.store.Log.Snapshot(); r != nil && s.Index <= r.AppliedIndex() {
		return s.Index, s.Term
	}
	return 0, 0
}

// acceptedCluster is the cluster whose nodes may connect. It is "" until Raft runs.
func (n *Node) acceptedCluster() string {
	if n.raft.Load() == nil {
		return ""
	}
	return n.identity.clusterID()
}

// announcement is what this node publishes through discovery.
func (n *Node) announcement() discovery.Peer {
	id := n.identity.current()
	return discovery.Peer{
		NodeID: id.NodeID, InstanceID: id.InstanceID, ClusterID: id.ClusterID, HasState: id.ClusterID != "",
		Expect: n.cfg.Expect, Address: n.peerAddress(), Started: id.Started, Version: peer.ProtocolVersion,
		Knows: n.cfg.tuning.version,
	}
}

// peerAddress is where peers dial this node. If it has no host, gossip supplies one.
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
	return n.life.unlessEnded(func() error {
		r, err := n.newRaft(exists)
		if err != nil {
			return err
		}
		n.raft.Store(r)
		for _, loop := range n.loops() {
			n.life.tasks.start(func() { loop(n.life.tasks.stop) })
		}
		if n.identity.joining() {
			n.life.tasks.start(n.joiner.awaitMembership)
		}
		n.batcher.start()
		return nil
	})
}

// loops lists the background work of a running node. Each loop returns when stop is closed.
func (n *Node) loops() []func(stop <-chan struct{}) {
	return []func(<-chan struct{}){
		n.leader.run,            // opens and closes service as leadership changes
		n.leader.watchDiskSpace, // transfers leadership away from a full disk
		n.watchLeader,           // wakes the requests that wait for a leader
		n.mesh.run,              // dials and pings the peers
		n.membership.run,        // adds, promotes and replaces members
		n.watchMembers,          // logs members that are unreachable or outdated
		n.trackProgress,         // remembers how far a healthy member must be
		n.saveRecords,           // saves the peers' progress for the stale-copy check
		n.clock.run,             // compares the voters' clocks
		n.versions.run,          // adopts a new version after an upgrade
		n.capacity.run,          // decides whether sends must be rejected
		n.capacity.disk.run,     // measures the free disk space
		n.store.Watch.Run,       // detects a stalled disk
		n.snapshots.run,         // takes snapshots and compacts the log
		n.replica.spill,         // moves payloads from memory to disk
		n.repair.run,            // scrubs the payload files, and fetches what is missing or damaged
		n.waits.Run,             // wakes long polls when a message falls due
		n.advanceTime,           // proposes empty entries in an idle cluster
		n.runJobs,               // proposes the pieces of jobs and dead-letter moves
		n.history.run,           // samples the queue statistics
	}
}

// watchLeader acts on each leader that Raft learns of.
func (n *Node) watchLeader(stop <-chan struct{}) {
	changes := make(chan raft.Observation, 64)
	observer := raft.NewObserver(changes, false, func(o *raft.Observation) bool {
		_, ok := o.Data.(raft.LeaderObservation)
		return ok
	})
	r := n.raft.Load()
	r.RegisterObserver(observer)
	defer r.DeregisterObserver(observer)
	for {
		select {
		case <-changes:
			if n.raft.leaderID() != "" {
				n.checker.onLeaderKnown()
			}
			if id := n.raft.remoteLeader(); id != "" {
				n.mesh.want(id)
			}
			n.forwarder.onLeaderChanged()
			n.raft.leaderChanged.fire()
		case <-stop:
			return
		}
	}
}

// newRaft starts Raft in another goroutine, because a disk failure ends the goroutine that
// encounters it.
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
	n.life.tasks.start(func() {
		if s := <-done; s.r != nil { // Raft finished starting just as the disk failed.
			s.r.Shutdown().Error()
		}
	})
	return nil, n.store.Fault.Err
}

func (n *Node) startRaft(exists bool) (*raft.Raft, error) {
	id := n.identity.current()
	conf := n.raftConfig()
	if !exists && !id.Joining {
		servers := make([]raft.Server, len(id.Founders))
		for i, f := range id.Founders {
			servers[i] = raft.Server{ID: raft.ServerID(f), Address: raft.ServerAddress(f)}
		}
		if err := n.store.Found(raft.Configuration{Servers: servers}); err != nil {
			return nil, fmt.Errorf("cannot bootstrap the cluster: %w", err)
		}
	}
	if !id.Bootstrapped && !id.Joining {
		if err := n.identity.update(func(id *storage.Identity) { id.Bootstrapped, id.Founders = true, nil }); err != nil {
			return nil, err
		}
	}
	log := &readAhead{n.store.Cache, n.raft.commitIndex, n.replica.index.Load, &n.replica.moved, n.life.tasks.stop}
	var machine raft.ConfigurationStore = &raftFSM{replica: n.replica, snapshots: n.store.Snapshots.List, dropped: n.membership.onRemoved, ended: n.noticed.onEnded, committed: &n.raft.committed}
	if wrap := n.cfg.tuning.wrapFSM; wrap != nil {
		machine = wrap(machine)
	}
	r, err := raft.NewRaft(conf, machine, log, n.store.Stable, receivingStore{n.store.Snapshots, n.replica, n.store.Log}, n.transport)
	if failed := n.replica.err(); storage.OfLaterVersion(failed) {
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
	n.replica.backlog.Kept().DropUnused()
	if servers := r.GetConfiguration().Configuration().Servers; exists && len(servers) == 1 && servers[0].ID == conf.LocalID {
		electNow(r)
	}
	return r, nil
}

// electNow makes the only member of a cluster start its election without waiting to hear from a
// leader. Raft checks its timeout at once when that is lowered. If this fails, the timeout follows.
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
	c.MaxAppendEntries = 8 // Raft reads this many entries into memory at once, and each can be half a MiB.
	c.SnapshotThreshold = 1 << 62
	c.TrailingLogs = minTrailing
	c.NoLegacyTelemetry = true
	c.Logger = raftLogger(n.log)
	return c
}
