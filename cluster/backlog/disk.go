package backlog

import (
	"crypto/rand"
	"errors"
	"io/fs"
	"os"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/internal/disk/durable"
	"github.com/spoolraft/spoolraft/internal/disk/pinned"
	"github.com/spoolraft/spoolraft/internal/disk/rawdisk"
	"github.com/spoolraft/spoolraft/internal/disk/vfs"
)

// osFiles is the file system of every store outside tests.
type osFiles struct{ home pinned.Dir }

func (o osFiles) OpenWriter(path string, flags int) (vfs.File, error) {
	if err := o.home.Check(); err != nil {
		return nil, err
	}
	f, err := os.OpenFile(path, os.O_WRONLY|flags, 0o600)
	if err != nil {
		return nil, err
	}
	return osFile{f}, nil
}

func (o osFiles) Rename(from, to string) error {
	if err := o.home.Check(); err != nil {
		return err
	}
	return os.Rename(from, to)
}

func (osFiles) SyncDir(dir string) error { return durable.SyncDir(dir) }

type osFile struct{ *os.File }

// Sync also drops the file from the page cache. The kernel then reuses a few pages, which on a virtual machine is much cheaper
// than allocating new ones. After a failure, the next attempt would also find good payloads there, which no fsync writes any more.
func (f osFile) Sync() error {
	defer rawdisk.Evict(f.Name())
	return f.File.Sync()
}

func (s *Store) makeDir() error {
	if err := s.home.Check(); err != nil {
		return err
	}
	return durable.MakeDir(s.dir)
}

// WrapFiles lets this module's tests observe the store's writes. Call it before the first write.
func (s *Store) WrapFiles(wrap func(vfs.FS) vfs.FS) { s.fs = wrap(s.fs) }

// create creates a file with a random name. Reusing a name is unsafe, because the removal of
// the earlier file may still be pending.
func (s *Store) create() (vfs.File, error) {
	if err := s.makeDir(); err != nil {
		return nil, err
	}
	return s.fs.OpenWriter(s.path(rand.Text()), os.O_CREATE|os.O_EXCL)
}

// underEitherName opens a file under its final name, or under the name that it has while it is incomplete.
func underEitherName[F any](f *file, open func(path string) (F, error)) (opened F, err error) {
	for _, suffix := range [...]string{"", partSuffix, ""} { // Try the final name twice, because a repair may rename the file meanwhile.
		if opened, err = open(f.path + suffix); !errors.Is(err, fs.ErrNotExist) {
			break
		}
	}
	return opened, err
}

// unsynced is a set of one store's files that must be fsynced before the node gives up another copy of
// their payloads.
type unsynced map[*file]bool

// relyOn notes that a good payload was read from a file. That does not prove that the payload is on the disk,
// because a repair by this process or an earlier one may have left it in the page cache.
func (u unsynced) relyOn(p *fsm.Placed) {
	if f, ok := p.In.(*file); ok && p.Bytes > 0 && f.store != nil && !f.pristine.Load() {
		u[f] = true
	}
}

// sync fsyncs each file once, and then their directory.
func (u unsynced) sync() error {
	var s *Store
	for f := range u {
		s = f.store
		w, err := underEitherName(f, func(path string) (vfs.File, error) { return s.fs.OpenWriter(path, 0) })
		if err != nil {
			return err
		}
		if err := errors.Join(w.Sync(), w.Close()); err != nil {
			return err
		}
	}
	if s == nil {
		return nil
	}
	return s.fs.SyncDir(s.dir)
}
