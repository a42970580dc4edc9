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
	return s.Bavail * blockBytes(&s), s.Blocks * blockBytes(&s), nil
}

// LacksInodes reports whether the file system at path says that it can hold no more files.
func LacksInodes(path string) bool {
	var s syscall.Statfs_t
	return syscall.Statfs(path, &s) == nil && s.Files > 0 && s.Ffree == 0
}
