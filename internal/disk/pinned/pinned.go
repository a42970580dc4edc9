// Package pinned keeps a node's writes in the directory that it has locked. A path can come to lead elsewhere, for
// example because a volume is mounted over it, and the files there are not the node's.
package pinned

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"

	"github.com/spoolraft/spoolraft/internal/disk/durable"
)

// ErrMoved says that a path no longer leads to its directory.
var ErrMoved = errors.New("is no longer the directory on which this node started")

// Dir is a path, and the directory to which it must lead. The zero value passes every check.
type Dir struct {
	path string
	pin  *atomic.Pointer[fs.FileInfo]
}

// pins has the pin of each held path. Like a file lock, a pin concerns the whole process, whose packages get only the path.
var pins sync.Map

// Hold pins the directory that is now at path.
func Hold(path string) (Dir, error) {
	d := Dir{path, new(atomic.Pointer[fs.FileInfo])}
	if err := d.Renew(); err != nil {
		return Dir{}, err
	}
	pins.Store(filepath.Clean(path), d.pin)
	return d, nil
}

// Renew accepts the directory that is now at a held path.
func (d Dir) Renew() error {
	info, err := os.Stat(d.path)
	if err == nil {
		d.pin.Store(&info)
	}
	return err
}

// Release undoes [Hold] for later calls of [At].
func (d Dir) Release() { pins.CompareAndDelete(filepath.Clean(d.path), d.pin) }

// At returns the directory that is held at path. If none is, the result passes every check.
func At(path string) Dir {
	held, _ := pins.Load(filepath.Clean(path))
	pin, _ := held.(*atomic.Pointer[fs.FileInfo])
	return Dir{path, pin}
}

// Check returns an error unless the path still leads to the directory. Call it before each change that uses the path.
func (d Dir) Check() error { return d.compare(os.Stat(d.path)) }

func (d Dir) compare(now fs.FileInfo, err error) error {
	switch {
	case d.pin == nil, os.SameFile(*d.pin.Load(), now):
		return nil
	case err == nil, errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("%s %w: a volume was mounted or unmounted, or the directory was moved or replaced. "+
			"What the node has stored so far is in the earlier directory, if that still exists. Put the right one in place, then start the node again. "+
			"See docs/operations/deployment.md#wait-for-the-mount", d.path, ErrMoved)
	}
	return err
}

// WriteFile is like [durable.WriteFile], for a file in the directory. It cannot reach another directory, even if
// the path changes meanwhile.
func (d Dir) WriteFile(name string, data []byte) error {
	root, err := os.OpenRoot(cmp.Or(d.path, "."))
	if err != nil {
		return cmp.Or(d.Check(), err)
	}
	defer root.Close()
	if err := d.compare(root.Stat(".")); err != nil {
		return err
	}
	if err := replace(root, name, data); err != nil {
		return fmt.Errorf("%s: %w", d.path, err)
	}
	return cmp.Or(durable.SyncDir(root.Name()), d.Check())
}

func replace(root *os.Root, name string, data []byte) error {
	f, err := root.OpenFile(name+".tmp", os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	_, err = f.Write(data)
	if err := cmp.Or(err, f.Sync(), f.Close()); err != nil {
		return err
	}
	return root.Rename(name+".tmp", name)
}
