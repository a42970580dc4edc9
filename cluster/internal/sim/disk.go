package sim

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hashicorp/raft-wal/types"
)

// sectorBytes is how many bytes a disk writes atomically.
const sectorBytes = 512

// disk is the file system through which one process accesses the files of its log. The files are real, but
// an fsync takes virtual time. Until the fsync has ended, a power loss can undo a write.
type disk struct {
	types.VFS
	process  *process
	busy     gate         // held during an fsync, and during the creation of a file
	finished atomic.Int64 // how many of those operations have ended

	mu       sync.Mutex
	unsynced []*write
}

// write describes a file write that is not fsynced yet. It keeps the overwritten bytes, so that a
// simulated power loss can undo the write.
type write struct {
	file     string
	offset   int64
	old      []byte
	messages []string // the workload's names, such as "m12", for the messages whose payloads begin in the written bytes
	failed   bool     // Its fsync has failed. As on Linux, it stays in the page cache, but no later fsync covers it.
}

func (d *disk) Create(dir, name string, size uint64) (types.WritableFile, error) {
	if d.process.machine.conditions().noSpace {
		return nil, syscall.ENOSPC
	}
	f, err := d.VFS.Create(dir, name, size)
	return &file{f, d, name}, err
}

func (d *disk) OpenWriter(dir, name string) (types.WritableFile, error) {
	f, err := d.VFS.OpenWriter(dir, name)
	return &file{f, d, name}, err
}

// pageCache returns the writes that are not fsynced yet, the oldest first.
func (d *disk) pageCache() []*write {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.Clone(d.unsynced)
}

type file struct {
	types.WritableFile
	disk *disk
	name string
}

func (f *file) WriteAt(b []byte, offset int64) (int, error) {
	if f.disk.process.machine.conditions().noSpace {
		return 0, syscall.ENOSPC
	}
	w := &write{file: f.name, offset: offset, old: make([]byte, len(b)), messages: messagesIn(b)}
	if _, err := f.ReadAt(w.old, offset); err != nil && err != io.EOF {
		return 0, err
	}
	n, err := f.WritableFile.WriteAt(b, offset)
	if err == nil { // A failed write needs no undo record. If the disk fills up during a write, the underlying WriteAt erases the partial write.
		f.disk.mu.Lock()
		f.disk.unsynced = append(f.disk.unsynced, w)
		f.disk.mu.Unlock()
	}
	return n, err
}

// errEnded keeps the goroutines of an ended process from acting on an fsync that never completed.
var errEnded = errors.New("the process has ended")

func (f *file) Sync() error {
	d := f.disk
	covered := slices.DeleteFunc(d.pageCache(), func(w *write) bool { return w.file != f.name || w.failed })
	defer d.occupy()()
	d.process.emit(eventWrite)
	d.process.awaitDisk()
	if !d.process.alive() {
		return errEnded
	}
	if err := d.process.machine.conditions().fsyncError; err != nil && len(covered) > 0 {
		d.fail(covered)
		return err
	}
	d.mu.Lock()
	d.unsynced = slices.DeleteFunc(d.unsynced, func(w *write) bool { return slices.Contains(covered, w) })
	d.mu.Unlock()
	for _, w := range covered {
		d.process.machine.run.ledger.fsynced(d.process.machine.name, w.messages)
	}
	d.process.emit(eventFsync)
	return nil
}

// fail records that the fsync of some writes has failed.
func (d *disk) fail(writes []*write) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for i, w := range d.unsynced {
		if slices.Contains(writes, w) {
			d.unsynced[i] = &write{file: w.file, offset: w.offset, old: w.old, failed: true}
		}
	}
}

// evict drops a file from the page cache, which undoes its failed writes.
func (d *disk) evict(path string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	isDropped := func(w *write) bool { return w.failed && w.file == filepath.Base(path) }
	dropped := slices.DeleteFunc(slices.Clone(d.unsynced), func(w *write) bool { return !isDropped(w) })
	d.unsynced = slices.DeleteFunc(d.unsynced, isDropped)
	d.process.machine.run.must(undo(filepath.Dir(path), dropped, func(*write) bool { return true }))
}

// occupy begins an operation that takes virtual time, and returns the function that ends it.
func (d *disk) occupy() (end func()) {
	d.busy.enter()
	return func() {
		d.finished.Add(1)
		d.busy.leave()
	}
}

// awaitIdle returns when no operation is in progress. That includes those of a rotation, which a write may just
// have started in the background, and which holds the log's mutex from its first operation to its last.
func (d *disk) awaitIdle() {
	for seen := int64(-1); seen != d.finished.Load(); {
		seen = d.finished.Load()
		time.Sleep(time.Nanosecond)
		d.busy.enter()
		d.busy.leave()
	}
}

// losePower undoes the unsynced writes in a log directory. It undoes either all of them, or a random
// subset of their sectors. It returns the messages of the writes that have survived whole. Those are as durable
// as after an fsync.
func losePower(logDir string, unsynced []*write, d *dice) (survivors []string, err error) {
	torn := d.oneIn(2)
	damaged := map[*write]bool{}
	err = undo(logDir, unsynced, func(w *write) bool {
		isLost := !torn || d.oneIn(2)
		damaged[w] = damaged[w] || isLost
		return isLost
	})
	for _, w := range unsynced {
		if damaged[w] {
			break // The log ends at its first damaged write.
		}
		survivors = append(survivors, w.messages...)
	}
	return survivors, err
}

// undo restores each sector of some writes for which isLost returns true.
func undo(logDir string, unsynced []*write, isLost func(*write) bool) error {
	for _, w := range slices.Backward(unsynced) {
		f, err := os.OpenFile(filepath.Join(logDir, w.file), os.O_WRONLY, 0)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		for old, offset := w.old, w.offset; len(old) > 0 && err == nil; {
			n := min(len(old), sectorBytes-int(offset%sectorBytes))
			if isLost(w) {
				_, err = f.WriteAt(old[:n], offset)
			}
			old, offset = old[n:], offset+int64(n)
		}
		if err := errors.Join(err, f.Close()); err != nil {
			return err
		}
	}
	return nil
}

// gate is a lock for use in a synctest bubble. Virtual time can advance while a goroutine waits for a
// gate, but not while it waits for a mutex.
type gate chan struct{}

func newGate() gate   { return make(gate, 1) }
func (g gate) enter() { g <- struct{}{} }
func (g gate) leave() { <-g }
