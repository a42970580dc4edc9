package replica

import (
	"bytes"
	"io"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/cluster/backlog"
	"github.com/spoolraft/spoolraft/cluster/storage"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/snapshot"
)

// The test truncates a snapshot at every byte, and corrupts every byte. Each time, the old
// state stays intact, and the node fails with a reason and applies no more entries.
func TestABrokenRestoreLeavesTheStateAsItWas(t *testing.T) {
	t.Parallel()
	const ours = "c1"
	good, foreign := saved(t, testMachine(ours, 20)), saved(t, testMachine("c2", 20))
	restore := func(data []byte) (r *Replica, was *fsm.Machine, fatal, err error) {
		was = testMachine(ours, 3)
		r = New(Config{
			ClusterID: func() string { return ours }, Clock: time.Now, Fatal: func(e error) { fatal = e },
			Payloads: emptyBacklog(t), Crowded: func() bool { return false },
		})
		r.m = was
		r.index.Store(was.AppliedIndex())
		err = r.Restore(io.NopCloser(bytes.NewReader(data)))
		return r, was, fatal, err
	}
	hash := testMachine(ours, 3).Hash()
	broken := [][]byte{foreign}
	for i := range good {
		flipped := slices.Clone(good)
		flipped[i] ^= 1
		broken = append(broken, good[:i], flipped)
	}
	for i, data := range broken {
		r, was, fatal, err := restore(data)
		if err == nil || fatal == nil {
			t.Fatalf("broken snapshot %d: error %v, the node failed with %v", i, err, fatal)
		}
		if r.m != was || r.m.Hash() != hash || r.index.Load() != was.AppliedIndex() {
			t.Fatalf("broken snapshot %d changed the state", i)
		}
		if _, err := r.Snapshot(); err == nil {
			t.Fatalf("a node that failed on broken snapshot %d still took a snapshot", i)
		}
	}
	r, _, fatal, err := restore(good)
	if err != nil || fatal != nil || r.m.Hash() != testMachine(ours, 20).Hash() {
		t.Errorf("a whole snapshot: error %v, fatal error %v, digest %x", err, fatal, r.m.Hash())
	}
}

// testMachine returns a cluster's state machine with some messages and keys.
func testMachine(clusterID string, messages int) *fsm.Machine {
	m := fsm.New()
	window := fsm.Patch{Set: fsm.FieldDedupWindow, To: fsm.Settings{DedupWindowSeconds: 3600}}
	cmds := []fsm.Command{
		{Op: fsm.OpInit, ClusterID: clusterID},
		{Op: fsm.OpCreateQueue, Spool: fsm.DefaultSpool, Queue: "q", Patch: window},
	}
	for i := range messages {
		cmds = append(cmds, keyed("q", key(i), "payload "+key(i)))
	}
	m.Apply(7, fsm.Batch{NowMs: 1_000, Commands: cmds})
	return m
}

func saved(t *testing.T, m *fsm.Machine) []byte {
	t.Helper()
	var b bytes.Buffer
	if err := snapshot.Write(&b, m.Image()); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

func emptyBacklog(t *testing.T) *backlog.Store {
	t.Helper()
	s, err := backlog.Open(filepath.Join(t.TempDir(), storage.BacklogDir), 0)
	if err != nil {
		t.Fatal(err)
	}
	return s
}
