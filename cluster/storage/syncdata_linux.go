package storage

import (
	"cmp"
	"os"

	"golang.org/x/sys/unix"
)

// syncData calls fdatasync. According to fsync(2), that flushes the data, the disk's cache, and all metadata that a read
// needs, such as the file's size.
func syncData(f osFile) error {
	raw, err := f.SyscallConn()
	if err != nil {
		return err
	}
	var failure error = unix.EINTR
	err = raw.Control(func(fd uintptr) {
		for failure == unix.EINTR {
			failure = unix.Fdatasync(int(fd))
		}
	})
	return cmp.Or(err, os.NewSyscallError("fdatasync", failure))
}
