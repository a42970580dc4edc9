//go:build !windows

package diskspace

import "syscall"

// Measure returns the bytes available to an unprivileged process, and the total size of the
// file system at path.
func Measure(path string) (free, size uint64, err error) {
	var s syscall.Statfs_t
	if err := syscall.Statfs(path, &s); err != nil {
		return 0, 0, err
	}
	return s.Bavail * uint64(s.Bsize), s.Blocks * uint64(s.Bsize), nil
}
