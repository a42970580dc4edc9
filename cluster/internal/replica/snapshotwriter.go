package replica

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"time"

	"github.com/hashicorp/raft"

	"github.com/spoolraft/spoolraft/cluster/internal/lifecycle"
	"github.com/spoolraft/spoolraft/cluster/storage"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/snapshot"
)

type imageSnapshot struct {
	image     *fsm.Image
	throttle  snapshotThrottle
	persisted func(int64, time.Duration)
	outdated  func() bool // reports whether the node has restored a snapshot from the leader since image was taken
}

// ErrOutdated means that the node restored a snapshot from the leader while it was writing its own, older
// snapshot.
var ErrOutdated = errors.New("the leader has sent a newer snapshot in the meantime")

// Persist implements raft.FSMSnapshot. Raft cancels the sink if it returns an error.
func (s *imageSnapshot) Persist(sink raft.SnapshotSink) error {
	if receiving, ok := sink.(*receivingSink); ok {
		if receiving.to.err != nil {
			return receiving.to.err
		}
		sink = receiving.to.sink
	}
	start := time.Now()
	w := s.throttle.writer(sink)
	defer w.close()
	if err := s.write(w, sink); err != nil {
		return err
	}
	if s.outdated() {
		return ErrOutdated // Saving this outdated snapshot would make Raft treat it as the newest.
	}
	s.persisted(w.written, time.Since(start))
	return nil
}

// write writes the snapshot to w. It refers to the files that hold payloads on disk, instead of including
// their contents. The format of a state without an adopted log version has no such references, and a node
// has such a state while it replays an old log.
func (s *imageSnapshot) write(w io.Writer, sink raft.SnapshotSink) error {
	if to, ok := sink.(*storage.SnapshotSink); ok && s.image.Header().Rules > 0 && s.image.PayloadSizes().Placed > 0 {
		return snapshot.WriteReferring(w, s.image, to.Files)
	}
	return snapshot.Write(w, s.image)
}

// Release implements raft.FSMSnapshot.
func (s *imageSnapshot) Release() {}

// snapshotThrottle creates the writers that throttle a node's snapshots.
type snapshotThrottle struct {
	dataDir string
	stop    <-chan struct{}
}

const (
	pieceBytes       = 512 << 10
	piecePauseFactor = 3
)

// throttledWriter writes a snapshot in pieces. It fsyncs each piece, so that an fsync of the log never waits
// for more than one piece. After each piece it pauses for piecePauseFactor times as long as the piece
// took, so that a snapshot uses at most a quarter of a core and a quarter of the disk's time.
type throttledWriter struct {
	snapshotThrottle
	sink    raft.SnapshotSink
	file    *os.File // the sink's file, or nil if it has none
	written int64
	piece   int64
	begun   time.Time
}

func (p snapshotThrottle) writer(sink raft.SnapshotSink) *throttledWriter {
	w := &throttledWriter{snapshotThrottle: p, sink: sink, begun: time.Now()}
	if f, err := os.OpenFile(storage.StatePath(filepath.Join(p.dataDir, storage.SnapshotsDir), sink.ID()+".tmp"), os.O_WRONLY, 0); err == nil {
		w.file = f
	}
	return w
}

func (w *throttledWriter) Write(b []byte) (int, error) {
	n, err := w.sink.Write(b)
	w.written += int64(n)
	if w.piece += int64(n); err != nil || w.piece < pieceBytes {
		return n, err
	}
	if w.file != nil {
		if err := w.file.Sync(); err != nil {
			return n, err
		}
		// The kernel can reuse the dropped pages for the next part of the snapshot, which is much cheaper than
		// allocating new ones.
		storage.DropCachedPages(w.file, 0, w.written)
	}
	select {
	case <-time.After(piecePauseFactor * time.Since(w.begun)):
	case <-w.stop:
		return n, lifecycle.ErrClosing
	}
	w.piece, w.begun = 0, time.Now()
	return n, nil
}

func (w *throttledWriter) close() {
	if w.file != nil {
		w.file.Close()
	}
}
