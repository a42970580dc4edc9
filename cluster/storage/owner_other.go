//go:build !windows

package storage

import (
	"io/fs"
	"syscall"
)

func ownerIn(info fs.FileInfo) owner {
	stat := info.Sys().(*syscall.Stat_t)
	return owner{int(stat.Uid), int(stat.Gid)}
}
