package backlog

import (
	"os"

	"golang.org/x/sys/unix"
)

// evict drops a range of the file from the page cache, so that the next periodic check for damage reads
// the disk. It is only a hint, so errors do not matter.
func (f *file) evict(at, bytes int64) {
	r, err := f.open()
	if err != nil {
		return
	}
	defer r.Close()
	// Extend the range to the start of its first page, because the kernel does not drop a page that the range
	// covers only in part.
	page := int64(unix.Getpagesize())
	_ = unix.Fadvise(int(r.Fd()), at-at%page, bytes+at%page, unix.FADV_DONTNEED)
}

// punch frees the disk space of a range of a complete file. The range then reads as zeros. Errors are
// ignored, because not every file system can punch holes.
func (f *file) punch(at, bytes int64) {
	if f.store != nil && f.store.home.Check() != nil {
		return
	}
	w, err := os.OpenFile(f.path, os.O_WRONLY, 0)
	if err != nil {
		return
	}
	defer w.Close()
	_ = unix.Fallocate(int(w.Fd()), unix.FALLOC_FL_PUNCH_HOLE|unix.FALLOC_FL_KEEP_SIZE, at, bytes)
}
