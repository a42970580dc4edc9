package fusefs

import (
	"fmt"
	"os"
	"path"
	"path/filepath"
	"strings"
)

// HangSyncs blocks every fsync until ResumeSyncs is called.
func (d *Disk) HangSyncs() {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.hung == nil {
		d.hung = make(chan struct{})
	}
}

// trap starts blocking fsyncs when a given file is fsynced.
type trap struct {
	path      string
	triggered chan struct{}
}

// HangAt blocks all fsyncs, starting with the next fsync of the given file. The returned
// channel is closed when that fsync begins.
func (d *Disk) HangAt(path string) (triggered <-chan struct{}) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.trap = &trap{path, make(chan struct{})}
	return d.trap.triggered
}

// ResumeSyncs unblocks all fsyncs, and cancels a pending HangAt.
func (d *Disk) ResumeSyncs() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.trap = nil
	if d.hung != nil {
		close(d.hung)
		d.hung = nil
	}
}

// AbandonSyncs makes all blocked fsyncs fail without making anything durable. Call it after killing a
// process, because the process cannot exit while it is blocked in an fsync.
func (d *Disk) AbandonSyncs() {
	d.mu.Lock()
	d.losses++ // A blocked fsync fails when it sees that the count has changed.
	d.mu.Unlock()
	d.ResumeSyncs()
}

// BreakSyncs makes every fsync fail if broken is true, and lets fsyncs succeed again if it is false.
func (d *Disk) BreakSyncs(broken bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.broken = broken
}

// LeaveFree sets the disk's free space. A negative value restores the real amount.
func (d *Disk) LeaveFree(bytes int64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if bytes < 0 {
		bytes = d.opts.CapacityBytes - d.used
	}
	d.free = bytes
}

// Files returns the paths of all regular files, in order.
func (d *Disk) Files() []string {
	d.mu.Lock()
	defer d.mu.Unlock()
	var files []string
	_ = d.root.walk("", func(p string, n *inode) error {
		if !n.dir {
			files = append(files, p)
		}
		return nil
	})
	return files
}

// ReadFile returns the content of a file.
func (d *Disk) ReadFile(p string) ([]byte, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	n := d.find(p)
	if n == nil || n.dir {
		return nil, fmt.Errorf("read %s: %w", p, os.ErrNotExist)
	}
	content := make([]byte, n.size)
	n.read(content, 0)
	return content, nil
}

// WriteFile overwrites part of a file and makes the file durable. The harness uses it to
// simulate corruption.
func (d *Disk) WriteFile(p string, data []byte, off int64) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	n := d.find(p)
	if n == nil || n.dir {
		return fmt.Errorf("write %s: %w", p, os.ErrNotExist)
	}
	if _, err := d.write(n, data, off); err != 0 {
		return fmt.Errorf("write %s: %w", p, err)
	}
	n.save()
	return nil
}

// Wipe removes all files, both those that processes see now and those that would survive a power loss.
func (d *Disk) Wipe() {
	d.mu.Lock()
	defer d.mu.Unlock()
	clear(d.root.names)
	clear(d.root.savedNames)
	d.pending = nil
	d.used, d.free = 0, d.opts.CapacityBytes
}

// Export copies the files as processes see them now, including unsynced writes, into an ordinary
// directory.
func (d *Disk) Export(dir string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.root.walk("", func(p string, n *inode) error {
		to := filepath.Join(dir, p)
		if n.dir {
			return os.MkdirAll(to, 0o755)
		}
		content := make([]byte, n.size)
		n.read(content, 0)
		return os.WriteFile(to, content, 0o644)
	})
}

// find returns the inode at the path, or nil.
func (d *Disk) find(p string) *inode {
	n := d.root
	for name := range strings.SplitSeq(strings.Trim(p, "/"), "/") {
		if n == nil || !n.dir {
			return nil
		}
		n = n.names[name]
	}
	return n
}

// walk visits the live tree, each directory before its children.
func (n *inode) walk(p string, visit func(string, *inode) error) error {
	if err := visit(p, n); err != nil {
		return err
	}
	for _, name := range sortedKeys(n.names) {
		if err := n.names[name].walk(path.Join(p, name), visit); err != nil {
			return err
		}
	}
	return nil
}
