package parttest

import (
	"log/slog"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/spoolraft/spoolraft/cluster/internal/lifecycle"
	"github.com/spoolraft/spoolraft/cluster/internal/mesh"
	"github.com/spoolraft/spoolraft/cluster/internal/peer"
	"github.com/spoolraft/spoolraft/cluster/internal/raftview"
	"github.com/spoolraft/spoolraft/cluster/internal/replica"
	"github.com/spoolraft/spoolraft/cluster/member"
	"github.com/spoolraft/spoolraft/cluster/storage"
	"github.com/spoolraft/spoolraft/fsm"
)

// Node holds the lower-level parts of one node, on which the part under test depends. Its mesh has no
// links, so a test supplies the peers' statuses with [mesh.Mesh.SetView].
type Node struct {
	Log      *slog.Logger
	Life     *lifecycle.Lifecycle
	Raft     *raftview.View
	Identity *raftview.Identity
	Replica  *replica.Replica
	Mesh     *mesh.Mesh

	instance atomic.Pointer[raft.Raft]
}

// Self is the id of every [Node].
const Self member.ID = "a/0000000000000001"

// New returns a node on which Raft has not started yet. onResults may be nil.
func New(t testing.TB, onResults func(*raft.Log, *replica.Applied)) *Node {
	t.Helper()
	dir := t.TempDir()
	payloads, err := replica.OpenPayloads(dir, nil)
	if err != nil {
		t.Fatal(err)
	}
	if onResults == nil {
		onResults = func(*raft.Log, *replica.Applied) {}
	}
	n := &Node{Log: slog.New(slog.DiscardHandler)}
	n.Life, n.Raft = lifecycle.New(n.Log, func() {}), raftview.New(Self, &n.instance)
	id := storage.Identity{Format: storage.LastFormat, LogVersion: fsm.MinVersion, NodeID: Self.Node(), InstanceID: Self.Instance(), ClusterID: "test"}
	n.Identity = raftview.NewIdentity(func(id *storage.Identity) error { return id.Save(dir) }, id, n.Life, n.Log)
	n.Replica = replica.New(replica.Config{
		DataDir: dir, Payloads: payloads, Log: n.Log, ClusterID: n.Identity.ClusterID, Clock: time.Now,
		AwaitFsync: func(uint64) {}, Elected: func(uint64) bool { return false }, Fatal: func(err error) { t.Error(err) },
		Proposed:  func([]byte) bool { return true },
		OnVersion: func(fsm.Version) {}, OnApplied: func(*fsm.Batch, *replica.Applied) {}, OnResults: onResults,
	})
	n.Mesh = mesh.New(mesh.Config{Raft: n.Raft, Identity: n.Identity, Tasks: n.Life.Tasks(), Log: n.Log, DataDir: dir})
	t.Cleanup(func() {
		n.Life.Tasks().Cancel()
		n.Life.Tasks().Wait()
		payloads.Close()
	})
	return n
}

// StartRaft starts Raft in memory, with this node and the peers as voters. A node without peers
// elects itself at once, and a node with peers stays a follower without a leader.
func (n *Node) StartRaft(t testing.TB, peers ...member.ID) {
	t.Helper()
	config := raft.DefaultConfig()
	config.LocalID, config.Logger = raft.ServerID(Self), raftview.Logger(n.Log)
	timeout := time.Hour
	if len(peers) == 0 {
		timeout = 10 * time.Millisecond
	}
	config.HeartbeatTimeout, config.ElectionTimeout, config.LeaderLeaseTimeout = timeout, timeout, timeout
	var members raft.Configuration
	for _, id := range append([]member.ID{Self}, peers...) {
		members.Servers = append(members.Servers, raft.Server{ID: raft.ServerID(id), Address: raft.ServerAddress(id)})
	}
	store, snapshots := raft.NewInmemStore(), raft.NewInmemSnapshotStore()
	_, transport := raft.NewInmemTransport(raft.ServerAddress(Self))
	if err := raft.BootstrapCluster(config, store, store, snapshots, transport, members); err != nil {
		t.Fatal(err)
	}
	machine := n.Replica.ForRaft(replica.RaftConfig{View: n.Raft, OnRemoved: func(member.ID) {}, OnConfiguration: func(uint64) {}})
	r, err := raft.NewRaft(config, machine, store, store, snapshots, transport)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { r.Shutdown().Error() })
	n.instance.Store(r)
}

// GoldenFrame returns a frame of the given type, as the release that introduced the type wrote it. Call it
// only from a package directly under cluster/internal, because it opens the golden file by a relative
// path.
func GoldenFrame(t testing.TB, typ peer.FrameType) peer.Frame {
	t.Helper()
	data, err := os.ReadFile("../../testdata/frames.golden")
	if err != nil {
		t.Fatal(err)
	}
	lines := strings.Split(string(data), "\n")[1:] // The first line is the preamble.
	_, quoted, _ := strings.Cut(strings.TrimSpace(lines[typ-peer.FramePropose]), ": ")
	text, err := strconv.Unquote(quoted)
	if err != nil {
		t.Fatal(err)
	}
	f, err := peer.ReadFrame(strings.NewReader(text))
	if err != nil || f.Type != typ {
		t.Fatalf("the golden frame has type %d, want %d: %v", f.Type, typ, err)
	}
	return f
}
