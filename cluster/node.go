package cluster

import (
	"context"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"

	"github.com/spoolraft/spoolraft/backlog"
	"github.com/spoolraft/spoolraft/cluster/discovery"
	"github.com/spoolraft/spoolraft/cluster/internal/peer"
	"github.com/spoolraft/spoolraft/cluster/internal/publish"
	"github.com/spoolraft/spoolraft/cluster/internal/seam"
	"github.com/spoolraft/spoolraft/cluster/member"
	"github.com/spoolraft/spoolraft/cluster/storage"
	"github.com/spoolraft/spoolraft/cluster/waits"
	"github.com/spoolraft/spoolraft/fsm"
)

// Node is a member of a cluster, or a node that is about to become one. It connects the parts
// below and routes requests to them. No part refers back to the Node, except the servers of
// incoming links, which route requests too.
type Node struct {
	cfg     Config
	self    member.ID
	log     *slog.Logger
	metrics *nodeMetrics

	// All parts share this state.
	life     *lifecycle
	identity *identity
	raft     *raftView
	store    *storage.Directory
	replica  *replica

	// These parts communicate with other nodes.
	discovery discovery.Service
	dialer    *peer.Dialer
	acceptor  *peer.Acceptor
	transport *peer.Transport
	mesh      *mesh
	checker   *copyChecker
	servers   serverSet
	progress  progress

	// These parts handle requests.
	router     *publish.Router
	noticed    *noticedEntries
	forwarder  *forwarder
	admission  *admission
	batcher    *batcher
	confirmer  *confirmer
	waits      *waits.List
	heavyReads chan struct{} // a semaphore that limits concurrent expensive queries
	calls      atomic.Uint64 // numbers the calls of DoAll

	// These parts work in the background.
	joiner     *joiner
	membership *membership
	leader     *leaderRole
	clock      *clockMonitor
	versions   *versionGate
	capacity   *capacity
	headroom   *headroom
	snapshots  *snapshotter
	repair     *repairer
	history    *historian

	caughtUp atomic.Bool // the node has reached the leader's applied index since it started
	diverged logLimiter
	shutOnce sync.Once
	shutErr  error
}

// Start opens the data directory, and joins or bootstraps the cluster in the background. The
// node rejects commands until that is done.
func Start(ctx context.Context, cfg Config) (_ *Node, err error) {
	if err := cfg.complete(); err != nil {
		return nil, err
	}
	cfg.tuning.useHooks(seam.From(ctx))
	n := &Node{cfg: cfg, log: cfg.Logger, metrics: newNodeMetrics(), heavyReads: make(chan struct{}, maxHeavyReads)}
	n.life, n.raft = newLifecycle(n.log, n.suspendRaft), newRaftView()
	n.batcher, n.router = newBatcher(cfg.Memory), n.newRouter()
	hooks := storage.Hooks{
		Fsync: n.onLogWritten, Leads: n.raft.isLeader, Applied: n.everApplied, Fatal: n.onStorageError, Stop: n.life.tasks.stop,
		Silence: func(stalled bool) { n.leader.setDiskStalled(stalled) }, NeedsEntries: n.needsEntries,
		Room: func() error { return n.headroom.check() },
	}
	if n.store, err = storage.Open(n.cfg.storage(), hooks, raftLogger(n.log)); err != nil {
		return nil, err
	}
	if n.store.ID.Private {
		n.cfg.PeerListen, n.cfg.Gossip.Listen = loopbackAddress(n.cfg.PeerListen), loopbackAddress(n.cfg.Gossip.Listen)
	}
	err = n.store.ID.Ended(cfg.DataDir)
	if err == nil && n.store.ID.ClusterID == "" && !n.store.HasState() {
		err = cfg.mayBootstrapAlone(net.LookupHost)
	}
	var payloads *backlog.Store
	if err == nil {
		payloads, err = newBacklog(&cfg)
		n.store.Snapshots.Backlog = payloads
	}
	if err != nil {
		n.store.Close()
		return nil, err
	}
	n.self = n.store.ID.MemberID()
	n.raft.self, n.identity = n.self, newIdentity(cfg.DataDir, *n.store.ID, n.life)
	n.wire(payloads)
	if err := n.open(); err != nil {
		n.Shutdown(ctx)
		return nil, err
	}
	return n, nil
}

// Failed yields an error when the node cannot continue. Its process should exit.
func (n *Node) Failed() <-chan error { return n.life.failed }

func (n *Node) suspendRaft() {
	if n.transport != nil {
		n.transport.Suspend(true)
	}
}

// onStorageError stops the node after a fatal storage error.
func (n *Node) onStorageError(err error) {
	if err == storage.RetiredAhead {
		n.identity.retire(storage.RetiredAhead, n.raft.leaderID())
		return
	}
	n.life.fail(err)
}

// Sealer returns the sealer that creates and opens tokens. It reports false until this node has
// the cluster's secret.
func (n *Node) Sealer() (fsm.Sealer, bool) { return n.replica.sealer() }

// SpoolState returns [fsm.CodeOK], or the reason why a spool cannot be used. This node's state
// may be stale, so it asks the leader before it reports a problem.
func (n *Node) SpoolState(spool string) fsm.Code {
	if n.replica.spoolState(spool) == fsm.CodeOK {
		return fsm.CodeOK
	}
	a, err := n.Read(context.Background(), fsm.Query{Kind: fsm.QueryQueue, Spool: spool})
	switch {
	case err != nil:
		return fsm.CodeNotInitialised
	case a.Code == fsm.CodeQueueNotFound: // The query named no queue, so the spool itself is usable.
		return fsm.CodeOK
	}
	return a.Code
}
