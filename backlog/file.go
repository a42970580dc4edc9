package backlog

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"runtime"
	"sync/atomic"

	"github.com/spoolraft/spoolraft/fsm"
)

// partSuffix ends the name of a file that is still being filled from other nodes.
const partSuffix = ".part"

// file is a file of payloads. It implements [fsm.RepairablePlace]. It may be planned but not
// written yet, or have [partSuffix] on the disk.
type file struct {
	path  string
	bytes int64  // the size of the complete file
	store *Store // nil in a tool, which repairs nothing

	partial atomic.Bool             // it is not on the disk under its final name
	suspect atomic.Bool             // a read has failed since the last attempt to repair it
	verdict atomic.Pointer[verdict] // the outcome of the last repair, if that left payloads unrepaired

	compacted atomic.Bool // live payloads may have been copied from it to another file
}

// file returns a file of the store. It is removed when nothing refers to it any more.
func (s *Store) file(path string, bytes int64) *file {
	f := &file{path: path, bytes: bytes, store: s}
	runtime.AddCleanup(f, s.remove, path)
	return f
}

// remove deletes a file. It does nothing after Close, because another store may own the file by
// then.
func (s *Store) remove(path string) {
	s.removing.Lock()
	defer s.removing.Unlock()
	if !s.closed {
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

// reading is a semaphore that limits the files that are open for reading, because the log also
// needs file descriptors.
var reading = make(chan struct{}, 32)

// open opens the file for reading under the name that it has now.
func (f *file) open() (r *os.File, err error) {
	for _, suffix := range [...]string{"", partSuffix, ""} { // It may be renamed between two attempts.
		if r, err = os.Open(f.path + suffix); !errors.Is(err, fs.ErrNotExist) {
			break
		}
	}
	return r, err
}

// ReadAt implements [fsm.Place]. Files are opened for each read: a backlog can have more of
// them than a process may have open.
func (f *file) ReadAt(p []byte, offset int64) (int, error) {
	n, err := f.readAt(p, offset)
	if err == io.EOF || errors.Is(err, fs.ErrNotExist) {
		err = fsm.ErrBadCopy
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
	defer runtime.KeepAlive(f) // The cleanup must not delete the file during the read.
	defer r.Close()
	return r.ReadAt(p, offset)
}
