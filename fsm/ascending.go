package fsm

import (
	"slices"
	"sort"
)

// ascending is a list of pointers, sorted by a number that each entry has. Most entries are added at the
// end and removed from the front. The machine uses it to index blocks of messages or of their payloads.
//
// The list is a single slice. A copy made by [ascending.fork] shares that slice, and clones it before the
// copy's first change. Cloning is cheap, because one entry covers a block of a few hundred messages.
//
// The B-tree library is not suitable here. When it splits a node, both halves share one array, which would
// keep removed blocks and their payloads in memory for a long time.
type ascending[T any] struct {
	shared  bool // whether [ascending.fork] made this list and it still shares its entries with the original
	entries []entry[T]
}

type entry[T any] struct {
	number uint64
	value  *T
}

// fork returns a copy that can be changed without affecting the original.
func (a *ascending[T]) fork() ascending[T] { return ascending[T]{true, a.entries} }

func (a *ascending[T]) own() {
	if a.shared {
		a.entries, a.shared = slices.Clone(a.entries), false
	}
}

// find returns the index of the entry with the given number, and true. If there is no such entry, it
// returns the index of the next higher number, and false.
func (a *ascending[T]) find(number uint64) (i int, ok bool) {
	i = sort.Search(len(a.entries), func(i int) bool { return a.entries[i].number >= number })
	return i, i < len(a.entries) && a.entries[i].number == number
}

// floor returns the value of the last entry whose number does not exceed the given number, or nil if there
// is none.
func (a *ascending[T]) floor(number uint64) *T {
	if len(a.entries) > 1 && a.entries[0].number <= number && number < a.entries[1].number {
		return a.entries[0].value // the usual case
	}
	i, ok := a.find(number)
	if !ok {
		i--
	}
	return a.at(i)
}

// at returns the i-th value, or nil if there is none.
func (a *ascending[T]) at(i int) *T {
	if i < 0 || i >= len(a.entries) {
		return nil
	}
	return a.entries[i].value
}

func (a *ascending[T]) first() *T { return a.at(0) }
func (a *ascending[T]) last() *T  { return a.at(len(a.entries) - 1) }

func (a *ascending[T]) set(number uint64, value *T) {
	a.own()
	if i, ok := a.find(number); ok {
		a.entries[i].value = value
	} else {
		a.entries = slices.Insert(a.entries, i, entry[T]{number, value})
	}
}

func (a *ascending[T]) remove(number uint64) {
	a.own()
	switch i, ok := a.find(number); {
	case !ok:
	case i <= len(a.entries)/2: // Shift the front part, which is shorter. Consumers usually remove entries near the front of long lists.
		copy(a.entries[1:], a.entries[:i])
		a.entries[0].value = nil // Let the garbage collector free the value.
		a.entries = a.entries[1:]
	default:
		a.entries = slices.Delete(a.entries, i, i+1)
	}
}

// from returns the entries whose numbers are at least number.
func (a *ascending[T]) from(number uint64) []entry[T] {
	i, _ := a.find(number)
	return a.entries[i:]
}
