package replica

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/spoolraft/spoolraft/cluster/internal/lifecycle"
	"github.com/spoolraft/spoolraft/cluster/storage"
)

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
	w := snapshotThrottle{dir, stop}.writer(sink)
	defer w.close()
	if w.file == nil {
		t.Error("the writer does not find the file to fsync")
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
	for range 100 { // Repeat, because a write may still succeed: if its pause is already over, its select can choose the timer instead of stop.
		if _, err := w.Write(want[:pieceBytes]); err != nil {
			if !errors.Is(err, lifecycle.ErrClosing) {
				t.Error(err)
			}
			return
		}
	}
	t.Error("a node that is stopping continues its snapshot")
}
