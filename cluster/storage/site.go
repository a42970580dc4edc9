package storage

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/spoolraft/spoolraft/durable"
)

// site is the location of a new data directory. The data is built in a temporary directory and then moved
// into place. Normally the temporary directory is beside the data directory. If an empty data directory
// already exists (a mounted volume, for example), the temporary directory is inside it, because the parent
// may be read-only.
type site struct {
	dir      string
	building string // the temporary directory whose content finally becomes dir
}

// findSite chooses the temporary directory in which the new data directory dir will be built, and removes
// what an earlier attempt left there. It returns an error if dir exists and is not empty.
func findSite(dir string) (site, error) {
	dir = filepath.Clean(dir)
	entries, err := os.ReadDir(dir)
	if errors.Is(err, os.ErrNotExist) {
		return siteBeside(dir)
	}
	if err != nil {
		return site{}, err
	}
	inside := site{dir, filepath.Join(dir, "new.tmp")}
	for _, e := range entries {
		if e.Name() != "lost+found" && e.Name() != filepath.Base(inside.building) {
			return site{}, notEmptyError{dir}
		}
	}
	return inside, inside.clear()
}

// siteBeside returns a site whose temporary directory is a sibling of dir. dir must not exist when
// [site.settle] moves the finished data there.
func siteBeside(dir string) (site, error) {
	s := site{dir, dir + ".tmp"}
	return s, s.clear()
}

// clear removes the temporary directory that a killed command may have left behind. It fails if a running
// command is using that directory.
func (s site) clear() error {
	if Exists(filepath.Join(s.building, lockFile)) {
		lock, err := lockDir(s.building)
		if err != nil {
			return err
		}
		lock.Close()
	}
	return os.RemoveAll(s.building)
}

type notEmptyError struct{ dir string }

func (e notEmptyError) Error() string {
	return fmt.Sprintf("%s is not empty: choose an empty directory or one that does not exist", e.dir)
}

// abandon removes the temporary directory.
func (s site) abandon() { os.RemoveAll(s.building) }

// settle moves a new data directory's content from the temporary directory in which it was built to s.dir.
// If settle fails, it leaves none of that content in s.dir.
func (s site) settle() error {
	if filepath.Dir(s.building) == s.dir {
		return s.moveUp()
	}
	if err := os.Rename(s.building, s.dir); err != nil {
		return err
	}
	err := durable.SyncDir(filepath.Dir(s.dir))
	if err != nil {
		os.RemoveAll(s.dir)
	}
	return err
}

// moveUp moves the built files from the temporary directory into its parent, the data directory. It moves
// the identity file last. A node refuses to start on data without an identity file, so it cannot use an
// incomplete move.
func (s site) moveUp() (err error) {
	entries, err := os.ReadDir(s.building)
	if err != nil {
		return err
	}
	var moved []string
	defer func() {
		for _, name := range slices.Backward(moved) {
			if err != nil {
				os.RemoveAll(filepath.Join(s.dir, name))
			}
		}
	}()
	move := func(name string) error {
		moved = append(moved, name)
		return os.Rename(filepath.Join(s.building, name), filepath.Join(s.dir, name))
	}
	for _, e := range entries {
		if e.Name() == IdentityFile {
			continue
		}
		if err := move(e.Name()); err != nil {
			return err
		}
	}
	if err := durable.SyncDir(s.dir); err != nil {
		return err
	}
	if err := move(IdentityFile); err != nil {
		return err
	}
	return durable.SyncDir(s.dir)
}
