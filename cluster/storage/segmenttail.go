package storage

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/hashicorp/raft-wal/segment"
	"github.com/hashicorp/raft-wal/types"

	"github.com/spoolraft/spoolraft/internal/disk/rawdisk"
)

// tailKeeper repairs the last segment at startup. Without it, raft-wal v0.4.1 would open the log but
// fail later, in these cases:
//
//   - The process ended after it filled a segment, but before it listed the segment as sealed. The
//     WAL would reject every write ("segment is sealed").
//   - A power loss or a full disk cut off the write that filled the segment. The WAL would also
//     reject every write.
//   - A write was left unfinished. Its remains would be read as entries once the log reached them.
//
// It repairs in place, because a node must be able to start on a full disk.
type tailKeeper struct {
	dir   string
	files types.VFS
	mark  *logMark
	// covered is the index of the last entry that the newest snapshot includes.
	covered uint64
}

var errLostEntries = errors.New("entries that were fsynced are missing")

// settle repairs the last segment, and returns the list of segments that the WAL must use. If the last
// segment has lost entries that the snapshot covers, settle keeps the entries before the loss, and
// represents the lost entries as a segment that has no file.
func (t tailKeeper) settle(state types.PersistentState, commit func(types.PersistentState) error) (types.PersistentState, error) {
	n := len(state.Segments) - 1
	if n < 0 || !state.Segments[n].SealTime.IsZero() {
		return state, nil
	}
	info := state.Segments[n]
	last, indexStart, err := t.repair(info)
	marked, _ := t.mark.Get()
	lost := !fromDisk(err) && max(last, info.MinIndex-1) < marked && marked <= t.covered
	switch {
	case lost && last < info.MinIndex:
		last, indexStart, err = info.MinIndex-1, 0, nil
	case lost && indexStart == 0:
		indexStart, err = t.seal(info)
	}
	if errors.Is(err, os.ErrNotExist) || err == errLostEntries {
		return state, nil // If the file is missing, the WAL library creates it. [checkedLog.verify] reports any lost entries.
	}
	if err != nil {
		return state, asDamage(filepath.Join(t.dir, segment.FileName(info)), "it cannot be opened", err)
	}
	if indexStart == 0 && !lost {
		return state, nil
	}
	state.Segments = slices.Clone(state.Segments[:n])
	add := func(first, last uint64, sealed time.Time) {
		state.Segments = append(state.Segments, types.SegmentInfo{
			ID: state.NextSegmentID, BaseIndex: first, MinIndex: first, MaxIndex: last, Codec: info.Codec, CreateTime: time.Now(), SealTime: sealed, SizeLimit: info.SizeLimit,
		})
		state.NextSegmentID++
	}
	if indexStart > 0 {
		info.MaxIndex, info.IndexStart, info.SealTime = last, indexStart, time.Now()
		state.Segments = append(state.Segments, info)
	}
	if lost {
		add(last+1, marked, time.Now())
		last = marked
	}
	add(last+1, 0, time.Time{})
	return state, commit(state)
}

// seal closes a repaired segment to further writes by appending its table of entry offsets. It returns the
// file offset of that table.
func (t tailKeeper) seal(info types.SegmentInfo) (indexStart uint64, err error) {
	tail, err := segment.NewFiler(t.dir, t.files).RecoverTail(info)
	if err != nil {
		return 0, err
	}
	indexStart, err = tail.ForceSeal()
	return indexStart, errors.Join(err, tail.Close())
}

// repair erases everything after the last complete write of a segment. It returns the Raft index of the
// segment's last entry. If that write filled the segment, repair also returns the file offset of the
// segment's table of entries.
//
// If the segment lacks an entry that was fsynced and that the snapshot does not cover, the segment is
// damaged. repair then changes nothing and returns errLostEntries.
func (t tailKeeper) repair(info types.SegmentInfo) (last, indexStart uint64, err error) {
	files := &tolerantFS{VFS: t.files}
	tail, err := segment.NewFiler(t.dir, readOnlyFS{files}).RecoverTail(info)
	if err != nil {
		return 0, 0, err
	}
	last = tail.LastIndex()
	if err := tail.Close(); err != nil {
		return 0, 0, err
	}
	if files.unread != nil && !t.explains(max(last, info.MinIndex-1)) {
		return 0, 0, files.unread
	}
	if marked, ok := t.mark.Get(); ok && marked > max(last, info.MinIndex-1, t.covered) {
		return 0, 0, errLostEntries
	}
	f, err := t.files.OpenWriter(t.dir, segment.FileName(info))
	if err != nil {
		return 0, 0, err
	}
	defer f.Close()
	var end int64
	if last > 0 {
		if end, indexStart, err = endOfEntries(f, last-info.BaseIndex+1); err != nil {
			return 0, 0, err
		}
	}
	return last, indexStart, erase(f, end)
}

// explains reports whether the mark shows that nothing is lost if an unreadable block ends the log after the entry
// last. Only an exact match does, because the mark lags after a power failure, and the error may be temporary.
func (t tailKeeper) explains(last uint64) bool {
	marked, ok := t.mark.Get()
	isFailedWrite := last == marked // ext4 can refuse to read the blocks that it has failed to write.
	wasRepaired := last < marked && marked == t.covered
	return ok && (isFailedWrite || wasRepaired)
}

// erase overwrites f with zeros from the given offset to its end, one block of len(zeros) bytes at a time.
// It skips blocks that already read as zeros, because they may be holes in a sparse file, and writing to a
// hole would need free disk space.
//
// A reader of the segment stops at the first zeroed block. erase therefore zeroes and fsyncs the blocks in
// ascending order, so that the reader stops at the offset even if a crash leaves later blocks unerased.
func erase(f types.WritableFile, from int64) error {
	piece := make([]byte, len(zeros))
	for at := from; ; at += int64(len(piece)) {
		n, readErr := f.ReadAt(piece, at)
		if !bytes.Equal(piece[:n], zeros[:n]) {
			if _, err := f.WriteAt(zeros[:len(bytes.TrimRight(piece[:n], "\x00"))], at); err != nil {
				return err
			}
			if err := f.Sync(); err != nil {
				return ofFsync(err)
			}
		}
		if rawdisk.Unreadable(readErr) { // The read has ended where the bad block begins.
			_, readErr = f.WriteAt(zeros[:], at+int64(n))
		}
		if readErr == io.EOF {
			return nil
		} else if readErr != nil {
			return readErr
		}
	}
}

// readOnlyFS lets the WAL's recovery code read a segment without being able to change it.
type readOnlyFS struct{ types.VFS }

type readOnlyFile struct{ types.ReadableFile }

// OpenWriter implements types.VFS.
func (r readOnlyFS) OpenWriter(dir, name string) (types.WritableFile, error) {
	f, err := r.OpenReader(dir, name)
	return readOnlyFile{f}, err
}

func (readOnlyFile) WriteAt([]byte, int64) (int, error) { return 0, errors.ErrUnsupported }
func (readOnlyFile) Sync() error                        { return errors.ErrUnsupported }

// tolerantFS reads an unreadable block as zeros, so that the WAL's recovery code takes it for a torn write.
type tolerantFS struct {
	types.VFS
	unread error // the last error that it has hidden
}

type tolerantFile struct {
	types.ReadableFile
	files *tolerantFS
}

// OpenReader implements types.VFS.
func (t *tolerantFS) OpenReader(dir, name string) (types.ReadableFile, error) {
	f, err := t.VFS.OpenReader(dir, name)
	return tolerantFile{f, t}, err
}

func (f tolerantFile) ReadAt(b []byte, offset int64) (int, error) {
	n, err := f.ReadableFile.ReadAt(b, offset)
	if !rawdisk.Unreadable(err) {
		return n, err
	}
	f.files.unread = err
	clear(b[n:])
	return len(b), nil
}
