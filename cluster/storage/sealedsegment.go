package storage

import (
	"path/filepath"
	"sync/atomic"

	"github.com/hashicorp/raft-wal/segment"
	"github.com/hashicorp/raft-wal/types"
)

// segmentFiler wraps raft-wal's filer so that a sealed segment is served by a reader. The WAL
// would otherwise keep the writer of every segment, each with a buffer as large as its largest
// write.
type segmentFiler struct {
	*segment.Filer
	files  types.VFS
	staged *stagedEntries
	lost   *lostSegments
}

// lostSegments lets a node start although it cannot open some sealed segments, provided that its snapshot
// covers them. The lost segments become a gap in the log. The entries before the gap are kept, because the
// log holds a second copy of recently sent payloads. If a payload file is damaged, that copy may be the
// last good one.
type lostSegments struct {
	dir     string
	covered uint64 // the last entry of the newest snapshot
	last    uint64 // the last entry of the segments that cannot be opened, or 0
}

// Open implements types.SegmentFiler. The WAL calls it only at startup, for the oldest segment first.
func (f segmentFiler) Open(info types.SegmentInfo) (types.SegmentReader, error) {
	r, err := f.openSealed(info)
	switch {
	case err == nil:
		return r, nil
	case !isDamage(err) || info.MaxIndex > f.lost.covered:
		return nil, asDamage(filepath.Join(f.lost.dir, segment.FileName(info)), "it cannot be opened", err)
	}
	f.lost.last = info.MaxIndex
	return gap{}, nil
}

// openSealed lets the library check a segment's header, and then opens the file for a [sealedReader].
func (f segmentFiler) openSealed(info types.SegmentInfo) (types.SegmentReader, error) {
	checked, err := f.Filer.Open(info)
	if err != nil {
		return nil, err
	}
	defer checked.Close()
	file, err := f.files.OpenReader(f.lost.dir, segment.FileName(info))
	return sealedReader{file, info}, err
}

// gap is an empty segment that stands in for a sealed segment that cannot be opened, but whose entries the
// newest snapshot covers.
type gap struct{}

func (gap) GetLog(uint64) (*types.PooledBuffer, error) { return nil, types.ErrNotFound }
func (gap) Close() error                               { return nil }

// Create implements types.SegmentFiler.
func (f segmentFiler) Create(info types.SegmentInfo) (types.SegmentWriter, error) {
	return f.tail(info, f.Filer.Create)
}

// RecoverTail implements types.SegmentFiler.
func (f segmentFiler) RecoverTail(info types.SegmentInfo) (types.SegmentWriter, error) {
	return f.tail(info, f.Filer.RecoverTail)
}

func (f segmentFiler) tail(info types.SegmentInfo, open func(types.SegmentInfo) (types.SegmentWriter, error)) (types.SegmentWriter, error) {
	w, err := open(info)
	if err != nil {
		return nil, err
	}
	s := &tailSegment{filer: f, info: info}
	s.now.Store(&segmentAccess{w, w})
	return s, nil
}

// tailSegment is a segment that was opened for writing. It may have been sealed since.
type tailSegment struct {
	filer segmentFiler
	info  types.SegmentInfo
	now   atomic.Pointer[segmentAccess]
}

type segmentAccess struct {
	types.SegmentReader
	writer types.SegmentWriter // nil once the segment is sealed
}

// Append implements types.SegmentWriter.
func (s *tailSegment) Append(entries []types.LogEntry) error {
	switch w := s.now.Load().writer; {
	case w == nil:
		return types.ErrSealed
	case len(s.filer.staged.entries) > 0:
		return w.Append(s.filer.staged.replace(entries))
	case w.LastIndex() == 0:
		// With no staged entries, this write is only a request from [stagingWAL.seal] to seal the segment. The
		// default case does that, but an empty segment cannot be sealed.
		return nil
	default:
		_, err := w.ForceSeal()
		return err
	}
}

// Sealed implements types.SegmentWriter.
func (s *tailSegment) Sealed() (sealed bool, indexStart uint64, err error) {
	w := s.now.Load().writer
	if w == nil {
		return true, s.info.IndexStart, nil
	}
	if sealed, indexStart, err = w.Sealed(); sealed && err == nil {
		s.complete(w, indexStart)
	}
	return sealed, indexStart, err
}

// ForceSeal implements types.SegmentWriter.
func (s *tailSegment) ForceSeal() (indexStart uint64, err error) {
	w := s.now.Load().writer
	if w == nil {
		return s.info.IndexStart, nil
	}
	if indexStart, err = w.ForceSeal(); err == nil {
		s.complete(w, indexStart)
	}
	return indexStart, err
}

// complete replaces the writer of a sealed segment with a reader. It does not close the writer, because an
// fsync or a read may still be using the writer's file. The garbage collector closes that file later. If
// no reader can be opened, the writer stays in use.
func (s *tailSegment) complete(w types.SegmentWriter, indexStart uint64) {
	info := s.info
	info.IndexStart, info.MaxIndex = indexStart, w.LastIndex()
	if r, err := s.filer.Filer.Open(info); err == nil {
		s.info = info
		s.now.Store(&segmentAccess{r, nil})
	}
}

// LastIndex implements types.SegmentWriter.
func (s *tailSegment) LastIndex() uint64 {
	if w := s.now.Load().writer; w != nil {
		return w.LastIndex()
	}
	return s.info.MaxIndex
}

// GetLog implements types.SegmentReader.
func (s *tailSegment) GetLog(index uint64) (*types.PooledBuffer, error) {
	return s.now.Load().GetLog(index)
}

// Close implements io.Closer.
func (s *tailSegment) Close() error { return s.now.Load().Close() }
