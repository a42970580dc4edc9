// Package table provides a sorted set of rows of numbers that is compressed and copy-on-write.
package table

import "slices"

const (
	pageLeaves = 128
	// Two neighboring leaves are merged if they have at most mergeAt rows together. Two neighboring pages are
	// merged if they have at most mergeAt leaves together.
	mergeAt = 96
	// nearbyParts is how many parts around its estimate a search tries, before it falls back to a binary search.
	nearbyParts = 6
)

// Table is a sorted set of rows. A row consists of numbers and one value of type V, called its reference.
// The table is a B-tree with two levels: it holds pages, and each page holds leaves. Leaves are
// compressed: neighboring rows are similar, so most fields take two bytes or fewer. The zero value is an
// empty table.
//
// The table is copy-on-write. The epoch is a counter that increases with each copy. A page or leaf whose
// epoch is older than the table's may be shared with the table from which it was forked,
// so the table copies it before changing it.
type Table[R Row, V comparable] struct {
	epoch  uint64
	shared bool // whether the pages slice is shared with a point-in-time copy of the table
	pages  []part[page[R, V]]
	rows   int
	bytes  int // the size of all leaves
}

type page[R Row, V comparable] struct {
	epoch  uint64
	leaves []part[leaf[R, V]]
}

// part is the entry for a page in a table, or for a leaf in a page. No part is empty, except for the last leaf
// of an empty table.
type part[T any] struct {
	from Key // a lower bound of the part's keys; not meaningful for a table's first page or a page's first leaf
	rows int
	to   *T
}

// New returns an empty table with the given epoch.
func New[R Row, V comparable](epoch uint64) Table[R, V] { return Table[R, V]{epoch: epoch} }

// partFor returns the index of the part that a key belongs in.
func partFor[T any](parts []part[T], k Key) (i int) {
	last := len(parts) - 1
	if last == 0 || k.Less(parts[1].from) {
		return 0
	}
	if !k.Less(parts[last].from) {
		return last
	}
	i = min(1+k.estimate(parts[1].from, parts[last].from, last-1), last-1)
	for range nearbyParts {
		switch {
		case k.Less(parts[i].from):
			i--
		case k.Less(parts[i+1].from):
			return i
		default:
			i++
		}
	}
	i = 0
	for span := len(parts); span > 1; span -= span / 2 {
		i += span / 2 * (1 - k.below(parts[i+span/2].from))
	}
	return i
}

// FirstColumn yields the first field of each row, in order.
func (t *Table[R, V]) FirstColumn(yield func(uint64) bool) {
	var r R
	for c := t.Seek(Key{}); ; {
		if _, ok := c.Next(&r); !ok || !yield(r[0]) {
			return
		}
	}
}

// Fork returns a copy that can change while t stays as it is. The epoch must differ from all that t has had.
func (t *Table[R, V]) Fork(epoch uint64) Table[R, V] {
	c := *t
	c.epoch, c.shared = epoch, true
	return c
}

// Len returns the number of rows.
func (t *Table[R, V]) Len() int { return t.rows }

// Bytes estimates how much of the heap the rows take.
func (t *Table[R, V]) Bytes() int { return t.bytes }

// locate returns the page, the leaf and the index of the row with key k. If there is no such row, it
// returns the position at which to insert it. The table must have at least one page.
func (t *Table[R, V]) locate(k Key) (p, l, i int, found bool) {
	p = partFor(t.pages, k)
	l = partFor(t.pages[p].to.leaves, k)
	i, found = t.leaf(p, l).search(k)
	return p, l, i, found
}

func (t *Table[R, V]) leaf(p, l int) *leaf[R, V] { return t.pages[p].to.leaves[l].to }

func (t *Table[R, V]) lastLeaf() *leaf[R, V] {
	leaves := t.pages[len(t.pages)-1].to.leaves
	return leaves[len(leaves)-1].to
}

// Get reads the row with key k into r.
func (t *Table[R, V]) Get(k Key, r *R) (ref V, ok bool) {
	if t.rows == 0 {
		return ref, false
	}
	p, l, i, found := t.locate(k)
	if !found {
		return ref, false
	}
	return t.leaf(p, l).read(i, r), true
}

// MinKey returns the key of the first row.
func (t *Table[R, V]) MinKey() (Key, bool) {
	if t.rows == 0 {
		return Key{}, false
	}
	return t.leaf(0, 0).key(0), true
}

// MaxKey returns the key of the last row.
func (t *Table[R, V]) MaxKey() (Key, bool) {
	if t.rows == 0 {
		return Key{}, false
	}
	last := t.lastLeaf()
	return last.key(last.len() - 1), true
}

// Ceiling returns the first key that is not below k.
func (t *Table[R, V]) Ceiling(k Key) (Key, bool) {
	var r R
	c := t.Seek(k)
	_, ok := c.Next(&r)
	return keyOf(&r), ok
}

// Rank returns the number of rows whose key is below k.
func (t *Table[R, V]) Rank(k Key) int {
	if t.rows == 0 {
		return 0
	}
	p, l, rank, _ := t.locate(k)
	return rowsIn(t.pages[:p]) + rowsIn(t.pages[p].to.leaves[:l]) + rank
}

func rowsIn[T any](parts []part[T]) (rows int) {
	for i := range parts {
		rows += parts[i].rows
	}
	return rows
}

// Cursor walks the rows of a table that does not change meanwhile.
type Cursor[R Row, V comparable] struct {
	t       *Table[R, V]
	p, l, i int
}

// Seek returns a cursor before the first row whose key is not below k.
func (t *Table[R, V]) Seek(k Key) Cursor[R, V] {
	c := Cursor[R, V]{t: t}
	if t.rows > 0 {
		c.p, c.l, c.i, _ = t.locate(k)
	}
	return c
}

// Next reads the next row into r. It reports false at the end.
func (c *Cursor[R, V]) Next(r *R) (ref V, ok bool) {
	for ; c.p < len(c.t.pages); c.p, c.l = c.p+1, 0 {
		for leaves := c.t.pages[c.p].to.leaves; c.l < len(leaves); c.l, c.i = c.l+1, 0 {
			if l := leaves[c.l].to; c.i < l.len() {
				c.i++
				return l.read(c.i-1, r), true
			}
		}
	}
	return ref, false
}

// Previous reads the row before the cursor into r, and moves the cursor before it. It reports false at the beginning.
func (c *Cursor[R, V]) Previous(r *R) bool {
	for c.i == 0 {
		switch {
		case c.l > 0:
			c.l--
		case c.p > 0:
			c.p--
			c.l = len(c.t.pages[c.p].to.leaves) - 1
		default:
			return false
		}
		c.i = c.t.leaf(c.p, c.l).len()
	}
	c.i--
	c.t.leaf(c.p, c.l).read(c.i, r)
	return true
}

// own returns a leaf that may be changed. It first copies the leaf and its page if a point-in-time copy of
// the table may share them.
func (t *Table[R, V]) own(p, l int) *leaf[R, V] {
	at := &t.ownPage(p).leaves[l]
	if at.to.epoch != t.epoch {
		t.bytes -= at.to.bytes()
		at.to = at.to.clone(t.epoch)
		t.bytes += at.to.bytes()
	}
	return at.to
}

func (t *Table[R, V]) ownPage(p int) *page[R, V] {
	if t.shared {
		t.pages, t.shared = slices.Clone(t.pages), false
	}
	at := &t.pages[p]
	if at.to.epoch != t.epoch {
		at.to = &page[R, V]{t.epoch, slices.Clone(at.to.leaves)}
	}
	return at.to
}

func (t *Table[R, V]) count(p, l, rows int) {
	t.rows += rows
	t.pages[p].rows += rows
	t.pages[p].to.leaves[l].rows += rows
}

// Set adds a row, or replaces the row that has the same key.
func (t *Table[R, V]) Set(r *R, ref V) {
	if t.pages == nil {
		first := &leaf[R, V]{epoch: t.epoch}
		t.pages, t.bytes = []part[page[R, V]]{{to: &page[R, V]{t.epoch, []part[leaf[R, V]]{{to: first}}}}}, first.bytes()
	}
	p, l, i, found := t.locate(keyOf(r))
	into := t.own(p, l)
	t.bytes -= into.bytes()
	if into.len() == 0 {
		into.restart(r, ref)
	}
	if !found {
		t.count(p, l, 1)
	}
	switch {
	case !into.fits(r), !found && into.len() == leafRows:
		t.repack(p, l, i, found, r, ref)
	case !found:
		into.open(i, into == t.lastLeaf())
		fallthrough
	default:
		into.write(i, r, ref)
	}
	t.bytes += into.bytes()
}

// repack is like [Table.Set], for a row that does not fit into its leaf because the columns are too narrow
// or the leaf is full. It encodes the leaf's rows again, and splits the leaf if necessary.
func (t *Table[R, V]) repack(p, l, i int, found bool, r *R, ref V) {
	left := t.leaf(p, l)
	var u unpacked[R, V]
	u.add(left, 0, i)
	u.rows[i], u.refs[i], u.n = *r, ref, i+1
	if found {
		i++
	}
	u.add(left, i, left.len())
	if u.n <= leafRows {
		left.pack(u.rows[:u.n], u.refs[:u.n])
		return
	}
	kept, right := u.n/2, &leaf[R, V]{epoch: t.epoch}
	appended := i == leafRows && left == t.lastLeaf()
	if appended {
		kept = leafRows
	}
	clear(left.widths[:])
	if left.pack(u.rows[:kept], u.refs[:kept]); appended {
		right.widths = left.widths
	}
	right.pack(u.rows[kept:u.n], u.refs[kept:u.n])
	t.bytes += right.bytes()
	in := t.pages[p].to
	in.leaves[l].rows = kept
	in.leaves = slices.Insert(in.leaves, l+1, part[leaf[R, V]]{right.key(0), right.len(), right})
	if len(in.leaves) > pageLeaves {
		t.splitPage(p)
	}
}

func (t *Table[R, V]) splitPage(p int) {
	in := t.pages[p].to
	left, right := slices.Clone(in.leaves[:pageLeaves/2]), slices.Clone(in.leaves[pageLeaves/2:])
	in.leaves, t.pages[p].rows = left, rowsIn(left)
	t.pages = slices.Insert(t.pages, p+1, part[page[R, V]]{right[0].from, rowsIn(right), &page[R, V]{t.epoch, right}})
}

// Remove deletes the row with key k, if there is one.
func (t *Table[R, V]) Remove(k Key) {
	if t.rows == 0 {
		return
	}
	p, l, i, found := t.locate(k)
	if !found {
		return
	}
	from := t.own(p, l)
	t.bytes -= from.bytes()
	from.remove(i)
	t.count(p, l, -1)
	switch {
	case t.rows == 0 && len(from.data) > 256:
		from.data = nil
	case from.len() == 0 && t.rows > 0:
		t.dropLeaf(p, l)
		return
	case from.wastes(from.len()) && p+l > 0: // Do not shrink the table's first leaf. Rows are usually removed from the front, so that leaf will soon be empty.
		from.resize(from.len())
	}
	t.bytes += from.bytes()
	leaves := t.pages[p].to.leaves
	if l > 0 && leaves[l-1].rows+leaves[l].rows <= mergeAt {
		t.mergeLeaves(p, l-1)
	} else if l+1 < len(leaves) && leaves[l].rows+leaves[l+1].rows <= mergeAt {
		t.mergeLeaves(p, l)
	}
}

// mergeLeaves joins a leaf and the next one.
func (t *Table[R, V]) mergeLeaves(p, l int) {
	left, right, both := t.leaf(p, l), t.leaf(p, l+1), &leaf[R, V]{epoch: t.epoch}
	var u unpacked[R, V]
	u.add(left, 0, left.len())
	u.add(right, 0, right.len())
	both.pack(u.rows[:u.n], u.refs[:u.n])
	t.bytes += both.bytes() - left.bytes() - right.bytes()
	at := &t.pages[p].to.leaves[l]
	at.rows, at.to = u.n, both
	t.dropLeaf(p, l+1)
}

// dropLeaf takes a leaf out of its page. It changes the page in place, so the page must not be shared with
// a read-only copy of the table.
func (t *Table[R, V]) dropLeaf(p, l int) {
	in := t.pages[p].to
	in.leaves = slices.Delete(in.leaves, l, l+1)
	switch {
	case len(in.leaves) == 0:
		t.pages = slices.Delete(t.pages, p, p+1)
	case p > 0 && len(t.pages[p-1].to.leaves)+len(in.leaves) <= mergeAt:
		t.mergePages(p - 1)
	case p+1 < len(t.pages) && len(in.leaves)+len(t.pages[p+1].to.leaves) <= mergeAt:
		t.mergePages(p)
	}
}

// mergePages joins a page and the next one.
func (t *Table[R, V]) mergePages(p int) {
	left, right := t.ownPage(p), t.pages[p+1]
	seam := len(left.leaves)
	left.leaves = slices.Concat(left.leaves, right.to.leaves)
	left.leaves[seam].from = right.from
	t.pages[p].rows += right.rows
	t.pages = slices.Delete(t.pages, p+1, p+2)
}
