package cluster

import (
	"fmt"
	"io"
	"log/slog"
	"time"

	"github.com/hashicorp/raft"
	"go.opentelemetry.io/otel/trace"

	"github.com/spoolraft/spoolraft/cluster/discovery"
	"github.com/spoolraft/spoolraft/cluster/internal/membership"
	"github.com/spoolraft/spoolraft/cluster/internal/peer"
	"github.com/spoolraft/spoolraft/cluster/internal/propose"
	"github.com/spoolraft/spoolraft/cluster/internal/seam"
	"github.com/spoolraft/spoolraft/cluster/storage"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/internal/budget"
)

// Config configures a node.
type Config struct {
	NodeID  string // the node's permanent name, which it keeps even with a new data directory
	DataDir string

	PeerListen string // the host:port for Raft and forwarded requests
	Advertise  string // the host or host:port that peers dial; derived from PeerListen if empty

	// Private makes the node listen for peers only on loopback, ignoring the hosts in its listen addresses.
	// The hosts still apply if the node has ever listened on the network, because other nodes may have joined its
	// cluster and must still be able to reach it. In both cases, restored data serves without a look for another cluster.
	Private bool

	Gossip    discovery.GossipConfig // used if Discovery is nil
	Discovery discovery.Service      // defaults to gossip
	Network   Network                // defaults to TCP

	// Credentials encrypt the peer connections and keep out nodes without a certificate. If
	// nil, the node trusts the network. Either all members have credentials or none do.
	Credentials Credentials

	// Clock supplies the timestamps of log entries, and is not used for timeouts. It defaults to time.Now.
	Clock func() time.Time

	Expect   int    // the number of initial members; used only at the first start
	LogStore string // see [storage.Config]

	// ManualBootstrap makes a node without data join a cluster or wait. It bootstraps one only after
	// [storage.RequestBootstrap] on one of the initial members.
	ManualBootstrap bool
	// ManualUpgrade keeps the cluster at its log version and snapshot format until [Node.FinishUpgrade], so that
	// it can return to the previous release. One member with it suffices. It holds no cluster below [fsm.MinVersion].
	ManualUpgrade bool

	// The node reports Version and API in the cluster's status.
	Version string // the program's version
	API     string // the host:port of the HTTP API; an empty host means the peer port's host

	// Note, if set, returns a short text that the node shares with the other members. The function must be
	// cheap, because the node calls it for every ping. See [Node.Notes].
	Note func() string

	Quotas fsm.Quotas // the default spool's quotas; used only at the first start

	// SnapshotBytes is the minimum growth of the log between snapshots, or 0 for the default. A smaller value
	// makes the node write snapshots more often, but saves little disk space.
	SnapshotBytes int64

	// Memory is the memory budget, which all nodes in a process share. If nil, there is no
	// limit.
	Memory *budget.Memory

	// ScrubRate is how many bytes of its on-disk message payloads the node checks for damage per second. Zero
	// means [DefaultScrubRate], and a negative rate disables these checks.
	ScrubRate int64

	// SegmentBytes is the size of the log's files, or 0 for the default. Tests lower it to fill
	// files quickly.
	SegmentBytes int

	Logger *slog.Logger // nil disables logging
	Tracer trace.Tracer // nil disables tracing

	tuning tuning // the zero value means defaultTuning
}

// tuning holds the parameters that only tests change.
type tuning struct {
	heartbeat, lease time.Duration // Raft's heartbeat and leader lease timeouts
	rpcTimeout       time.Duration // the timeout of Raft's transport

	leaderWait     time.Duration // how long a command waits for a leader before it is refused
	callTimeout    time.Duration // the timeout for a request without a deadline
	pingInterval   time.Duration // how often a node pings each peer
	peerTimeout    time.Duration // how long a connection may be silent before it is closed
	confirmTimeout time.Duration // the timeout of one leadership check
	turnTimeout    time.Duration // how long an available message waits for the long poll that was woken for it, before the node wakes another

	goneAfter    time.Duration // how long a member may be silent before it is reported and can be replaced
	promoteAfter time.Duration // how long a new node must keep up with the log before it becomes a voter

	minFreeBytes  uint64        // the free disk space below which the disk counts as full
	snapshotBytes int64         // the minimum growth of the log between snapshots
	clockLimit    time.Duration // the largest tolerated clock jump, and the largest tolerated offset from the quorum's clocks
	version       fsm.Version   // the highest log version that this node reports as supported
	minVersion    fsm.Version   // the lowest log version at which this node serves

	storage.Tuning

	diskSpace func(string) (free, size uint64, err error) // measures the file system that holds a path

	adjustBatcher func(*propose.BatcherConfig)                          // may be nil
	wrapFSM       func(raft.ConfigurationStore) raft.ConfigurationStore // may be nil
}

// maxLeaderSilence is how long a follower waits before it considers a silent leader lost. The value lies
// between Raft's leader lease timeout and its heartbeat timeout. By then the leader's lease has therefore
// ended, but Raft has not yet started an election.
func (t *tuning) maxLeaderSilence() time.Duration { return (t.lease + t.heartbeat) / 2 }

// useHooks installs the simulator's hooks. h is nil unless the simulator has started the node.
func (t *tuning) useHooks(h *seam.Hooks) {
	if h != nil {
		h.Storage(&t.Tuning)
		t.diskSpace, t.wrapFSM = h.DiskSpace, h.WrapFSM
	}
}

func defaultTuning() tuning {
	return tuning{
		heartbeat: 750 * time.Millisecond, lease: 500 * time.Millisecond, rpcTimeout: 3 * time.Second,
		leaderWait: 3 * time.Second, callTimeout: 10 * time.Second,
		pingInterval: 500 * time.Millisecond, peerTimeout: 2500 * time.Millisecond,
		confirmTimeout: 2 * time.Second, turnTimeout: time.Second,
		goneAfter: 5 * time.Second, promoteAfter: time.Second,
		minFreeBytes: 64 << 20, snapshotBytes: 64 << 20, clockLimit: 5 * time.Second,
		version: fsm.LastVersion, minVersion: fsm.MinVersion,
		diskSpace: storage.DiskSpace, Tuning: storage.DefaultTuning(),
	}
}

func (c *Config) note() string {
	if c.Note == nil {
		return ""
	}
	return c.Note()
}

func (c *Config) storage() *storage.Config {
	return &storage.Config{
		Dir: c.DataDir, NodeID: c.NodeID, LogStore: c.LogStore, Private: c.Private,
		Memory: c.Memory, Logger: c.Logger, Tuning: c.tuning.Tuning,
	}
}

// complete fills in defaults and rejects invalid values.
func (c *Config) complete() error {
	if c.PeerListen == "" {
		return fmt.Errorf("the peer port has no address")
	}
	if c.Expect < 0 || c.Expect > membership.MaxInitialMembers {
		return fmt.Errorf("%d expected nodes: use 1 to %d", c.Expect, membership.MaxInitialMembers)
	}
	if c.Expect == 0 {
		c.Expect = 1
	}
	if c.Network == nil {
		c.Network = peer.TCP{}
	}
	if c.Clock == nil {
		c.Clock = time.Now
	}
	if c.Logger == nil {
		c.Logger = slog.New(slog.NewTextHandler(io.Discard, nil))
	}
	if c.tuning.heartbeat == 0 {
		c.tuning = defaultTuning()
	}
	if c.SnapshotBytes > 0 {
		c.tuning.snapshotBytes = c.SnapshotBytes
	}
	if c.ScrubRate == 0 {
		c.ScrubRate = DefaultScrubRate
	}
	if c.SegmentBytes > 0 {
		c.tuning.Segment = c.SegmentBytes
	}
	return nil
}

// DefaultScrubRate is how many bytes of payloads a node checks per second by default.
const DefaultScrubRate = 4 << 20
