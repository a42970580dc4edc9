package cluster

import (
	"fmt"
	"io"
	"log/slog"
	"time"

	"github.com/hashicorp/raft"
	"go.opentelemetry.io/otel/trace"

	"github.com/spoolraft/spoolraft/budget"
	"github.com/spoolraft/spoolraft/cluster/discovery"
	"github.com/spoolraft/spoolraft/cluster/internal/peer"
	"github.com/spoolraft/spoolraft/cluster/internal/seam"
	"github.com/spoolraft/spoolraft/cluster/storage"
	"github.com/spoolraft/spoolraft/fsm"
)

// Config says how a node runs.
type Config struct {
	NodeID  string // names the node for good, also in a new data directory
	DataDir string

	PeerListen string // host:port for raft and forwarding
	Advertise  string // host or host:port that peers dial; "": derived from PeerListen

	// Private has the node listen to this machine alone, whatever hosts the addresses for
	// other nodes have. One that has ever listened to others goes on: they may have joined it.
	Private bool

	Gossip    discovery.GossipConfig // used where Discovery is nil
	Discovery discovery.Service      // nil: gossip
	Network   Network                // nil: TCP

	// Credentials have everything between members encrypted, and let in nobody
	// without them. nil: the network is trusted. All members have some or none.
	Credentials Credentials

	// Clock stamps log time. It measures no timeout. nil: time.Now.
	Clock func() time.Time

	Expect   int    // how many nodes found the cluster; matters at the first start only
	LogStore string // see [storage.Config]

	// What the node tells about itself to who asks for the state of the cluster.
	Version string // of the program
	API     string // host:port at which it takes calls; a host that is left out is that of the peer port

	Caps fsm.Caps // of the default spool; matter at the first start only

	// SnapshotBytes is how much the log grows between snapshots, at least. 0: a
	// default. Less of it costs more writing and saves less than it seems.
	SnapshotBytes int64

	// Memory is what the process may use, which nodes in one share. nil: no limit.
	Memory *budget.Memory

	// ScrubRate is how many bytes of payload files the node checks per second. 0: [DefaultScrubRate].
	// Negative: none.
	ScrubRate int64

	// SegmentBytes is how large the files of the log are. 0: a default, which a test
	// would take long to fill.
	SegmentBytes int

	Logger *slog.Logger // nil: silent
	Tracer trace.Tracer // nil: no call is traced

	tuning tuning // zero: defaultTuning
}

// tuning holds what only tests set otherwise.
type tuning struct {
	heartbeat, lease time.Duration // of raft
	rpcTimeout       time.Duration // of raft's transport

	leaderWait     time.Duration // how long a command waits for a leader before it is refused
	callTimeout    time.Duration // of a caller without a deadline
	pingInterval   time.Duration // between peers
	peerTimeout    time.Duration // after which a silent connection is closed
	confirmTimeout time.Duration // of one round that verifies leadership
	turnTimeout    time.Duration // how long a woken waiter has the first go at a message

	goneAfter time.Duration // of silence before a node is reported, and its place taken by another of its name
	levelFor  time.Duration // how long a new node has to keep up before it votes

	minFreeBytes  uint64        // below, the leader refuses everything
	snapshotBytes int64         // of log between snapshots, at least
	clockLimit    time.Duration // of a leader, from the majority; of a step
	version       fsm.Version   // of the log, the last that this node says it knows

	storage.Tuning

	diskSpace func(string) (free, size uint64, err error) // of the file system that holds a path

	wrapFSM func(raft.ConfigurationStore) raft.ConfigurationStore // may be nil
}

// useHooks connects the node to the simulator, if that has started it.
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
		goneAfter: 5 * time.Second, levelFor: time.Second,
		minFreeBytes: 64 << 20, snapshotBytes: 64 << 20, clockLimit: 5 * time.Second,
		version:   fsm.LastVersion,
		diskSpace: storage.DiskSpace, Tuning: storage.DefaultTuning(),
	}
}

func (c *Config) storage() *storage.Config {
	return &storage.Config{
		Dir: c.DataDir, NodeID: c.NodeID, LogStore: c.LogStore, Private: c.Private,
		Memory: c.Memory, Logger: c.Logger, Tuning: c.tuning.Tuning,
	}
}

// complete fills in what may be left out and refuses what cannot work.
func (c *Config) complete() error {
	if c.PeerListen == "" {
		return fmt.Errorf("the peer port has no address")
	}
	if c.Expect < 0 || c.Expect > maxFounders {
		return fmt.Errorf("%d expected nodes: use 1 to %d", c.Expect, maxFounders)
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
