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

// linksOf returns a file's inode and the number of its hard links.
func linksOf(info fs.FileInfo) (inode, links uint64) {
	stat := info.Sys().(*syscall.Stat_t)
	return stat.Ino, uint64(stat.Nlink)
}
