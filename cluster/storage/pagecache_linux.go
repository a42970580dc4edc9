package storage

import (
	"syscall"

	"golang.org/x/sys/unix"
)

// DropCachedPages advises the kernel that part of a file will not be read soon. It never discards
// unwritten data, and a failure costs only memory.
func DropCachedPages(f syscall.Conn, offset, length int64) {
	if raw, err := f.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { _ = unix.Fadvise(int(fd), offset, length, unix.FADV_DONTNEED) })
	}
}
