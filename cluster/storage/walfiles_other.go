//go:build !windows

package storage

import (
	"github.com/hashicorp/raft-wal/fs"
	"github.com/hashicorp/raft-wal/types"
)

// walFiles returns the file system for the WAL.
func walFiles() types.VFS { return fs.New() }
