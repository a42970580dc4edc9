package cluster

import (
	"context"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"github.com/spoolraft/spoolraft/cluster/backlog"
	"github.com/spoolraft/spoolraft/cluster/discovery"
	"github.com/spoolraft/spoolraft/cluster/internal/admission"
	"github.com/spoolraft/spoolraft/cluster/internal/capacity"
	"github.com/spoolraft/spoolraft/cluster/internal/health"
	"github.com/spoolraft/spoolraft/cluster/internal/leadership"
	"github.com/spoolraft/spoolraft/cluster/internal/lifecycle"
	"github.com/spoolraft/spoolraft/cluster/internal/logtime"
	"github.com/spoolraft/spoolraft/cluster/internal/membership"
	"github.com/spoolraft/spoolraft/cluster/internal/mesh"
	"github.com/spoolraft/spoolraft/cluster/internal/peer"
	"github.com/spoolraft/spoolraft/cluster/internal/permissions"
	"github.com/spoolraft/spoolraft/cluster/internal/propose"
	"github.com/spoolraft/spoolraft/cluster/internal/publish"
	"github.com/spoolraft/spoolraft/cluster/internal/raftview"
	"github.com/spoolraft/spoolraft/cluster/internal/repair"
	"github.com/spoolraft/spoolraft/cluster/internal/replica"
	"github.com/spoolraft/spoolraft/cluster/internal/seam"
	"github.com/spoolraft/spoolraft/cluster/internal/snapshotter"
	"github.com/spoolraft/spoolraft/cluster/internal/versions"
	"github.com/spoolraft/spoolraft/cluster/internal/waits"
	"github.com/spoolraft/spoolraft/cluster/member"
	"github.com/spoolraft/spoolraft/cluster/storage"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/internal/throttle"
)

// Node is a member of a cluster, or a node that is about to become one. It connects the components in its
// fields and routes requests to them. A component has no reference to the Node, and uses only the
// callbacks in its configuration.
type Node struct {
	cfg     Config
	self    member.ID
	log     *slog.Logger
	metrics *nodeMetrics

	// All parts share this state.
	life     *lifecycle.Lifecycle
	identity *raftview.Identity
	instance atomic.Pointer[raft.Raft] // nil until Raft has started
	raft     *raftview.View
	logTime  *logtime.Clock
	store    *storage.Directory
	replica  *replica.Replica

	// These parts communicate with other nodes.
	discovery discovery.Service
	dialer    *peer.Dialer
	acceptor  *peer.Acceptor
	transport *peer.Transport
	mesh      *mesh.Mesh
	checker   *mesh.Checker
	servers   serverSet
	progress  mesh.Progress

	// These parts handle requests.
	router     *publish.Router
	dispatcher *propose.Dispatcher
	noticed    *propose.Noticed
	forwarder  *propose.Forwarder
	admission  *admission.Controller
	batcher    *propose.Batcher
	confirmer  *propose.Confirmer
	waits      *waits.List
	heavyReads chan struct{} // a semaphore that limits concurrent expensive queries
	scans      chan struct{} // the same for searches that scan a spool

	permissions *permissions.Checker

	// These parts work in the background.
	joiner     *membership.Joiner
	membership *membership.Manager
	leader     *leadership.Role
	failover   *leadership.Failover
	clock      *logtime.Monitor
	versions   *versions.Gate
	capacity   *capacity.Monitor
	disk       *capacity.Disk
	headroom   *capacity.Headroom
	snapshots  *snapshotter.Scheduler
	repair     *repair.Repairer
	history    *historian
	expiries   *expiryLog

	preparation health.Preparation
	catchUpTo   atomic.Pointer[uint64] // the leader's applied index at the first check of readiness, which may be 0; a slow node may never reach the latest
	stalled     atomic.Int64           // how long this leader has been overdue with a write, as a time.Duration
	unusable    atomic.Bool            // whether this leader has found that no quorum can use it
	backoff     atomic.Pointer[health.Backoff]
	meter       health.Meter
	diverged    throttle.Log
	shutOnce    sync.Once
	shutErr     error
}

// Start opens the data directory, and joins or bootstraps the cluster in the background. The
// node rejects commands until that is done. On restored or recovered data, Start first looks for another
// cluster, which takes three seconds unless [Config.Private] is set.
func Start(ctx context.Context, cfg Config) (_ *Node, err error) {
	if err := cfg.complete(); err != nil {
		return nil, err
	}
	cfg.tuning.useHooks(seam.From(ctx))
	n := &Node{cfg: cfg, log: cfg.Logger, metrics: newNodeMetrics(), heavyReads: make(chan struct{}, maxHeavyReads), scans: make(chan struct{}, maxScans)}
	n.backoff.Store(new(health.Backoff))
	n.life = lifecycle.New(n.log, n.suspendRaft)
	if n.store, err = storage.Open(n.cfg.storage(), n.storageHooks(), raftview.Logger(n.log)); err != nil {
		return nil, err
	}
	if n.store.ID.Private {
		n.cfg.PeerListen, n.cfg.Gossip.Listen = loopbackAddress(n.cfg.PeerListen), loopbackAddress(n.cfg.Gossip.Listen)
	}
	if n.Isolated() {
		n.cfg.PeerListen, n.cfg.Gossip.Listen = "127.0.0.1:0", "127.0.0.1:0"
		n.cfg.Advertise, n.cfg.Discovery = "", discovery.NewHub().Service()
	}
	err = n.store.ID.Ended(cfg.DataDir)
	if err == nil && n.store.ID.ClusterID == "" && !n.store.HasState() {
		err = cfg.mayBootstrapAlone(net.LookupHost)
	}
	var payloads *backlog.Store
	if err == nil {
		payloads, err = replica.OpenPayloads(cfg.DataDir, cfg.Memory)
		payloads.FitDisk(cfg.tuning.minFreeBytes, func() (uint64, error) {
			free, _, err := cfg.tuning.diskSpace(cfg.DataDir)
			return free, err
		})
		n.store.Snapshots.Backlog = payloads
		if wrap := cfg.tuning.WrapPayloads; wrap != nil {
			payloads.WrapFiles(wrap)
		}
	}
	if err != nil {
		n.store.Close()
		return nil, err
	}
	n.store.KeepSpareRoom()
	n.self = n.store.ID.MemberID()
	n.wire(payloads)
	if hooks := seam.From(ctx); hooks != nil {
		hooks.Accounts(n.accounts)
	}
	if err := n.open(); err != nil {
		n.Shutdown(ctx)
		return nil, err
	}
	n.permissions = permissions.New(permissions.Config{
		Raft: n.raft, Mesh: n.mesh, LeaderWait: n.cfg.tuning.leaderWait, Applied: n.replica.AppliedIndex, Read: n.Read,
	})
	return n, nil
}

// Isolated reports whether the node runs a copy for a drill. It then ignores its peer and gossip settings, and
// the program must keep its channels from outside systems.
func (n *Node) Isolated() bool { return n.store.ID.Isolated }

// Failed yields an error when the node cannot continue. Its process should exit.
func (n *Node) Failed() <-chan error { return n.life.Failed() }

// Sealer returns the sealer that creates and opens tokens. It reports false until this node has
// the cluster's secret.
func (n *Node) Sealer() (fsm.Sealer, bool) { return n.replica.Sealer() }

// SpoolState returns [fsm.CodeOK], or the reason why a spool cannot be used. This node's state may be
// stale, so SpoolState asks the leader before it reports a problem.
func (n *Node) SpoolState(spool string) fsm.Code {
	if n.replica.SpoolState(spool) == fsm.CodeOK {
		return fsm.CodeOK
	}
	a, err := n.Read(context.Background(), fsm.Query{Kind: fsm.QueryQueue, Spool: spool})
	switch {
	case err != nil:
		return fsm.CodeNotInitialised
	case a.Code == fsm.CodeQueueNotFound: // The query named no queue, so this code is expected. It shows that the spool itself is usable.
		return fsm.CodeOK
	}
	return a.Code
}
