package table

import (
	"encoding/binary"
	"math/bits"
	"slices"
)

// MaxColumns is the length of the longest [Row].
const MaxColumns = 13

const (
	leafRows  = 128
	leafBytes = 136 // the size of a leaf's struct without the base array, plus its entry in the parent [page]
	wordBytes = 8   // Every field is read as a whole word, so this much padding follows the last row.
)

// Row is a row of a [Table]. If rows have two or three columns, all columns form the sort key. If they
// have seven, the first three do. Otherwise only the first column does.
type Row interface {
	~[2]uint64 | ~[3]uint64 | ~[4]uint64 | ~[7]uint64 | ~[8]uint64 | ~[11]uint64 | ~[MaxColumns]uint64
}

// Key holds the columns by which a [Row] is sorted. The others are zero.
type Key struct{ First, Second, Third uint64 }

// Less reports whether k sorts before o.
func (k Key) Less(o Key) bool { return k.below(o) == 1 }

// below returns 1 if k is less than o, and otherwise 0. A binary search computes with it, because a processor
// would mispredict half of its branches.
func (k Key) below(o Key) int {
	_, borrow := bits.Sub64(k.Third, o.Third, 0)
	_, borrow = bits.Sub64(k.Second, o.Second, borrow)
	_, borrow = bits.Sub64(k.First, o.First, borrow)
	return int(borrow)
}

// estimate returns the position that k would have, from 0 to n, if keys were spread evenly from first to last.
// Those two must differ and enclose k. A search that starts there reads less memory than a binary search.
func (k Key) estimate(first, last Key, n int) int {
	part, whole := k.First-first.First, last.First-first.First
	if whole == 0 {
		part, whole = k.Second-first.Second, last.Second-first.Second
	}
	if whole == 0 {
		part, whole = k.Third-first.Third, last.Third-first.Third
	}
	high, low := bits.Mul64(part, uint64(n))
	at, _ := bits.Div64(high, low, whole)
	return int(at)
}

// keyColumns returns how many columns form the key of a [Row] with so many in all.
func keyColumns(columns int) int {
	switch columns {
	case 2:
		return 2
	case 3, 7:
		return 3
	}
	return 1
}

func keyOf[R Row](r *R) Key {
	switch last := keyColumns(len(*r)) - 1; last {
	case 1:
		return Key{First: (*r)[0], Second: (*r)[1]}
	case 2:
		return Key{(*r)[0], (*r)[1], (*r)[last]}
	}
	return Key{First: (*r)[0]}
}

// leaf holds consecutive rows of a [Table]. A row consists of numeric fields and one value of type V,
// called its reference. Each field is stored as its difference from the column's base value. Each column
// uses only as many bytes per row as its values in this leaf need. A column whose values are all equal
// needs no bytes.
type leaf[R Row, V comparable] struct {
	epoch  uint64
	base   R
	widths [MaxColumns]uint8
	stride uint8  // the sum of the widths
	rows   uint8  // at most leafRows
	start  int    // the offset of the first row in data
	data   []byte // len(data) always equals cap(data)
	ref    V      // if refs is nil, the value of type V that all rows share
	refs   []V
}

// widthMasks has an element for every uint8, so that a lookup needs no bounds check.
var widthMasks = [256]uint64{0, 1<<8 - 1, 1<<16 - 1, 1<<24 - 1, 1<<32 - 1, 1<<40 - 1, 1<<48 - 1, 1<<56 - 1, 1<<64 - 1}

func widthMask(width uint8) uint64 { return widthMasks[width] }

func widthOf(v uint64) uint8 { return uint8((bits.Len64(v) + 7) / 8) }

func (l *leaf[R, V]) len() int { return int(l.rows) }

// bytes estimates how much of the heap the leaf takes.
func (l *leaf[R, V]) bytes() int {
	return leafBytes + wordBytes*(len(l.base)+cap(l.refs)) + len(l.data)
}

func (l *leaf[R, V]) offset(i int) int { return l.start + i*int(l.stride) }

func (l *leaf[R, V]) field(offset, column int) uint64 {
	return l.base[column] + binary.LittleEndian.Uint64(l.data[offset:])&widthMask(l.widths[column])
}

func (l *leaf[R, V]) key(i int) Key {
	offset := l.offset(i)
	k := Key{First: l.field(offset, 0)}
	if keyColumns(len(l.base)) >= 2 {
		k.Second = l.field(offset+int(l.widths[0]), 1)
	}
	if keyColumns(len(l.base)) == 3 {
		k.Third = l.field(offset+int(l.widths[0]+l.widths[1]), 2)
	}
	return k
}

// read decodes a row into r and returns its reference.
func (l *leaf[R, V]) read(i int, r *R) V {
	offset := l.offset(i)
	for c := range len(*r) {
		(*r)[c] = l.field(offset, c)
		offset += int(l.widths[c])
	}
	if l.refs == nil {
		return l.ref
	}
	return l.refs[i]
}

// search returns the index of the first row whose key is not below k, and reports whether that row's key
// equals k.
func (l *leaf[R, V]) search(k Key) (i int, found bool) {
	if l.rows == 0 {
		return 0, false
	}
	low, high := 0, l.len()-1
	first, last := l.key(low), l.key(high)
	if last.Less(k) {
		return l.len(), false
	}
	if !first.Less(k) {
		return 0, first == k
	}
	// Row low is below k, and row high is not. The steps from the estimate double until they pass k.
	for at, step := max(k.estimate(first, last, high), 1), 1; low < at && at < high; step *= 2 {
		switch there := l.key(at); {
		case there == k:
			return at, true
		case there.Less(k):
			low, at = at, at+step
		default:
			high, at = at, at-step
		}
	}
	for span := high - low; span > 1; span -= span / 2 {
		low += span / 2 * l.key(low+span/2).below(k)
	}
	return low + 1, l.key(low+1) == k
}

func (l *leaf[R, V]) fits(r *R) bool {
	for c := range len(*r) {
		if (*r)[c]-l.base[c] > widthMask(l.widths[c]) {
			return false
		}
	}
	return true
}

// write stores a row at index i. The row's values must fit into the leaf's column widths.
func (l *leaf[R, V]) write(i int, r *R, ref V) {
	var encoded [MaxColumns * wordBytes]byte
	n := 0
	for c := range len(*r) {
		binary.LittleEndian.PutUint64(encoded[n:], (*r)[c]-l.base[c])
		n += int(l.widths[c])
	}
	copy(l.data[l.offset(i):], encoded[:n])
	if l.refs == nil && ref != l.ref {
		l.refs = slices.Repeat([]V{l.ref}, l.len())
	}
	if l.refs != nil {
		l.refs[i] = ref
	}
}

// restart prepares an empty leaf for its first row, r. It keeps the number of bytes that each column uses
// per row, because the next rows will probably need the same widths.
func (l *leaf[R, V]) restart(r *R, ref V) {
	l.start, l.ref, l.refs = 0, ref, nil
	for c := range len(*r) {
		if mask := widthMask(l.widths[c]); l.base[c] != 0 || (*r)[c] > mask {
			l.base[c] = (*r)[c] - min((*r)[c], mask/4)
		}
	}
}

// open makes space for a row at index i. The caller sets filling if it is appending rows at the leaf's
// end. If l.data is full, open doubles it when filling is set, and otherwise grows it by a small step.
func (l *leaf[R, V]) open(i int, filling bool) {
	if l.offset(l.len()+1)+wordBytes > len(l.data) {
		room := l.len() + 1 + l.len()/16
		if filling {
			room = 2*l.len() + 1
		}
		l.resize(min(room, leafRows))
	}
	copy(l.data[l.offset(i+1):], l.data[l.offset(i):l.offset(l.len())])
	if l.refs != nil {
		l.refs = slices.Insert(l.refs, i, l.ref)
	}
	l.rows++
}

func (l *leaf[R, V]) remove(i int) {
	if i == 0 {
		l.start += int(l.stride)
	} else {
		copy(l.data[l.offset(i):], l.data[l.offset(i+1):l.offset(l.len())])
	}
	if l.refs != nil {
		l.refs = slices.Delete(l.refs, i, i+1)
	}
	l.rows--
}

// resize moves the rows to the start of an array with capacity for the given number of rows.
func (l *leaf[R, V]) resize(room int) {
	rows := l.data[min(l.start, len(l.data)):min(l.offset(l.len()), len(l.data))]
	l.allocate(room)
	copy(l.data, rows)
}

// allocate gives the leaf an array for the given number of rows. It keeps the current array if that array
// is neither too small nor much too large.
func (l *leaf[R, V]) allocate(room int) {
	if need := room*int(l.stride) + wordBytes; len(l.data) < need || l.wastes(room) {
		l.data = slices.Grow([]byte(nil), need)
		l.data = l.data[:cap(l.data)]
	}
	l.start = 0
}

// wastes reports whether the array is much larger than the given number of rows needs.
func (l *leaf[R, V]) wastes(rows int) bool { return len(l.data) > rows*int(l.stride)*5/4+64 }

func (l *leaf[R, V]) clone(epoch uint64) *leaf[R, V] {
	c := *l
	c.epoch, c.data, c.refs = epoch, slices.Clone(l.data), slices.Clone(l.refs)
	c.data = c.data[:cap(c.data)]
	return &c
}

// unpacked holds the decoded rows of a leaf while the leaf is repacked. It has space for one extra row.
type unpacked[R Row, V comparable] struct {
	n    int
	rows [leafRows + 1]R
	refs [leafRows + 1]V
}

// add appends the rows of l whose indexes are in the range [from, to).
func (u *unpacked[R, V]) add(l *leaf[R, V], from, to int) {
	for i := from; i < to; i++ {
		u.refs[u.n] = l.read(i, &u.rows[u.n])
		u.n++
	}
}

// pack replaces the leaf's rows, and chooses each column's width in bytes to fit its values. It never
// narrows a column, because values that alternate between large and small would then cause repeated
// packing.
func (l *leaf[R, V]) pack(rows []R, refs []V) {
	l.stride = 0
	for c := range len(l.base) {
		low, high := rows[0][c], rows[0][c]
		for i := range rows {
			low, high = min(low, rows[i][c]), max(high, rows[i][c])
		}
		// Make the column wide enough for twice the current range of its values. Choose the base so that most of
		// the unused range lies above the current values, because new values are usually higher.
		width := max(l.widths[c], widthOf(high-low), widthOf(2*(high-low)))
		if l.base[c] = low - min(low, (widthMask(width)-(high-low))/4); widthOf(high) <= width {
			l.base[c], width = 0, max(l.widths[c], widthOf(high))
		}
		l.widths[c] = width
		l.stride += width
	}
	l.rows, l.ref, l.refs = uint8(len(rows)), refs[0], nil
	l.allocate(len(rows))
	for i := range rows {
		l.write(i, &rows[i], refs[i])
	}
}
