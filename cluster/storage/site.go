package storage

import (
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/spoolraft/spoolraft/internal/disk/durable"
)

// site is the location of a new data directory. The data is built in a temporary directory and then moved
// into place. If the data directory exists, the temporary directory is inside it, because it may be a mount
// point or have a read-only parent. Otherwise the temporary directory is beside it.
type site struct {
	dir      string
	building string   // the temporary directory whose content finally becomes dir
	lock     *os.File // nil if dir does not exist
	settling bool     // whether a swap may depend on the temporary directory
	newLock  bool     // whether dir had no lock file
}

// openSite reserves dir for new data, and finishes or removes what an earlier attempt left there. Unless
// replace is set, dir must be absent or empty.
func openSite(dir string, replace bool) (_ *site, err error) {
	dir = filepath.Clean(dir)
	empty, err := isEmpty(dir)
	switch {
	case errors.Is(err, os.ErrNotExist):
		s := &site{dir: dir, building: dir + ".tmp"}
		return s, s.clear()
	case err != nil:
		return nil, err
	case !empty && !replace && !swapping(dir):
		return nil, fmt.Errorf("%s is not empty: choose an empty directory or one that does not exist", dir)
	}
	for inside := range dataInside(dir) {
		if inUse(inside) {
			return nil, fmt.Errorf("another process uses the data directory %s, which is inside %s: stop it first", inside, dir)
		}
	}
	s := &site{dir: dir, building: filepath.Join(dir, buildingDir), newLock: !Exists(filepath.Join(dir, lockFile))}
	if s.lock, err = lockDir(dir); err != nil {
		return nil, err
	}
	if err = errors.Join(ownerOf(dir).take(dir, lockFile), finishSwap(dir)); err == nil {
		err = s.clear()
	}
	if err != nil {
		s.lock.Close()
		return nil, err
	}
	return s, nil
}

// spareRoom is the size of the lock file of a running node. A reset frees that space for the few small files
// that it must write, so it works on a full disk.
const spareRoom = 64 << 10

// KeepSpareRoom takes the disk space that a reset needs, if there is any.
func (s *Directory) KeepSpareRoom() {
	filler := make([]byte, spareRoom)
	rand.Read(filler) // A file system may store nothing for zeros.
	_, _ = s.lock.Load().WriteAt(filler, 0)
}

func (s *site) useSpareRoom() {
	if s.lock != nil && s.lock.Truncate(0) == nil {
		_ = s.lock.Sync() // If this fails, the next write reports the cause.
	}
}

// isEmpty ignores the file system's own entries, and what an interrupted command has left.
func isEmpty(dir string) (bool, error) {
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		switch e.Name() {
		case "lost+found", buildingDir, lockFile, IdentityFile + ".tmp":
		default:
			return false, err
		}
	}
	return true, err
}

// clear removes the temporary directory that a killed command may have left behind. It fails if a running
// command is using that directory.
func (s *site) clear() error {
	if Exists(filepath.Join(s.building, lockFile)) {
		lock, err := lockDir(s.building)
		if err != nil {
			return err
		}
		lock.Close()
	}
	return os.RemoveAll(s.building)
}

// close releases the site. It removes the temporary directory, unless an unfinished swap may need it.
func (s *site) close() {
	if !s.settling {
		os.RemoveAll(s.building)
	}
	if s.lock == nil {
		return
	}
	if s.newLock && !Exists(filepath.Join(s.dir, IdentityFile)) {
		os.Remove(s.lock.Name())
	}
	s.lock.Close()
}

// settle moves the new data into place. If the directory held data, settle returns where that is now.
// Nothing has changed after an error, unless it is [ErrUnfinished].
func (s *site) settle() (aside string, err error) {
	if s.lock == nil {
		if err := os.Rename(s.building, s.dir); err != nil {
			return "", err
		}
		if err = durable.SyncDir(filepath.Dir(s.dir)); err != nil {
			os.RemoveAll(s.dir)
		}
		return "", err
	}
	s.settling = true
	if aside, err = beginSwap(s.dir); err != nil && !swapping(s.dir) {
		return "", err
	}
	return aside, finishSwap(s.dir)
}
