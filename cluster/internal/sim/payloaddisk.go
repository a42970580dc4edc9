package sim

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strings"
	"sync"

	"github.com/spoolraft/spoolraft/cluster/storage"
	"github.com/spoolraft/spoolraft/internal/disk/vfs"
)

// partSuffix ends the name of a payload file until a repair has completed it.
const partSuffix = ".part"

// payloadDisk is like [disk], for the payload files of one process.
type payloadDisk struct {
	vfs.FS
	process *process

	mu       sync.Mutex
	unsynced payloadCache
}

// payloadCache holds the changes to payload files that a power loss can undo, the oldest first.
type payloadCache struct {
	writes []*write // Their files are named without partSuffix.
	names  []*naming
}

// naming is the renaming of a file or, if from is empty, its creation.
type naming struct{ from, to string }

func (d *payloadDisk) pageCache() payloadCache {
	d.mu.Lock()
	defer d.mu.Unlock()
	return payloadCache{slices.Clone(d.unsynced.writes), slices.Clone(d.unsynced.names)}
}

func note[T any](d *payloadDisk, unsynced *[]*T, change *T) {
	d.mu.Lock()
	defer d.mu.Unlock()
	*unsynced = append(*unsynced, change)
}

// fsync takes the covered changes out of a list, which takes time if there are any.
func fsync[T any](d *payloadDisk, unsynced *[]*T, covered []*T) {
	if len(covered) == 0 {
		return
	}
	d.process.emit(payloadEvent())
	if d.process.awaitDisk(); d.process.alive() {
		d.mu.Lock()
		defer d.mu.Unlock()
		*unsynced = slices.DeleteFunc(*unsynced, func(change *T) bool { return slices.Contains(covered, change) })
	}
}

// payloadEvent says why the calling goroutine writes a payload file. Only its stack can tell, because a
// spill and a compaction make the same calls.
func payloadEvent() event {
	switch stack := debug.Stack(); {
	case bytes.Contains(stack, []byte("(*Compactor)")):
		return eventRewrite
	case bytes.Contains(stack, []byte("(*pile)")):
		return eventSpill
	}
	return eventRepair
}

func (d *payloadDisk) OpenWriter(path string, flags int) (vfs.File, error) {
	existed := storage.Exists(path)
	f, err := d.FS.OpenWriter(path, flags)
	if err != nil {
		return nil, err
	}
	if !existed {
		note(d, &d.unsynced.names, &naming{to: filepath.Base(path)})
	}
	return payloadFile{f, d, strings.TrimSuffix(filepath.Base(path), partSuffix)}, nil
}

func (d *payloadDisk) Rename(from, to string) error {
	err := d.FS.Rename(from, to)
	if err == nil {
		note(d, &d.unsynced.names, &naming{filepath.Base(from), filepath.Base(to)})
	}
	return err
}

func (d *payloadDisk) SyncDir(string) error {
	fsync(d, &d.unsynced.names, d.pageCache().names)
	return nil
}

type payloadFile struct {
	vfs.File
	disk *payloadDisk
	name string
}

func (f payloadFile) WriteAt(b []byte, offset int64) (int, error) {
	old := make([]byte, len(b))
	if r, err := os.Open(f.Name()); err == nil { // A step may have deleted the file.
		defer r.Close()
		if _, err := r.ReadAt(old, offset); err != nil && err != io.EOF {
			return 0, err
		}
	}
	n, err := f.File.WriteAt(b, offset)
	note(f.disk, &f.disk.unsynced.writes, &write{file: f.name, offset: offset, old: old[:n]})
	return n, err
}

func (f payloadFile) Sync() error {
	fsync(f.disk, &f.disk.unsynced.writes, slices.DeleteFunc(f.disk.pageCache().writes, func(w *write) bool { return w.file != f.name }))
	return nil
}

// losePower drops or tears the cached writes to the files in dir, and undoes the latest changes of names.
func (c payloadCache) losePower(dir string, d *dice) error {
	var writes []*write
	for _, w := range c.writes {
		writes = append(writes, w, &write{file: w.file + partSuffix, offset: w.offset, old: w.old})
	}
	_, failure := losePower(dir, writes, d)
	for _, n := range slices.Backward(c.names[d.below(len(c.names)+1):]) {
		var err error
		if n.from == "" {
			err = os.Remove(filepath.Join(dir, n.to))
		} else {
			err = os.Rename(filepath.Join(dir, n.to), filepath.Join(dir, n.from))
		}
		if !errors.Is(err, fs.ErrNotExist) {
			failure = errors.Join(failure, err)
		}
	}
	return failure
}
