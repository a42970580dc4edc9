package fusefs

import (
	"math/rand/v2"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/spoolraft/spoolraft/test/support/dice"
)

const (
	pageBytes   = 4096
	sectorBytes = 512
)

// page is the content of one page of a file.
type page [pageBytes]byte

// zeroPage is shared by every page that was allocated and never written.
var zeroPage = &page{}

// Options configure a disk.
type Options struct {
	Journal       bool  // If set, any fsync makes all directory changes durable.
	CapacityBytes int64 // 0 means 1 TiB
	Lying         bool  // If set, fsync succeeds but makes nothing durable.

	SyncDelay time.Duration // the maximum random delay before each fsync takes effect
}

// Disk is a file system with a volatile and a durable state.
type Disk struct {
	opts Options

	mu      sync.Mutex
	root    *inode
	lastIno uint64
	used    int64 // bytes of live pages
	free    int64 // bytes that may still be allocated
	pending []rename
	losses  int           // the number of power losses so far
	hung    chan struct{} // closed when fsyncs resume; nil unless fsyncs hang
	trap    *trap
	broken  bool   // whether fsync fails
	scratch []byte // a reusable buffer for simulating corruption
}

// inode is a file or a directory. The fields whose names start with "saved" hold its durable
// state.
type inode struct {
	ino      uint64
	dir      bool
	mode     uint32
	modified time.Time

	names, savedNames map[string]*inode // the entries of a directory

	pages, savedPages map[int64]*page // the content of a file
	dirty             map[int64]bool  // the pages that may differ from the saved ones
	size, savedSize   int64
}

// rename is a directory change that is not yet durable. A power loss keeps or discards it
// atomically.
type rename []edit

// edit sets one entry of a directory. A nil inode removes the entry.
type edit struct {
	in   *inode
	name string
	to   *inode
}

// NewDisk returns an empty disk.
func NewDisk(opts Options) *Disk {
	if opts.CapacityBytes == 0 {
		opts.CapacityBytes = 1 << 40
	}
	d := &Disk{opts: opts, free: opts.CapacityBytes}
	d.root = d.newInode(true, 0o755)
	return d
}

func (d *Disk) newInode(dir bool, mode uint32) *inode {
	d.lastIno++
	n := &inode{ino: d.lastIno, dir: dir, mode: mode, modified: time.Now()}
	if dir {
		n.names, n.savedNames = map[string]*inode{}, map[string]*inode{}
	} else {
		n.pages, n.savedPages, n.dirty = map[int64]*page{}, map[int64]*page{}, map[int64]bool{}
	}
	return n
}

// change makes edits visible and remembers them as not yet durable.
func (d *Disk) change(edits ...edit) {
	for _, e := range edits {
		e.apply(e.in.names)
		e.in.modified = time.Now()
	}
	d.pending = append(d.pending, edits)
}

func (e edit) apply(names map[string]*inode) {
	if e.to == nil {
		delete(names, e.name)
	} else {
		names[e.name] = e.to
	}
}

func (r rename) touches(dir *inode) bool {
	return slices.ContainsFunc(r, func(e edit) bool { return e.in == dir })
}

func (r rename) save() {
	for _, e := range r {
		e.apply(e.in.savedNames)
	}
}

// saveNames makes the pending changes of a directory durable. If dir is nil, it does so for all
// directories.
func (d *Disk) saveNames(dir *inode) {
	d.pending = slices.DeleteFunc(d.pending, func(r rename) bool {
		if dir != nil && !r.touches(dir) {
			return false
		}
		r.save()
		return true
	})
}

// write writes data to the file, and stops early if the disk fills up.
func (d *Disk) write(n *inode, data []byte, off int64) (int, syscall.Errno) {
	done := 0
	for done < len(data) {
		at := off + int64(done)
		index, within := at/pageBytes, int(at%pageBytes)
		p, err := d.writable(n, index)
		if err != 0 {
			break
		}
		done += copy(p[within:], data[done:])
	}
	n.size = max(n.size, off+int64(done))
	n.modified = time.Now()
	if done == 0 && len(data) > 0 {
		return 0, syscall.ENOSPC
	}
	return done, 0
}

// writable returns a page that can be modified in place. It first copies a page that is shared
// with the durable state.
func (d *Disk) writable(n *inode, index int64) (*page, syscall.Errno) {
	p := n.pages[index]
	if p == nil {
		if d.free < pageBytes {
			return nil, syscall.ENOSPC
		}
		d.charge(1)
		p = zeroPage
	}
	if p == zeroPage || p == n.savedPages[index] {
		own := *p
		p = &own
		n.pages[index] = p
	}
	n.dirty[index] = true
	return p, 0
}

func (d *Disk) charge(pages int64) {
	d.used += pages * pageBytes
	d.free -= pages * pageBytes
}

// allocate reserves pages, which read as zeros.
func (d *Disk) allocate(n *inode, off, length int64, keepSize bool) syscall.Errno {
	for index := off / pageBytes; index*pageBytes < off+length; index++ {
		if n.pages[index] != nil {
			continue
		}
		if d.free < pageBytes {
			return syscall.ENOSPC
		}
		d.charge(1)
		n.pages[index] = zeroPage
		n.dirty[index] = true
	}
	if !keepSize {
		n.size = max(n.size, off+length)
	}
	return 0
}

// truncate sets the file's size and discards any data beyond it.
func (d *Disk) truncate(n *inode, size int64) syscall.Errno {
	if size < n.size {
		for index := range n.pages {
			if index*pageBytes >= size {
				delete(n.pages, index)
				n.dirty[index] = true
				d.charge(-1)
			}
		}
		if within := size % pageBytes; within > 0 && n.pages[size/pageBytes] != nil {
			p, err := d.writable(n, size/pageBytes)
			if err != 0 {
				return err
			}
			clear(p[within:])
		}
	}
	n.size = size
	n.modified = time.Now()
	return 0
}

// read copies the file's content into dest. Holes read as zeros.
func (n *inode) read(dest []byte, off int64) int {
	if off >= n.size {
		return 0
	}
	dest = dest[:min(int64(len(dest)), n.size-off)]
	for done := 0; done < len(dest); {
		at := off + int64(done)
		p := n.pages[at/pageBytes]
		if p == nil {
			p = zeroPage
		}
		done += copy(dest[done:], p[at%pageBytes:])
	}
	return len(dest)
}

// save makes the file's content durable.
func (n *inode) save() {
	for index := range n.dirty {
		if p := n.pages[index]; p != nil {
			n.savedPages[index] = p
		} else {
			delete(n.savedPages, index)
		}
	}
	clear(n.dirty)
	n.savedSize = n.size
}

// sync performs an fsync of a file or a directory.
func (d *Disk) sync(n *inode) syscall.Errno {
	d.mu.Lock()
	defer d.mu.Unlock()
	losses := d.losses
	if maxDelay := d.opts.SyncDelay; maxDelay > 0 {
		d.mu.Unlock()
		time.Sleep(rand.N(maxDelay))
		d.mu.Lock()
	}
	if t := d.trap; t != nil && n == d.find(t.path) {
		d.trap = nil
		d.hung = make(chan struct{})
		close(t.triggered)
	}
	for d.hung != nil {
		hung := d.hung
		d.mu.Unlock()
		<-hung
		d.mu.Lock()
	}
	if d.broken || d.losses != losses {
		return syscall.EIO
	}
	if d.opts.Lying {
		return 0
	}
	if n.dir {
		d.saveNames(n)
	} else {
		n.save()
	}
	if d.opts.Journal {
		d.saveNames(nil)
	}
	return 0
}

// PowerLoss discards the state that is not durable. The argument keep is the probability that a dirty page
// survives, and half of the surviving pages are torn. Pending directory changes survive with the same
// probability, oldest first, until one is lost. The disk must not be mounted.
func (d *Disk) PowerLoss(keep float64, choice dice.Dice) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.losses++
	for len(d.pending) > 0 && choice.Chance(keep) {
		d.pending[0].save()
		d.pending = d.pending[1:]
	}
	d.pending = nil
	d.used = 0
	d.root.lose(keep, choice, func() { d.used += pageBytes })
	d.free = d.opts.CapacityBytes - d.used
}

// lose applies a power loss to the inode and its children. It visits names and pages in sorted
// order, so that the same seed gives the same result.
func (n *inode) lose(keep float64, choice dice.Dice, count func()) {
	if n.dir {
		n.names = map[string]*inode{}
		for _, name := range sortedKeys(n.savedNames) {
			n.names[name] = n.savedNames[name]
			n.names[name].lose(keep, choice, count)
		}
		return
	}
	for _, index := range sortedKeys(n.dirty) {
		if choice.Chance(keep) {
			n.survive(index, choice)
		}
	}
	if n.size != n.savedSize && choice.Chance(keep) {
		n.savedSize = n.size
	}
	n.size = n.savedSize
	n.pages = map[int64]*page{}
	for index, p := range n.savedPages {
		n.pages[index] = p
		count()
	}
	clear(n.dirty)
}

// survive makes a dirty page durable, either completely or only in some of its sectors.
func (n *inode) survive(index int64, choice dice.Dice) {
	after := n.pages[index]
	if after == nil {
		return // A truncate removed the page, so its durable version stays unchanged.
	}
	if choice.Chance(0.5) {
		n.savedPages[index] = after
		return
	}
	torn := page{}
	if before := n.savedPages[index]; before != nil {
		torn = *before
	}
	for at := 0; at < pageBytes; at += sectorBytes {
		if choice.Chance(0.5) {
			copy(torn[at:at+sectorBytes], after[at:])
		}
	}
	n.savedPages[index] = &torn
}

func sortedKeys[K ~string | ~int64, V any](m map[K]V) []K {
	keys := make([]K, 0, len(m))
	for k := range m {
		keys = append(keys, k)
	}
	slices.Sort(keys)
	return keys
}
