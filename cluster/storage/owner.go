package storage

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
)

// owner is the user and group that a node runs as. A restore or a recovery transfers its files to this
// owner, because operators often run those commands as root, and the node could not open files that belong
// to root.
type owner struct{ user, group int }

// ownerOf returns the owner of the first of these directories that exists.
func ownerOf(dirs ...string) owner {
	for _, dir := range dirs {
		if info, err := os.Stat(dir); err == nil {
			return ownerIn(info)
		}
	}
	return owner{}
}

// take makes o the owner of a file or directory tree. The argument name is the path relative to dir. take
// does nothing unless this process runs as root and o is another user.
func (o owner) take(dir, name string) error {
	if os.Geteuid() != 0 || o.user == 0 {
		return nil
	}
	// os.Root prevents a symbolic link from leading to a file outside dir.
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer root.Close()
	var paths []string
	err = fs.WalkDir(root.FS(), name, func(path string, _ fs.DirEntry, err error) error {
		paths = append(paths, path)
		return err
	})
	if err != nil {
		return err
	}
	// Transfer each directory after its contents. Otherwise the new owner could replace files in the directory
	// while this loop is still working on them.
	for _, path := range slices.Backward(paths) {
		// In a container without CAP_CHOWN, root cannot change the owner, so the files stay as they
		// are.
		if err := root.Lchown(path, o.user, o.group); err != nil && !errors.Is(err, fs.ErrPermission) {
			return fmt.Errorf("cannot give the files to user %d: %w", o.user, err)
		}
	}
	return nil
}
