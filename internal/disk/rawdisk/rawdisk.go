// Package rawdisk shows what a disk really holds, which can differ from the page cache. Linux marks pages as clean
// after it has failed to write them, and a cached page hides a block that has gone bad.
//
// On other systems, reads may still come from the cache.
package rawdisk

import (
	"errors"
	"os"
	"syscall"
)

// Unreadable reports whether a read failed because the disk or the file system has lost a block.
func Unreadable(err error) bool {
	const corrupt = syscall.Errno(117) // EUCLEAN on Linux
	return errors.Is(err, syscall.EIO) || errors.Is(err, syscall.EBADMSG) || errors.Is(err, corrupt)
}

// File is the path of a file that is read past the page cache. Unlike [Evict], that works while the file is mapped,
// except on Btrfs.
type File string

// ReadAt implements [io.ReaderAt].
func (path File) ReadAt(b []byte, offset int64) (int, error) {
	n, err := readDirect(string(path), b, offset)
	if unsupported := errors.Is(err, syscall.EINVAL) || errors.Is(err, errors.ErrUnsupported); !unsupported {
		return n, err
	}
	f, err := os.Open(string(path))
	if err != nil {
		return 0, err
	}
	defer f.Close()
	return f.ReadAt(b, offset)
}
