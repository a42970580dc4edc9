package storage

import (
	"bufio"
	"errors"
	"io"
	"os"

	"github.com/hashicorp/raft"

	"github.com/spoolraft/spoolraft/snapshot"
)

const (
	scrubBytes = 1 << 20 // are read between two pauses
	// minEntryCost is charged for a log entry, so that the rate also bounds the cost of small ones.
	minEntryCost = 16 << 10
)

// Scrub reads what a restart would need: the newest snapshot, and the log from there up to the
// applied index. If either is damaged, it asks for a new snapshot, which replaces both with the
// state in memory. It calls pause after each stretch, and stops if that reports false.
func (s *Directory) Scrub(applied uint64, pause func(bytes int64) bool) {
	metas, err := s.Snapshots.List()
	if err != nil {
		return
	}
	if len(metas) == 0 || s.Snapshots.scrub(metas[0].ID, pause) {
		s.scrubLog(applied, pause)
	}
}

func (s *Directory) scrubLog(applied uint64, pause func(bytes int64) bool) {
	// A snapshot that is taken meanwhile makes the entries before it unnecessary.
	next := func(index uint64) uint64 { return max(index, s.Log.base.Load().Index) + 1 }
	for index, cost := next(0), int64(0); index <= applied; index = next(index) {
		var l raft.Log
		if err := s.Log.Read(index, &l); err != nil && next(0) <= index {
			s.Snapshots.log.Error("a log entry on this node's disk cannot be read; the node will take a snapshot that replaces it. Check the disk", "error", err)
			s.Snapshots.renew()
			return
		}
		if cost += max(int64(len(l.Data)), minEntryCost); cost >= scrubBytes {
			if !pause(cost) {
				return
			}
			cost = 0
		}
	}
}

// scrub reports whether it has read the whole snapshot and found it intact.
func (s *snapshotStore) scrub(id string, pause func(bytes int64) bool) bool {
	r := &scrubReader{path: StatePath(s.Dir, id), pause: pause}
	if snapshot.Intact(bufio.NewReaderSize(r, scrubBytes)) {
		return true
	}
	if metas, err := s.List(); !r.stopped && err == nil && len(metas) > 0 && metas[0].ID == id {
		s.unreadable(id, errors.Join(r.err, errors.New("it fails its checksums")))
	}
	return false
}

// scrubReader opens a file for each read, so that a slow pass does not keep a replaced snapshot on
// the disk.
type scrubReader struct {
	path    string
	pause   func(bytes int64) bool
	at      int64
	err     error // of the disk
	stopped bool
}

func (r *scrubReader) Read(b []byte) (int, error) {
	f, err := os.Open(r.path)
	if err != nil {
		r.err = err
		return 0, err
	}
	dropCachedPages(f, r.at, int64(len(b))) // The disk is to be checked, not the page cache.
	n, err := f.ReadAt(b, r.at)
	f.Close()
	if r.at += int64(n); err != io.EOF {
		r.err = err
	}
	if r.stopped = !r.pause(int64(n)); r.stopped {
		return 0, io.EOF
	}
	return n, err
}
