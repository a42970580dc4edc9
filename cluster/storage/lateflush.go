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

	"github.com/spoolraft/spoolraft/durable"
)

// lateFlush has a leader flush an entry while its followers store it, rather
// than before they hear of it (Ongaro, "Consensus: Bridging Theory and Practice",
// 10.2.1). Raft takes the entry for stored when the flush has only begun. Until it
// ends, nothing that depends on the entry leaves the node: it is not applied
// (await), no follower is told that it is committed (limit), and nothing is
// answered to another member (settled). So to everybody else a node that loses
// power before the end of the flush is one that never stored the entry.
type lateFlush struct {
	fault *diskFault

	current  atomic.Pointer[flush] // nil: everything written is flushed
	removals sync.WaitGroup

	noSegment atomic.Pointer[error] // why the WAL could not begin a new one, of which it tells nobody
}

// refused notes what kept the WAL from beginning a new segment.
func (l *lateFlush) refused(err error) error {
	if err != nil {
		l.noSegment.Store(&err)
	}
	return err
}

// flush is that of one write to the log.
type flush struct {
	first uint64        // index of the first entry written
	done  chan struct{} // closed at the end

	mu      sync.Mutex
	writing bool
	files   []types.WritableFile
}

// begin has the flushes put off that a write of entries from first on asks for.
// There is one at a time: the log takes no write but its last for possibly torn.
func (l *lateFlush) begin(first uint64) *flush {
	f := &flush{first: first, done: make(chan struct{}), writing: true}
	l.current.Store(f)
	return f
}

// Run makes up for the flushes that were put off, after the write.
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

// end says that everything written is flushed.
func (l *lateFlush) end(f *flush) {
	l.current.Store(nil)
	close(f.done)
}

// Settled waits until everything written is flushed.
func (l *lateFlush) Settled() { l.wait(l.current.Load()) }

// Await waits until an entry is flushed.
func (l *lateFlush) Await(index uint64) {
	if f := l.current.Load(); f != nil && index >= f.first {
		l.wait(f)
	}
}

// Limit is how far the log up to an index is flushed.
func (l *lateFlush) Limit(index uint64) uint64 {
	if f := l.current.Load(); f != nil {
		return min(index, f.first-1)
	}
	return index
}

// wait does not return where the flush fails: see diskFault.
func (l *lateFlush) wait(f *flush) {
	if !l.Ended(f) {
		<-l.fault.stop
		runtime.Goexit()
	}
}

// Ended waits for the end of a flush and reports whether it went well.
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

// Close waits until no flush runs and no file is being removed.
func (l *lateFlush) Close() {
	if !l.Ended(l.current.Load()) {
		return
	}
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

// putOff notes that a file is to be flushed after the current write. It reports
// false where there is none.
func (l *lateFlush) putOff(file types.WritableFile) bool {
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

// errNotFlushed is for the WAL alone, in a node that has been given up already.
var errNotFlushed = errors.New("the fsync of the log failed")

// written waits for the flush of what has been written so far, but not of what a
// write has yet to write that may itself be waiting for the caller. It always
// returns: the WAL calls it with its lock held.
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

// lateFS is the file system under the WAL, in which flushes can be put off.
type lateFS struct {
	types.VFS
	late *lateFlush
	log  hclog.Logger

	removing sync.Mutex
}

// Delete implements types.VFS. The WAL removes the files of a cut log while
// nothing can be appended, which a snapshot would have every send wait for. It no
// longer knows them by then, and removes at its next start what it does not know.
func (s *lateFS) Delete(dir, name string) error {
	s.late.removals.Go(func() {
		s.removing.Lock()
		defer s.removing.Unlock()
		if err := s.VFS.Delete(dir, name); err != nil && !errors.Is(err, os.ErrNotExist) {
			s.log.Warn("a file of old log entries was not removed; the next start tries again", "file", name, "error", err)
		}
	})
	return nil
}

// Create implements types.VFS. The WAL asks for a new segment once, and can write
// nothing without. So where there is no room, each write asks again.
func (s *lateFS) Create(dir, name string, size uint64) (types.WritableFile, error) {
	create := func() (types.WritableFile, error) {
		f, err := s.VFS.Create(dir, name, size)
		if IsNoSpace(err) {
			if err := s.VFS.Delete(dir, name); err != nil && !errors.Is(err, os.ErrNotExist) {
				return nil, err
			}
		}
		return f, err
	}
	f, err := create()
	if IsNoSpace(err) {
		f, err = &roomlessFile{create: create}, nil
	}
	return s.file(f, s.late.refused(err))
}

// OpenWriter implements types.VFS. The WAL opens its last segment this way at the start. If the
// previous process was killed before an fsync, entries and even the file's name may be in the page
// cache only, and Raft would acknowledge those entries without writing them again.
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
	if f.late.putOff(f.WritableFile) {
		return nil
	}
	return f.WritableFile.Sync()
}

// roomlessFile is one for which there was no room yet.
type roomlessFile struct {
	types.WritableFile // nil until there was
	create             func() (types.WritableFile, error)
}

// WriteAt implements types.WritableFile.
func (f *roomlessFile) WriteAt(b []byte, off int64) (int, error) {
	if f.WritableFile == nil {
		made, err := f.create()
		if err != nil {
			return 0, err
		}
		f.WritableFile = made
	}
	return f.WritableFile.WriteAt(b, off)
}

// ReadAt implements types.WritableFile.
func (f *roomlessFile) ReadAt(b []byte, off int64) (int, error) {
	if f.WritableFile == nil {
		return 0, io.EOF
	}
	return f.WritableFile.ReadAt(b, off)
}

// Close implements types.WritableFile.
func (f *roomlessFile) Close() error {
	if f.WritableFile == nil {
		return nil
	}
	return f.WritableFile.Close()
}
