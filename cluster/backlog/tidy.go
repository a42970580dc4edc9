package backlog

import (
	"cmp"
	"errors"
	"os"
	"slices"
	"sync/atomic"

	"github.com/spoolraft/spoolraft/fsm"
)

// Step limits one step of a compaction.
type Step struct {
	LivePercent int64 // A file is compacted only if less than this percentage of it is live (still needed by a message).
	Bytes       int64 // The step writes at most this much.
}

// Waste is the disk space that payload files still use for messages that no longer exist.
type Waste struct {
	Unused int64 // bytes in files that have no live payload; these files are deleted after the next snapshot
	Sparse int64 // bytes of removed messages in the mostly unused files that a [Compactor] would select
}

// Compactor copies the live payloads out of files that are mostly dead, so that a few old messages do not
// keep many consumed messages on disk. The original files are not freed until the next snapshot, so the
// compactor works in steps that fit into the free disk space. Only the Borrowed method is safe for
// concurrent use.
type Compactor struct {
	store    *Store
	emptied  []string // the files whose payloads the last step copied; a path is dropped once its file is deleted
	borrowed atomic.Int64
}

// NewCompactor returns a compactor for the files of a store.
func NewCompactor(s *Store) *Compactor { return &Compactor{store: s} }

// Borrowed returns how many bytes the most recent compaction step copied. Those bytes are on disk twice
// until the original files are deleted. From then on, Borrowed returns 0.
func (c *Compactor) Borrowed() int64 { return c.borrowed.Load() }

// Survey returns how much disk space in payload files the next snapshot can free, and how much compaction
// can free. For compaction, it counts a file only if the data that is still needed is below
// step.LivePercent of the file and at most step.Bytes. It reads no files.
func (c *Compactor) Survey(m Machine, step Step) (w Waste) {
	var live map[*file]int64
	if m.PayloadSizes().Placed > 0 {
		live = liveBytes(m.Image())
	}
	w.Unused = c.store.Kept().bytesExcept(live)
	if c.waiting(live) {
		return w
	}
	for _, f := range sparse(live, step) {
		w.Sparse += f.bytes - live[f]
	}
	return w
}

// Compact runs one step of compaction, which copies the live payloads out of partly unused files so that
// those files can be deleted. It begins with the sparsest files. The store can move payloads from memory
// to disk at the same time.
//
// Compact does nothing while the files that the previous step copied from still exist. A backup or a
// transfer to another node can keep those files on disk for as long as it reads them, and further steps
// could fill the disk meanwhile.
//
// Payloads that cannot be read stay where they are. The step continues with the remaining payloads, and
// returns the first [*fsm.UnreadError].
func (c *Compactor) Compact(m Machine, step Step) error {
	image := m.Image()
	live := liveBytes(image)
	if c.waiting(live) {
		return nil
	}
	chosen := make(map[fsm.Place]bool)
	for _, f := range sparse(live, step) {
		if live[f] <= step.Bytes {
			step.Bytes -= live[f]
			chosen[f] = true
			f.compacted.Store(true)
			c.emptied = append(c.emptied, f.path)
		}
	}
	var unread error
	to, from := c.store.newPile(m), new(fsm.PlaceReader)
	for run := range image.Placed() {
		if !chosen[run.Place] {
			continue
		}
		if err := image.Load(&run, from); err != nil {
			unread = cmp.Or(unread, err)
			continue
		}
		c.borrowed.Add(int64(run.Bytes))
		if err := to.add(run); err != nil {
			return errors.Join(err, unread)
		}
	}
	return errors.Join(to.finish(), unread)
}

// waiting reports whether a file that the last compaction step emptied is still on disk.
func (c *Compactor) waiting(live map[*file]int64) bool {
	if len(c.emptied) == 0 {
		return false
	}
	inUse := make(map[string]bool, len(live)) // After a failed step, a file can still have live payloads. It will not be deleted, so do not wait for it.
	for f := range live {
		inUse[f.path] = true
	}
	c.emptied = slices.DeleteFunc(c.emptied, func(path string) bool {
		_, err := os.Stat(path)
		return inUse[path] || errors.Is(err, os.ErrNotExist)
	})
	if len(c.emptied) > 0 {
		return true
	}
	c.borrowed.Store(0)
	return false
}

// liveBytes returns how many bytes of each file belong to the messages in image, a point-in-time copy of
// the state machine.
func liveBytes(image *fsm.Image) map[*file]int64 {
	live := make(map[*file]int64)
	for run := range image.Placed() {
		if f, ok := run.Place.(*file); ok {
			live[f] += int64(run.Bytes)
		}
	}
	return live
}

// sparse returns the files that one compaction step may rewrite, beginning with the file that has the
// smallest share of live bytes. It leaves out files that may lack a payload, because they must be repaired
// first.
func sparse(live map[*file]int64, step Step) (files []*file) {
	for f, bytes := range live {
		if 100*bytes < step.LivePercent*f.bytes && bytes <= step.Bytes && !f.unsound() {
			files = append(files, f)
		}
	}
	slices.SortFunc(files, func(a, b *file) int {
		return cmp.Or(cmp.Compare(live[a]*b.bytes, live[b]*a.bytes), cmp.Compare(a.path, b.path))
	})
	return files
}

// bytesExcept returns the total size of the files in f that are not in the live map.
func (f *Files) bytesExcept(live map[*file]int64) (bytes int64) {
	f.each(func(x *file) {
		if _, ok := live[x]; !ok {
			bytes += x.bytes
		}
	})
	return bytes
}
