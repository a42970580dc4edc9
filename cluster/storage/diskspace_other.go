//go:build !windows

package storage

import "syscall"

// diskFull is the error of a write to a full disk.
const diskFull = syscall.ENOSPC

// DiskSpace returns the bytes available to an unprivileged process, and the total size of the
// file system at path.
func DiskSpace(path string) (free, size uint64, err error) {
	var s syscall.Statfs_t
	if err := syscall.Statfs(path, &s); err != nil {
		return 0, 0, err
	}
	return s.Bavail * uint64(s.Bsize), s.Blocks * uint64(s.Bsize), nil
}
