package backlog

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"runtime"
	"sync/atomic"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/internal/disk/rawdisk"
)

// partSuffix ends the name of a file that is still being filled from other nodes.
const partSuffix = ".part"

// file is a file of payloads. It implements [fsm.RepairablePlace]. An incomplete file either does not
// exist on disk yet, or has [partSuffix] appended to its name.
type file struct {
	path  string
	bytes int64  // the size of the complete file
	store *Store // nil in an offline tool, which repairs nothing

	partial  atomic.Bool             // the file is not on disk under its final name
	vanished atomic.Bool             // the file was complete and then deleted, so filling it again is a repair
	suspect  atomic.Bool             // a read has failed since the last attempt to repair the file
	verdict  atomic.Pointer[verdict] // the outcome of the last repair, if that left payloads unrepaired

	pristine  atomic.Bool // this process has written and fsynced the file, and no repair has opened it
	compacted atomic.Bool // a compaction may have copied this file's live payloads to another file
}

// file returns a handle for the payload file at path. The file is deleted from disk when the handle is
// garbage collected.
func (s *Store) file(path string, bytes int64) *file {
	f := &file{path: path, bytes: bytes, store: s}
	runtime.AddCleanup(f, s.removeUnused, path)
	return f
}

// removeUnused deletes a small file at once, and a large one in its turn.
func (s *Store) removeUnused(path string) {
	if info, err := os.Stat(path); err == nil && info.Size() >= pieceBytes {
		go s.pacer.Delete(s.dir, func() { s.remove(path) })
	} else {
		s.remove(path)
	}
}

// remove deletes a file. It does nothing after Close, because another store may own the file by
// then.
func (s *Store) remove(path string) {
	s.removing.Lock()
	defer s.removing.Unlock()
	if !s.closed && s.home.Check() == nil {
		os.Remove(path)
		os.Remove(path + partSuffix)
	}
}

// String returns the file's path.
func (f *file) String() string { return f.path }

// unsound reports whether a payload in the file is known or suspected to be missing or damaged.
func (f *file) unsound() bool {
	return f.suspect.Load() || f.verdict.Load() != nil || f.partial.Load()
}

// ReadFailed implements [fsm.RepairablePlace].
func (f *file) ReadFailed() {
	if f.store != nil && !f.suspect.Swap(true) {
		f.store.wake()
	}
}

// reading is a semaphore that limits how many payload files are open for reading, so that enough file
// descriptors remain for the Raft log.
var reading = make(chan struct{}, 32)

// open opens the file for reading.
func (f *file) open() (*os.File, error) { return underEitherName(f, os.Open) }

// ReadAt implements [fsm.Place]. It opens the file for each read, because a backlog can have more files
// than a process may keep open.
func (f *file) ReadAt(p []byte, offset int64) (int, error) {
	n, err := f.readAt(p, offset)
	if err == io.EOF || errors.Is(err, fs.ErrNotExist) {
		err = fsm.ErrBadCopy
	} else if rawdisk.Unreadable(err) {
		err = fmt.Errorf("%w: %w", fsm.ErrBadCopy, err)
	}
	return n, err
}

func (f *file) readAt(p []byte, offset int64) (int, error) {
	reading <- struct{}{}
	defer func() { <-reading }()
	r, err := f.open()
	if err != nil {
		return 0, err
	}
	defer runtime.KeepAlive(f) // Otherwise the garbage collector could delete the file during the read.
	defer r.Close()
	return r.ReadAt(p, offset)
}
