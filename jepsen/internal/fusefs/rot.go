package fusefs

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"
)

// Flip names one bit of a file.
type Flip struct {
	Offset int64
	Bit    int
}

// Rot flips bits in a file that may be in use, and returns the number of bits flipped. The callback choose
// receives the file's current content and selects the bits. It must not retain the content. Unlike
// [Disk.WriteFile], Rot does not make the file's other pending changes durable.
func (m *Mount) Rot(path string, choose func(content []byte) []Flip) (int, error) {
	flips, err := m.root.disk.rot(path, choose)
	if err != nil {
		return 0, err
	}
	file := m.root.EmbeddedInode()
	for name := range strings.SplitSeq(path, "/") {
		if file = file.GetChild(name); file == nil {
			return len(flips), nil // The kernel has not cached this file.
		}
	}
	for _, f := range flips {
		if errno := file.NotifyContent(f.Offset, 1); errno != 0 && errno != syscall.ENOENT {
			return len(flips), fmt.Errorf("drop %s from the page cache: %w", path, errno)
		}
	}
	return len(flips), nil
}

func (d *Disk) rot(path string, choose func(content []byte) []Flip) ([]Flip, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	n := d.find(path)
	if n == nil || n.dir {
		return nil, fmt.Errorf("damage %s: %w", path, os.ErrNotExist)
	}
	d.scratch = slices.Grow(d.scratch[:0], int(n.size))[:n.size]
	n.read(d.scratch, 0)
	flips := choose(d.scratch)
	for _, f := range flips {
		index := f.Offset / pageBytes
		// If the page has no unsynced writes, it is shared with the durable copy of the file, so the flip damages
		// that copy too.
		if p := n.pages[index]; p != nil && p != zeroPage {
			p[f.Offset%pageBytes] ^= 1 << f.Bit
		}
	}
	return flips, nil
}
