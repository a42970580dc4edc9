package storage

import (
	"bufio"
	"cmp"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/hashicorp/raft"
	"github.com/hashicorp/raft-wal/segment"
	"github.com/hashicorp/raft-wal/types"

	"github.com/spoolraft/spoolraft/internal/disk/durable"
	"github.com/spoolraft/spoolraft/internal/disk/pinned"
	"github.com/spoolraft/spoolraft/internal/disk/rawdisk"
	"github.com/spoolraft/spoolraft/snapshot"
)

const (
	scrubBytes = dropStepBytes // how much of a Bolt log is read between two pauses
	// Other files are read through a buffer that lasts for the whole pass. On a small node that is full, a larger one
	// would take the memory of the small queues.
	scrubBufferBytes = 128 << 10
	// If the Raft log is stored in Bolt, each entry counts as at least minEntryCost bytes toward the scrub
	// rate, so that the rate also limits the work of reading many small entries.
	minEntryCost = 16 << 10
)

// Scrub checks the data that a restart would need: the newest snapshot, and the log from that snapshot up
// to the applied index. If a file is damaged or missing, Scrub requests a new snapshot. The new snapshot
// is written from the state in memory, and replaces both the old snapshot and the log entries after it.
// Scrub calls pause after each block of data, and stops if pause returns false.
func (s *Directory) Scrub(applied uint64, pause func(bytes int64) bool) {
	if s.CheckFiles(applied) != nil {
		return
	}
	s.Snapshots.scrub(s.Log.Snapshot(), pause)
	if s.Log.wal != nil {
		s.scrubSegments(applied, pause)
	} else if s.Log.bolt.scrub(applied, pause) {
		if err := s.scrubEntries(applied, pause); err != nil {
			s.Log.abandon(s.Log.Path, err)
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
func (s *Directory) scrubSegments(applied uint64, pause func(bytes int64) bool) {
	s.checkSegments(applied, func(path string, entries uint64) error {
		r := &scrubReader{path: path, pause: pause}
		if err := checkSegment(bufio.NewReaderSize(r, scrubBufferBytes), entries); !r.stopped {
			return err
		}
		return fs.SkipAll
	})
}

// checkSegments calls check for each file that a start would need, with the number of entries from its first to
// the applied one. If check returns an error other than [fs.SkipAll], the log's files are abandoned.
func (s *Directory) checkSegments(applied uint64, check func(path string, entries uint64) error) {
	list := s.Log.wal.list
	// A sealed segment that the snapshot covers, or is about to cover, need not be checked, because a starting
	// node drops such a segment if it cannot open it.
	needed := func(info types.SegmentInfo) bool {
		if info.SealTime.IsZero() {
			return !s.Log.mustSeal.Load()
		}
		return info.MaxIndex > max(s.Log.Snapshot().Index, s.Log.Abandoned())
	}
	for _, info := range list.segments() {
		last, err := s.Log.LastIndex()
		if last = min(last, applied); err != nil || last < info.BaseIndex || !needed(info) {
			continue
		}
		path := filepath.Join(s.Log.Path, segment.FileName(info))
		stillNeeded := func(now types.SegmentInfo) bool { return now.ID == info.ID && needed(now) }
		switch err := check(path, last-info.BaseIndex+1); {
		case err == fs.SkipAll, err != nil && s.home.Check() != nil: // Without its directory, the log could not begin a new file.
			return
		case err != nil && !inconclusive(err) && slices.ContainsFunc(list.segments(), stillNeeded):
			s.Log.abandon(path, err)
			return
		}
	}
}

// checkFiles requests a new snapshot if the stored one lacks a file, or its metadata is damaged.
func (s *snapshotStore) checkFiles(stored *raft.SnapshotMeta) {
	_, _ = s.List() // This reports any other snapshot that a start would reject.
	if stored.Index == 0 {
		return
	}
	meta := filepath.Join(s.Dir, stored.ID, snapshotMetaFile)
	rawdisk.Evict(meta)
	if _, err := readSnapshotMeta(meta); err != nil {
		s.unreadable(stored.ID, err)
	} else if err := mustExist(StatePath(s.Dir, stored.ID), true); err != nil {
		s.unreadable(stored.ID, err)
	}
}

// scrub requests a new snapshot if the state of the stored one is damaged.
func (s *snapshotStore) scrub(stored *raft.SnapshotMeta, pause func(bytes int64) bool) {
	r := &scrubReader{path: StatePath(s.Dir, stored.ID), pause: pause}
	if stored.Index > 0 && !snapshot.Intact(bufio.NewReaderSize(r, scrubBufferBytes)) && !r.stopped {
		s.unreadable(stored.ID, cmp.Or(r.err, errors.New("it fails its checksums")))
	}
}

// restoreDir creates a subdirectory of the data directory again, if it was deleted.
func restoreDir(home pinned.Dir, path string) error {
	if err := home.Check(); err != nil {
		return err
	}
	return durable.MakeDir(path)
}

// scrubReader reads a file for the scrubber. It reopens the file for each read, so that a slow pass does
// not keep a replaced file on the disk.
type scrubReader struct {
	path    string
	pause   func(bytes int64) bool
	at      int64
	dropped int64 // the offset up to which the file has been dropped from the page cache
	err     error // the I/O error of the last read
	stopped bool
}

func (r *scrubReader) Read(b []byte) (int, error) {
	f, err := os.Open(r.path)
	if err != nil {
		r.err = err
		return 0, err
	}
	for r.dropped < r.at+int64(len(b)) { // Read from the disk, and not from the page cache.
		DropCachedPages(f, r.dropped, dropStepBytes)
		r.dropped += dropStepBytes
	}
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
