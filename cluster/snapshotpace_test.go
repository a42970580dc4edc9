package cluster

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/spoolraft/spoolraft/backlog"
	"github.com/spoolraft/spoolraft/cluster/storage"
	"github.com/spoolraft/spoolraft/fsm"
)

func TestSnapshotTurn(t *testing.T) {
	const limit = 100
	for name, c := range map[string]struct {
		free, rank int
		grown      int64
		want       bool
	}{
		"the first goes at once":       {1, 0, limit, true},
		"the second waits":             {2, 1, limit, false},
		"but not for ever":             {3, 1, limit, true},
		"one at a time":                {0, 0, limit, false},
		"unless the log grows too far": {0, 2, limit + limit/2, true},
	} {
		if got := snapshotTurn(c.free, c.rank, c.grown, limit); got != c.want {
			t.Errorf("%s: %v", name, got)
		}
	}
}

// savedSink is a snapshot sink in memory.
type savedSink struct {
	bytes.Buffer
	id string
}

func (s *savedSink) ID() string    { return s.id }
func (s *savedSink) Cancel() error { return nil }
func (s *savedSink) Close() error  { return nil }

var _ raft.SnapshotSink = (*savedSink)(nil)

// The paced writer writes the whole snapshot while the node runs, and fails once the node
// stops.
func TestSnapshotsAreWrittenInPieces(t *testing.T) {
	dir := t.TempDir()
	sink := &savedSink{id: "2-7-1"}
	if err := os.MkdirAll(filepath.Join(dir, storage.SnapshotsDir, sink.id+".tmp"), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, storage.SnapshotsDir, sink.id+".tmp", "state.bin"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	stop := make(chan struct{})
	w := pace{dir, stop}.writer(sink)
	defer w.close()
	if w.file == nil {
		t.Error("it does not find the file to flush")
	}
	const write = pieceBytes / 4
	want := bytes.Repeat([]byte("0123456789abcdef"), 3*pieceBytes/16)
	for b := want; len(b) > 0; b = b[write:] {
		if _, err := w.Write(b[:write]); err != nil {
			t.Fatal(err)
		}
	}
	if !bytes.Equal(sink.Bytes(), want) || w.written != int64(len(want)) {
		t.Errorf("%d bytes arrived of %d, and %d were counted", sink.Len(), len(want), w.written)
	}
	close(stop)
	for range 100 { // Repeat, because the pause may end before the writer sees the stop.
		if _, err := w.Write(want[:pieceBytes]); err != nil {
			if !errors.Is(err, errNodeClosing) {
				t.Error(err)
			}
			return
		}
	}
	t.Error("a node that stops goes on with its snapshot")
}

func TestEarlySnapshotWhenIdle(t *testing.T) {
	const minBytes = 64 << 20
	for _, c := range []struct {
		name                   string
		bytes, perCheck, limit int64
		want                   bool
	}{
		{"idle after a burst", 200 << 20, 0, 800 << 20, true},
		{"a trickle after a burst", 200 << 20, 100, 800 << 20, true},
		{"400 small sends a second", 200 << 20, 400 * 50, 800 << 20, false},
		{"little log beside a large snapshot", 80 << 20, 0, 800 << 20, false},
		{"less log than is ever worth a snapshot", 30 << 20, 0, minBytes, false},
	} {
		var idle idleDetector
		got := false
		for i := range int64(restChecks + 1) {
			if got {
				t.Errorf("%s: due after only %d checks", c.name, i)
			}
			got = idle.due(growth{bytes: c.bytes + i*c.perCheck, limit: c.limit}, minBytes)
		}
		if got != c.want {
			t.Errorf("%s: due: %t", c.name, got)
		}
	}
}

// TestSingleSendsCostNoMoreSnapshotsThanBatches counts the sends until a snapshot is due.
func TestSingleSendsCostNoMoreSnapshotsThanBatches(t *testing.T) {
	t.Parallel()
	const snapshotBytes = 64 << 10
	sendsUntilDue := func(batch int) (sends int) {
		n := newCluster(t, 1, func(_ string, cfg *Config) {
			cfg.tuning.diskSpace = func(string) (uint64, uint64, error) { return 1 << 40, 1 << 40, nil }
		}).leader()
		makeQueue(t, n, "q")
		s := &snapshotter{store: n.store, replica: n.replica, compactor: backlog.NewCompactor(n.replica.backlog), disk: n.capacity.disk}
		s.noteSnapshot(n.store.Log.Bytes.Load(), n.replica.payloadMark())
		s.last.size = snapshotBytes
		send := fsm.Command{Op: fsm.OpSend, Spool: fsm.DefaultSpool, Queue: "q", Payload: strings.Repeat(".", 256)}
		for g := s.measure(); g.bytes < g.limit; g = s.measure() {
			sends += len(n.DoAll(within(t), slices.Repeat([]fsm.Command{send}, batch)))
		}
		return sends
	}
	single, batched := sendsUntilDue(1), sendsUntilDue(20)
	t.Logf("snapshots write %d bytes for each single send, and %d for each in a batch", snapshotBytes/single, snapshotBytes/batched)
	if single < batched*9/10 {
		t.Errorf("a snapshot is due after %d single sends, but after %d in batches", single, batched)
	}
}
