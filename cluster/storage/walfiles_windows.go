package storage

import (
	"errors"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft-wal/fs"
	"github.com/hashicorp/raft-wal/types"
)

// walFiles returns the file system for the WAL.
func walFiles() types.VFS { return windowsFS{fs.New()} }

// windowsFS is raft-wal's file system without directory fsyncs, which Windows rejects.
type windowsFS struct{ types.VFS }

// Create implements [types.VFS].
func (windowsFS) Create(dir, name string, size uint64) (types.WritableFile, error) {
	f, err := os.OpenFile(filepath.Join(dir, name), os.O_CREATE|os.O_EXCL|os.O_RDWR, 0o600)
	if err != nil {
		return nil, err
	}
	if err := f.Truncate(int64(size)); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

// Delete implements [types.VFS].
func (windowsFS) Delete(dir, name string) error { return os.Remove(filepath.Join(dir, name)) }
