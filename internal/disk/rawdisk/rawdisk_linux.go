package rawdisk

import (
	"io"
	"os"

	"golang.org/x/sys/unix"
)

// Evict drops a file's clean pages from the cache. Pages that still wait to be written stay, and the next fsync
// reports what becomes of them. If the file cannot be opened, its next reader gets that error.
func Evict(path string) {
	if f, err := os.Open(path); err == nil {
		_ = unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED)
		f.Close()
	}
}

func readDirect(path string, b []byte, offset int64) (int, error) {
	f, err := os.OpenFile(path, os.O_RDONLY|unix.O_DIRECT, 0)
	if err != nil {
		return 0, err
	}
	defer f.Close()
	// The offset, the length and the memory of a direct read must be aligned.
	page := os.Getpagesize()
	skipped := int(offset % int64(page))
	pages, err := unix.Mmap(-1, 0, (skipped+len(b)+page-1)/page*page, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_PRIVATE|unix.MAP_ANON)
	if err != nil {
		return 0, err
	}
	defer unix.Munmap(pages)
	if _, err := f.Seek(offset-int64(skipped), io.SeekStart); err != nil {
		return 0, err
	}
	n, err := io.ReadAtLeast(f, pages, skipped+len(b))
	if err == io.ErrUnexpectedEOF {
		err = io.EOF
	}
	return copy(b, pages[min(skipped, n):n]), err
}
