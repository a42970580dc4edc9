package storage

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft-wal/types"

	"github.com/spoolraft/spoolraft/internal/disk/diskspace"
	"github.com/spoolraft/spoolraft/internal/disk/durable"
)

// lateFlush lets a leader fsync an entry while its followers store it, instead of before it replicates the
// entry (Ongaro, "Consensus: Bridging Theory and Practice", 10.2.1). Raft considers the entry stored as
// soon as the fsync begins.
//
// Until the fsync completes, nothing that depends on the entry leaves the node. The entry is not applied
// ([lateFlush.Await]), no follower learns that it is committed ([lateFlush.Limit]), and the node sends no
// Raft response ([lateFlush.Settled]). If the node loses power during the fsync, the other nodes therefore
// cannot tell it from a node that never stored the entry.
type lateFlush struct {
	fault *diskFault

	current  atomic.Pointer[flush] // nil if everything written is fsynced
	removals sync.WaitGroup
	pacer    diskspace.Pacer

	noSegment atomic.Pointer[error] // why creating a segment failed; the WAL does not report it
}

// refused records an error that prevented the WAL from creating a segment.
func (l *lateFlush) refused(err error) error {
	if err != nil {
		l.noSegment.Store(&err)
	}
	return err
}

// flush is the deferred fsync of one write to the log.
type flush struct {
	first uint64        // index of the first entry written
	done  chan struct{} // closed when the fsync has completed

	mu      sync.Mutex
	writing bool
	files   []types.WritableFile
}

// begin starts a write to the log whose fsyncs are deferred until [lateFlush.Run]. The argument is the
// index of the write's first entry. Only one write may be unsynced at a time, because crash recovery can
// handle a torn write only if it is the last one in the log.
func (l *lateFlush) begin(first uint64) *flush {
	f := &flush{first: first, done: make(chan struct{}), writing: true}
	l.current.Store(f)
	return f
}

// Run performs the fsyncs that one write to the Raft log has deferred. Call it after that write has
// returned.
func (l *lateFlush) Run(f *flush) error {
	f.mu.Lock()
	f.writing = false
	files := f.files
	f.mu.Unlock()
	for _, file := range files {
		if err := file.Sync(); err != nil {
			return err
		}
	}
	return nil
}

// end records that everything written is fsynced.
func (l *lateFlush) end(f *flush) {
	l.current.Store(nil)
	close(f.done)
}

// Settled waits until everything written is fsynced.
func (l *lateFlush) Settled() { l.wait(l.current.Load()) }

// Await waits until the entry at index is fsynced.
func (l *lateFlush) Await(index uint64) {
	if f := l.current.Load(); f != nil && index >= f.first {
		l.wait(f)
	}
}

// Limit returns index, or the last fsynced index if that is lower.
func (l *lateFlush) Limit(index uint64) uint64 {
	if f := l.current.Load(); f != nil {
		return min(index, f.first-1)
	}
	return index
}

// wait blocks until the fsync completes. If the fsync fails, wait does not return: it blocks until the
// node stops, and then ends the calling goroutine. See [diskFault].
func (l *lateFlush) wait(f *flush) {
	if !l.Ended(f) {
		<-l.fault.stop
		runtime.Goexit()
	}
}

// Ended waits for a deferred fsync and reports whether it succeeded.
func (l *lateFlush) Ended(f *flush) bool {
	if f == nil {
		return true
	}
	select {
	case <-f.done:
		return true
	case <-l.fault.Struck:
		return false
	}
}

// Close waits until no fsync is running and no file is being removed.
func (l *lateFlush) Close() {
	if !l.Ended(l.current.Load()) {
		return
	}
	l.pacer.Hurry()
	removed := make(chan struct{})
	go func() {
		l.removals.Wait()
		close(removed)
	}()
	select {
	case <-removed:
	case <-l.fault.Struck:
	}
}

// deferSync schedules an fsync of the file for after the current write. It reports false if no
// write with a deferred fsync is in progress.
func (l *lateFlush) deferSync(file types.WritableFile) bool {
	f := l.current.Load()
	if f == nil {
		return false
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.writing {
		f.files = append(f.files, file)
	}
	return f.writing
}

// errNotFlushed is returned only to the WAL, after the node has already failed.
var errNotFlushed = errors.New("the fsync of the log failed")

// written waits until the data written so far is fsynced. The WAL calls it, through
// [segmentList.CommitState], before it updates its list of segments. If a write has begun but has written
// no data yet, written returns immediately, because that write may be waiting for the update and would
// deadlock. Unlike [lateFlush.wait], it returns an error after a failed fsync instead of blocking, because
// the WAL holds its lock during the call.
func (l *lateFlush) written() error {
	f := l.current.Load()
	if f == nil {
		return nil
	}
	f.mu.Lock()
	wrote := len(f.files) > 0
	f.mu.Unlock()
	if wrote && !l.Ended(f) {
		return errNotFlushed
	}
	return nil
}

// lateFS is a file system for the WAL in which fsyncs can be deferred.
type lateFS struct {
	types.VFS
	late *lateFlush
	log  hclog.Logger
}

// Delete implements types.VFS by deleting the file in the background. The WAL blocks appends while it
// deletes truncated segments, so deleting in the foreground would stall all sends after each snapshot. A
// delayed deletion is safe, because the segment is no longer listed, and the WAL deletes unlisted files at
// its next start.
func (s *lateFS) Delete(dir, name string) error {
	s.late.removals.Go(func() {
		s.late.pacer.Delete(dir, func() {
			if err := s.VFS.Delete(dir, name); err != nil && !errors.Is(err, os.ErrNotExist) {
				s.log.Warn("a file of old log entries was not removed; the next start tries again", "file", name, "error", err)
			}
		})
	})
	return nil
}

// Create implements types.VFS. The WAL tries only once to create a segment, and cannot write
// without one. If the disk is full, Create therefore returns a placeholder that retries on each
// write.
func (s *lateFS) Create(dir, name string, size uint64) (types.WritableFile, error) {
	create := func(size uint64) (types.WritableFile, error) {
		f, err := s.VFS.Create(dir, name, size)
		if IsNoSpace(err) {
			if err := s.VFS.Delete(dir, name); err != nil && !errors.Is(err, os.ErrNotExist) {
				return nil, err
			}
		}
		return f, err
	}
	f, err := create(size)
	if IsNoSpace(err) {
		f, err = &placeholderFile{size: size, create: create}, nil
	}
	return s.file(f, s.late.refused(err))
}

// OpenWriter implements types.VFS. The WAL calls it at startup to open its last segment. OpenWriter fsyncs
// the file and its directory, because the previous process may have been killed before an fsync. Entries
// and even the file's name would then be only in the page cache, and Raft would acknowledge those entries
// without writing them again.
func (s *lateFS) OpenWriter(dir, name string) (types.WritableFile, error) {
	f, err := s.VFS.OpenWriter(dir, name)
	if err != nil {
		return nil, err
	}
	if err := errors.Join(f.Sync(), durable.SyncDir(dir)); err != nil {
		return nil, errors.Join(DiskError{filepath.Join(dir, name), true, err}, f.Close())
	}
	return s.file(f, nil)
}

func (s *lateFS) file(f types.WritableFile, err error) (types.WritableFile, error) {
	if err != nil {
		return nil, err
	}
	return &lateFile{f, s.late}, nil
}

type lateFile struct {
	types.WritableFile
	late *lateFlush
}

// Sync implements types.WritableFile.
func (f *lateFile) Sync() error {
	if f.late.deferSync(f.WritableFile) {
		return nil
	}
	return ofFsync(f.WritableFile.Sync())
}

// shortSegmentBytes is what a segment preallocates if the disk has no room for a whole one. The file then
// grows with each write, so that elections, acks and deletes can use the last of the disk.
const shortSegmentBytes = 256 << 10

// placeholderFile is a placeholder for a file that could not be created because the disk was full.
type placeholderFile struct {
	types.WritableFile // nil until the file has been created
	size               uint64
	create             func(size uint64) (types.WritableFile, error)
}

// WriteAt implements types.WritableFile.
func (f *placeholderFile) WriteAt(b []byte, off int64) (int, error) {
	if f.WritableFile == nil {
		made, err := f.create(f.size)
		if IsNoSpace(err) && len(b) < shortSegmentBytes && f.size > shortSegmentBytes {
			made, err = f.create(shortSegmentBytes)
		}
		if err != nil {
			return 0, err
		}
		f.WritableFile = made
	}
	return f.WritableFile.WriteAt(b, off)
}

// ReadAt implements types.WritableFile.
func (f *placeholderFile) ReadAt(b []byte, off int64) (int, error) {
	if f.WritableFile == nil {
		return 0, io.EOF
	}
	return f.WritableFile.ReadAt(b, off)
}

// Close implements types.WritableFile.
func (f *placeholderFile) Close() error {
	if f.WritableFile == nil {
		return nil
	}
	return f.WritableFile.Close()
}
