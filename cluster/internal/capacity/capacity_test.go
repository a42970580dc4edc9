package capacity

import (
	"cmp"
	"log/slog"
	"math/rand/v2"
	"testing"

	"github.com/spoolraft/spoolraft/cluster/internal/mesh"
	"github.com/spoolraft/spoolraft/cluster/internal/parttest"
	"github.com/spoolraft/spoolraft/cluster/internal/propose"
	"github.com/spoolraft/spoolraft/cluster/member"
	"github.com/spoolraft/spoolraft/fsm"
)

const gib = 1 << 30

// testDisk returns a disk of 100 GiB whose free space the test sets.
func testDisk(t *testing.T, free *uint64) *Disk {
	return NewDisk(DiskConfig{
		LogPath: t.TempDir(), MinFreeBytes: 64 << 20, Log: slog.New(slog.DiscardHandler), Borrowed: func() int64 { return 0 },
		Written: func() int64 { return 0 },
		Space:   func(string) (uint64, uint64, error) { return *free, 100 * gib, nil },
	})
}

func TestADiskIsLowBeforeItIsFull(t *testing.T) {
	free := uint64(50 * gib)
	d := testDisk(t, &free)
	for _, step := range []struct {
		why       string
		free      uint64
		snapshot  int64
		low, full bool
	}{
		{"the reserve is intact", gib, 0, false, false},
		{"the reserve is in use", gib - 1, 0, true, false},
		{"too little has been freed", gib + 1, 0, true, false},
		{"the minimum is in use", 1 << 20, 0, true, true},
		{"enough has been freed", 2 * gib, 0, false, false},
		{"the next snapshot would not fit", 2 * gib, 2 * gib, true, false},
	} {
		free = step.free
		d.Expect(Expected{Snapshot: step.snapshot})
		if d.Check(); d.Low() != step.low || d.Full() != step.full {
			t.Errorf("%s: low is %v, and full is %v", step.why, d.Low(), d.Full())
		}
	}
}

// A snapshot uses up its growth, and enlarges the step. Neither may take the room of the small queues.
func TestASnapshotOnALowDiskLeavesAMargin(t *testing.T) {
	const minFree = 64 << 20
	random := rand.New(rand.NewPCG(1, 2))
	for range 1000 {
		size := uint64(256<<20) << random.IntN(12)
		snapshot := random.Int64N(int64(size / 3))
		expected := Expected{Snapshot: snapshot, Growth: random.Int64N(snapshot + 1)}
		lowAt := newDiskSpace(0, size, minFree, expected).kept
		after := newDiskSpace(lowAt-uint64(expected.Growth), size, minFree, Expected{Snapshot: snapshot, Step: snapshot / 2})
		if left := after.margin().left; left <= 0 || after.room() < minFree/2 {
			t.Fatalf("on a disk of %d bytes, %+v leaves %d of the margin, and room for %d", size, expected, left, after.room())
		}
	}
}

func TestASnapshotInProgressTakesNoRoomUpToItsExpectedSize(t *testing.T) {
	const lowAt, expected = 11 * gib, 8 * gib
	var written int64
	free := uint64(lowAt)
	d := testDisk(t, &free)
	d.cfg.Written = func() int64 { return written }
	d.Expect(Expected{Snapshot: expected})
	d.Check()
	before := d.space.Load().room()
	for _, written = range []int64{gib, expected, expected + gib} {
		free = lowAt - uint64(written)
		d.Check()
		if got, want := d.space.Load().room(), before-max(written-expected, 0); got != want {
			t.Errorf("after %d bytes of the snapshot, the room is %d, want %d", written, got, want)
		}
	}
}

func TestOneMembersMemoryFillsTheClusterButOneDiskDoesNot(t *testing.T) {
	const b, c member.ID = "b/2", "c/3"
	n, free := parttest.New(t, nil), uint64(50*gib)
	n.StartRaft(t, b, c)
	m := NewMonitor(Config{Disk: testDisk(t, &free), Replica: n.Replica, Raft: n.Raft, Mesh: n.Mesh, Log: n.Log})
	for _, test := range []struct {
		b, c string // the resource that node "b" and node "c" each lack, or "" for none
		want fsm.FullNode
	}{
		{"", "", fsm.FullNode{}},
		{fsm.OnMemory, "", fsm.FullNode{Name: "b", On: fsm.OnMemory}},
		{"", fsm.OnDisk, fsm.FullNode{}},
		{fsm.OnDisk, fsm.OnDisk, fsm.FullNode{Name: "c", On: fsm.OnDisk}},
	} {
		for id, lacks := range map[member.ID]string{b: test.b, c: test.c} {
			n.Mesh.SetView(id, mesh.View{Status: mesh.Status{Resources: mesh.Resources{Lacks: lacks}}})
		}
		m.Update()
		if got := *cmp.Or(m.Full(), new(fsm.FullNode)); got != test.want {
			t.Errorf("if b lacks %q and c lacks %q, the full node is %+v", test.b, test.c, got)
		}
	}
}

func TestEachDiskNeedsRoomOnlyForItsOwnSnapshot(t *testing.T) {
	const b, c member.ID = "b/2", "c/3"
	n, free := parttest.New(t, nil), uint64(50*gib)
	n.StartRaft(t, b, c)
	disk := testDisk(t, &free)
	m := NewMonitor(Config{Disk: disk, Replica: n.Replica, Raft: n.Raft, Mesh: n.Mesh, Log: n.Log})
	disk.Expect(Expected{Snapshot: 10 * gib})
	disk.Check()
	for snapshot, fits := range map[int64]bool{0: true, 3 * gib: false} {
		for _, id := range []member.ID{b, c} {
			n.Mesh.SetView(id, mesh.View{Status: mesh.Status{Knows: fsm.DiskNeeds, Resources: mesh.Resources{Disk: 100 * gib, DiskFree: 2 * gib, DiskSnapshot: snapshot}}})
		}
		m.Update()
		cost := propose.Cost{Disk: 1 << 20}
		if refusal := m.Lacking(&fsm.Command{Op: fsm.OpSend}, cost, cost); (refusal == nil) != fits {
			t.Errorf("if the followers' snapshots need %d bytes, the refusal is %+v", snapshot, refusal)
		}
	}
}

func TestEachCopyCountsTowardTheMemory(t *testing.T) {
	send := fsm.Command{Op: fsm.OpSend, Queue: "q", Payload: "a lamp"}
	publish := fsm.Command{Op: fsm.OpSend, Topic: "t", Payload: "a lamp"}
	got := footprint(&fsm.Batch{Commands: []fsm.Command{send, publish}}, []fsm.Result{{}, {Targets: []uint64{1, 2, 3}}})
	if want := int64(4 * send.Footprint()); got != want {
		t.Errorf("a send and three copies count as %d bytes, want %d", got, want)
	}
}
