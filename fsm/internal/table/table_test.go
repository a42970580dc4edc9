package table

import (
	"cmp"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
)

type testRow struct {
	row [8]uint64
	ref int
}

// plainTable pairs a table with the sorted rows that it must hold.
type plainTable struct {
	Table[[8]uint64, int]
	want []testRow
}

func (p *plainTable) index(key uint64) (int, bool) {
	return slices.BinarySearchFunc(p.want, key, func(r testRow, key uint64) int { return cmp.Compare(r.row[0], key) })
}

// put sets rows with different keys.
func (p *plainTable) put(rows []testRow) {
	var added []testRow
	for _, r := range rows {
		p.Set(&r.row, r.ref)
		if i, found := p.index(r.row[0]); found {
			p.want[i] = r
		} else {
			added = append(added, r)
		}
	}
	p.want = append(p.want, added...)
	slices.SortFunc(p.want, func(a, b testRow) int { return cmp.Compare(a.row[0], b.row[0]) })
}

func (p *plainTable) check(t *testing.T, random *rand.Rand) {
	t.Helper()
	var got testRow
	all := p.Seek(Key{})
	for i, want := range p.want {
		if got.ref, _ = all.Next(&got.row); got != want {
			t.Fatalf("row %d is %v, want %v", i, got, want)
		}
	}
	if _, more := all.Next(&got.row); more || p.Len() != len(p.want) {
		t.Fatalf("%d rows, want %d", p.Len(), len(p.want))
	}
	backward := p.Seek(Key{First: math.MaxUint64, Second: 1})
	for i, want := range slices.Backward(p.want) {
		if backward.Previous(&got.row); got.row != want.row {
			t.Fatalf("backward, row %d is %v, want %v", i, got.row, want.row)
		}
	}
	if backward.Previous(&got.row) {
		t.Fatalf("%v is before the first row", got.row)
	}
	bytes := 0
	for _, page := range p.pages {
		for _, l := range page.to.leaves {
			bytes += l.to.bytes()
		}
	}
	if bytes != p.bytes {
		t.Fatalf("the leaves take %d bytes, but %d are counted", bytes, p.bytes)
	}
	if len(p.want) == 0 {
		return
	}
	first, _ := p.MinKey()
	if last, _ := p.MaxKey(); first.First != p.want[0].row[0] || last.First != p.want[len(p.want)-1].row[0] {
		t.Fatalf("the keys range from %v to %v", first, last)
	}
	for range 200 {
		key := p.want[random.IntN(len(p.want))].row[0] + random.Uint64N(2)
		i, want := p.index(key)
		ref, found := p.Get(Key{First: key}, &got.row)
		if rank := p.Rank(Key{First: key}); rank != i || found != want || found && (testRow{got.row, ref}) != p.want[i] {
			t.Fatalf("key %d has rank %d and row %v (%t), want rank %d (%t)", key, rank, got.row, found, i, want)
		}
	}
}

// TestTableIsLikeASortedSlice grows a table to several pages and shrinks it again, with values of every
// width. These changes must not affect earlier copy-on-write copies of the table.
func TestTableIsLikeASortedSlice(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	var now plainTable
	var images []plainTable
	for round := range 40 {
		switch growing := round%20 < 12; {
		case growing:
			key, step := random.Uint64N(1<<20), uint64(1+round%3)
			if last, _ := now.MaxKey(); round%2 == 0 {
				key = last.First + 1
			}
			rows := make([]testRow, 3_000)
			for i := range rows {
				key += step
				rows[i] = testRow{[8]uint64{
					key, 7, key * 1000, random.Uint64N(3), random.Uint64() >> random.UintN(64), uint64(random.Uint32()), ^key, uint64(round),
				}, random.IntN(1 + round%3)}
			}
			now.put(rows)
		default:
			from, share := random.IntN(len(now.want)/4+1), []int{50, 97, 10, 100}[round%4]
			if round%20 == 19 {
				from = 0
			}
			rest := now.want[from:]
			gone := random.Perm(len(rest))[:len(rest)*share/100]
			for _, i := range gone {
				now.Remove(Key{First: rest[i].row[0]})
				rest[i].ref = -1
			}
			now.want = slices.DeleteFunc(now.want, func(r testRow) bool { return r.ref < 0 })
		}
		now.check(t, random)
		if round == 11 && len(now.pages) < 3 {
			t.Fatalf("the table has only %d pages", len(now.pages))
		}
		if round%3 == 0 {
			images = append(images, plainTable{now.Table, slices.Clone(now.want)})
			now.Table = now.Fork(now.epoch + 1)
		}
	}
	for i := range images {
		images[i].check(t, random)
	}
}
