package storage

import (
	"bufio"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"

	"github.com/hashicorp/raft"
	"github.com/hashicorp/raft-wal/segment"
	"github.com/hashicorp/raft-wal/types"

	"github.com/spoolraft/spoolraft/durable"
	"github.com/spoolraft/spoolraft/snapshot"
)

const (
	scrubBytes = dropStepBytes // the bytes read between two pauses
	// If the Raft log is stored in Bolt, each entry counts as at least minEntryCost bytes toward the scrub
	// rate, so that the rate also limits the work of reading many small entries.
	minEntryCost = 16 << 10
)

// Scrub checks the data that a restart would need: the newest snapshot, and the log from that snapshot up
// to the applied index. If a file is damaged or missing, Scrub requests a new snapshot. The new snapshot
// is written from the state in memory, and replaces both the old snapshot and the log entries after it.
// Scrub calls pause after each block of data, and stops if pause returns false.
func (s *Directory) Scrub(applied uint64, pause func(bytes int64) bool) {
	s.Snapshots.scrub(s.Log.Snapshot(), pause)
	scrubLog, irreplaceable := s.scrubSegments, []string{IdentityFile, votesFile}
	if s.Log.wal == nil {
		scrubLog, irreplaceable = s.scrubEntries, append(irreplaceable, BoltFile)
	}
	if err := scrubLog(applied, pause); err != nil {
		s.Log.log.Error("a part of the log on this node's disk cannot be read; the node will take a snapshot that replaces it. Check the disk", "error", err)
		s.Log.abandon()
		s.Snapshots.renew()
	}
	for _, name := range irreplaceable {
		if _, err := os.Stat(filepath.Join(s.dir, name)); errors.Is(err, os.ErrNotExist) {
			s.Log.log.Error("a file was deleted from the data directory, so this node cannot start again. Take a backup now, and then replace the node", "error", err)
		}
	}
}

// scrubEntries checks a Bolt log by reading its entries. Bolt maps the log into memory, so this check
// cannot bypass the page cache.
func (s *Directory) scrubEntries(applied uint64, pause func(bytes int64) bool) error {
	// Skip the entries that the newest snapshot covers, even if that snapshot is taken during the pass.
	next := func(index uint64) uint64 { return max(index, s.Log.Snapshot().Index) + 1 }
	for index, cost := next(0), int64(0); index <= applied; index = next(index) {
		var l raft.Log
		if err := s.Log.Read(index, &l); err != nil && next(0) <= index {
			return err
		}
		if cost += max(int64(len(l.Data)), minEntryCost); cost >= scrubBytes {
			if !pause(cost) {
				break
			}
			cost = 0
		}
	}
	return nil
}

// scrubSegments checks the WAL's files. It opens them by name, as a starting node would, because reading
// through the open WAL would hide damage. The open WAL can still read a file that was deleted. It also has
// the offsets of its last segment's entries in memory, whereas a starting node must find them by scanning
// the file.
func (s *Directory) scrubSegments(applied uint64, pause func(bytes int64) bool) error {
	list := s.Log.wal.list
	if damage, err := list.restore(); err != nil {
		s.Log.log.Error("the list of the log's files is damaged and cannot be written again, so this node cannot start again. Check the disk, and take a backup now", "error", errors.Join(damage, err))
	} else if damage != nil {
		s.Log.log.Error("the list of the log's files was damaged; the node has written it again. Check the disk", "error", damage)
	}
	// A sealed segment that the snapshot covers need not be checked, because a starting node drops such a
	// segment if it cannot open it.
	needed := func(info types.SegmentInfo) bool {
		if info.SealTime.IsZero() {
			return !s.Log.mustSeal.Load()
		}
		return info.MaxIndex > s.Log.Snapshot().Index
	}
	for _, info := range list.segments() {
		last, err := s.Log.LastIndex()
		if last = min(last, applied); err != nil || last < info.BaseIndex || !needed(info) {
			continue
		}
		r := &scrubReader{path: filepath.Join(s.Log.Path, segment.FileName(info)), pause: pause}
		err = checkSegment(bufio.NewReaderSize(r, scrubBytes), last-info.BaseIndex+1)
		if r.stopped {
			break
		}
		if err != nil && slices.ContainsFunc(list.segments(), func(now types.SegmentInfo) bool { return now.ID == info.ID && needed(now) }) {
			return &os.PathError{Op: "check", Path: r.path, Err: err}
		}
	}
	return nil
}

// scrub checks the newest snapshot on disk. The parameter stored describes the last snapshot that this
// node wrote. If the snapshot on disk is missing, damaged or older than that, scrub requests a new one.
func (s *snapshotStore) scrub(stored *raft.SnapshotMeta, pause func(bytes int64) bool) {
	metas, err := s.List()
	if err != nil || stored.Index == 0 {
		return
	}
	if len(metas) == 0 || metas[0].Index < stored.Index {
		s.unreadable(stored.ID, errors.Join(os.ErrNotExist, restoreDir(s.Dir)))
		return
	}
	id := metas[0].ID
	r := &scrubReader{path: StatePath(s.Dir, id), pause: pause}
	if snapshot.Intact(bufio.NewReaderSize(r, scrubBytes)) || r.stopped {
		return
	}
	if metas, err := s.List(); err == nil && len(metas) > 0 && metas[0].ID == id {
		s.unreadable(id, errors.Join(r.err, errors.New("it fails its checksums")))
	}
}

// restoreDir creates a subdirectory of the data directory again, if it was deleted.
func restoreDir(path string) error {
	if err := os.Mkdir(path, 0o700); err != nil && !errors.Is(err, os.ErrExist) {
		return err
	}
	return durable.SyncDir(filepath.Dir(path))
}

// scrubReader reads a file for the scrubber. It reopens the file for each read, so that a slow pass does
// not keep a replaced file on the disk.
type scrubReader struct {
	path    string
	pause   func(bytes int64) bool
	at      int64
	err     error // the I/O error of the last read
	stopped bool
}

func (r *scrubReader) Read(b []byte) (int, error) {
	f, err := os.Open(r.path)
	if err != nil {
		r.err = err
		return 0, err
	}
	DropCachedPages(f, r.at, int64(len(b))) // Read from the disk, and not from the page cache.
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
