//go:build unix && !linux

package term

import "golang.org/x/sys/unix"

// unreadBytes uses the size of the pipe, which macOS gives at both ends.
func unreadBytes(pipe int) (int, error) {
	var info unix.Stat_t
	err := unix.Fstat(pipe, &info)
	return int(info.Size), err
}
