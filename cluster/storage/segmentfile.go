package storage

import (
	"errors"
	"io/fs"
	"syscall"

	"github.com/hashicorp/raft-wal/types"
)

const (
	// If a write and the average of about recentWrites writes have less than smallWriteBytes, the next
	// zeroAheadBytes of the file are filled with zeros, unless the write ended within the range that was already
	// zeroed. This makes fsyncs cheaper; see [segmentFile].
	recentWrites    = 8
	smallWriteBytes = 32 << 10
	zeroAheadBytes  = 256 << 10
	// dropStepBytes is the unit in which fsynced data is dropped from the page cache. It is a multiple of the
	// kernel's largest page size, because the kernel drops only whole pages.
	dropStepBytes = 2 << 20
)

var zeros [smallWriteBytes]byte

// segmentFS opens the WAL's files as [segmentFile].
type segmentFS struct{ types.VFS }

// Create implements types.VFS.
func (s segmentFS) Create(dir, name string, size uint64) (types.WritableFile, error) {
	return newSegmentFile(s.VFS.Create(dir, name, size))
}

// OpenWriter implements types.VFS.
func (s segmentFS) OpenWriter(dir, name string) (types.WritableFile, error) {
	return newSegmentFile(s.VFS.OpenWriter(dir, name))
}

// osFile is what the WAL's file system returns.
type osFile interface {
	types.WritableFile
	syscall.Conn
	Stat() (fs.FileInfo, error)
	Truncate(size int64) error
}

// segmentFile makes appending to a segment cheaper, and does not change what the segment holds. It uses
// three techniques:
//
//   - It syncs without the file's times, whose update would cost a commit of the file system's journal.
//   - It writes zeros ahead of small entries. The first write to a preallocated block changes the file's
//     metadata, which the fsync must then write too. With the zeros, one fsync writes that metadata for
//     many entries. A small entry among large ones gets no zeros, because the next would overwrite them.
//   - It drops fsynced data from the kernel's page cache, because only a follower that is far behind needs
//     that data. The kernel then reuses a few pages, which on a virtual machine is much cheaper than
//     allocating new pages. The data is dropped in small steps, because dropping a whole segment at once
//     would delay sends.
//
// They rely on the WAL only appending, and starting no write before the previous write is fsynced.
type segmentFile struct {
	osFile
	size    int64 // the file's size, which includes preallocated space
	end     int64 // the end of the last write
	zeroed  int64 // the end of the zeros that were written ahead of the entries
	dropped int64
	named   bool // whether the WAL's own Sync has succeeded, which also makes the file's name durable

	meanWrite int // a moving average of the writes' sizes
}

func newSegmentFile(f types.WritableFile, err error) (types.WritableFile, error) {
	if err != nil {
		return nil, err
	}
	file := f.(osFile)
	info, err := file.Stat()
	if err != nil {
		file.Close()
		return nil, err
	}
	return &segmentFile{osFile: file, size: info.Size()}, nil
}

// WriteAt implements types.WritableFile.
func (f *segmentFile) WriteAt(b []byte, off int64) (int, error) {
	// After a write that extends a file, XFS reserves up to twice the file's size for further ones.
	if end := off + int64(len(b)); end > f.size && f.Truncate(end) == nil {
		f.size = end
	}
	n, err := f.osFile.WriteAt(b, off)
	// Erase the partial write. Otherwise its remains would follow a later, shorter write, and would
	// be read as entries.
	if IsNoSpace(err) {
		return n, errors.Join(err, erase(f.osFile, off))
	}
	f.end = off + int64(n)
	f.meanWrite += (n - f.meanWrite) / recentWrites
	writesAreSmall := max(n, f.meanWrite) < smallWriteBytes
	if err == nil && writesAreSmall && f.end > f.zeroed {
		f.zeroAhead()
	}
	return n, err
}

// zeroAhead writes zeros after the last write, so that later small writes into that range are cheaper to
// fsync (see [segmentFile]). It ignores errors, because preallocated space reads as zeros anyway.
func (f *segmentFile) zeroAhead() {
	f.zeroed = min(f.end+zeroAheadBytes, f.size)
	for at := f.end; at < f.zeroed; at += smallWriteBytes {
		if _, err := f.osFile.WriteAt(zeros[:min(smallWriteBytes, f.zeroed-at)], at); err != nil {
			return
		}
	}
}

// Sync implements types.WritableFile.
func (f *segmentFile) Sync() error {
	sync := syncData
	if !f.named {
		sync = osFile.Sync
	}
	if err := sync(f.osFile); err != nil {
		return err
	}
	f.named = true
	if to := f.end - f.end%dropStepBytes; to > f.dropped {
		DropCachedPages(f, f.dropped, to-f.dropped)
		f.dropped = to
	}
	return nil
}
