package backlog

import (
	"os"

	"golang.org/x/sys/unix"
)

// evict drops a range of the file from the page cache, so that the next pass of the scrubber
// reads the disk. It is only a hint, so errors do not matter.
func (f *file) evict(at, bytes int64) {
	r, err := f.open()
	if err != nil {
		return
	}
	defer r.Close()
	// The kernel keeps pages that the range covers only in part, so it is extended to the start of its first page.
	page := int64(unix.Getpagesize())
	_ = unix.Fadvise(int(r.Fd()), at-at%page, bytes+at%page, unix.FADV_DONTNEED)
}

// punch frees a range of a complete file, which then reads as zeros. Not every file system can do
// that, so errors do not matter.
func (f *file) punch(at, bytes int64) {
	w, err := os.OpenFile(f.path, os.O_WRONLY, 0)
	if err != nil {
		return
	}
	defer w.Close()
	_ = unix.Fallocate(int(w.Fd()), unix.FALLOC_FL_PUNCH_HOLE|unix.FALLOC_FL_KEEP_SIZE, at, bytes)
}
