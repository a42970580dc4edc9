package leadership

import (
	"slices"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/cluster/internal/logtime"
	"github.com/spoolraft/spoolraft/cluster/internal/mesh"
	"github.com/spoolraft/spoolraft/cluster/internal/parttest"
	"github.com/spoolraft/spoolraft/cluster/internal/propose"
	"github.com/spoolraft/spoolraft/cluster/internal/versions"
	"github.com/spoolraft/spoolraft/cluster/internal/waits"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/test/support/await"
)

// elected starts a single node, waits until it is the serving leader, and returns its Role.
func elected(t *testing.T, suspendRaft func(bool)) (*Role, *parttest.Node) {
	var batcher *propose.Batcher
	n, noticed := parttest.New(t, nil), propose.NewNoticed(func() uint64 { return 0 }, 0)
	batcher = propose.NewBatcher(propose.BatcherConfig{
		Noticed: noticed, Raft: n.Raft.Instance, NowMs: n.Replica.NowMs, Observe: func(int, time.Duration) {},
		RoundTrip: func() time.Duration { return 0 },
		CheckDisk: func() error { return nil }, CheckClock: func() error { return nil }, CheckVersion: func(*fsm.Command) error { return nil },
	})
	n.StartRaft(t)
	batcher.Start()
	t.Cleanup(batcher.Close)
	role := New(Config{
		Raft: n.Raft, Identity: n.Identity, Mesh: n.Mesh, Replica: n.Replica, Batcher: batcher, Tasks: n.Life.Tasks(), Log: n.Log,
		Waits: waits.New(n.Replica.Receivable, time.Second), SuspendRaft: suspendRaft,
		Clock:    logtime.NewMonitor(logtime.Config{Clock: logtime.NewClock(time.Now, time.Minute), Raft: n.Raft}),
		Versions: versions.New(versions.Config{Floor: fsm.MinVersion, Raft: n.Raft, Identity: n.Identity}),
	})
	n.Life.Tasks().Go(func() { role.Run(n.Life.Tasks().Stopping()) })
	await.Until(t, "the node serves", n.Raft.Serving)
	return role, n
}

func TestTheFirstLeaderInitializesTheState(t *testing.T) {
	role, n := elected(t, nil)
	if _, ok := n.Replica.Sealer(); !ok || n.Raft.CurrentLeadership() == nil {
		t.Errorf("the node serves under %+v in term %d, and has a secret: %v", n.Raft.Leadership(), n.Raft.Term(), ok)
	}
	if err := role.HandOver(t.Context(), mesh.AnyVoter); err != mesh.ErrNoSuccessor || !n.Raft.Serving() {
		t.Errorf("a transfer without another voter returned %v", err)
	}
}

func TestALeaderDoesNotServeWhileItsDiskIsStalled(t *testing.T) {
	var suspended []bool
	role, n := elected(t, func(on bool) { suspended = append(suspended, on) })
	first := n.Raft.Leadership()
	role.SetDiskStalled(true)
	await.Until(t, "the node stops serving", func() bool { return !n.Raft.Serving() })
	role.SetDiskStalled(false)
	await.Until(t, "the node serves again", n.Raft.Serving)
	if n.Raft.Leadership() == first || !slices.Equal(suspended, []bool{true, false}) {
		t.Errorf("the old leadership continues, or Raft was suspended as %v", suspended)
	}
}
