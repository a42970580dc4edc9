// Package ascending provides a copy-on-write list of numbered blocks.
package ascending

import (
	"slices"
	"sort"
)

// List is a list of pointers, sorted by a number that each entry has. Most entries are added at the
// end and removed from the front. The zero value is an empty list.
//
// The list is a single slice. A copy made by [List.Fork] shares that slice, and clones it before the
// copy's first change. Cloning is cheap, because one entry covers a block of a few hundred items.
//
// The B-tree library is not suitable here. When it splits a node, both halves share one array, which would
// keep removed blocks and their contents in memory for a long time.
type List[T any] struct {
	shared  bool // whether [List.Fork] made this list and it still shares its entries with the original
	entries []Entry[T]
}

// Entry is an element of a [List].
type Entry[T any] struct {
	Number uint64
	Value  *T
}

// Fork returns a copy that can be changed without affecting the original.
func (a *List[T]) Fork() List[T] { return List[T]{true, a.entries} }

func (a *List[T]) own() {
	if a.shared {
		a.entries, a.shared = slices.Clone(a.entries), false
	}
}

// find returns the index of the entry with the given number, and true. If there is no such entry, it
// returns the index of the next higher number, and false.
func (a *List[T]) find(number uint64) (i int, ok bool) {
	i = sort.Search(len(a.entries), func(i int) bool { return a.entries[i].Number >= number })
	return i, i < len(a.entries) && a.entries[i].Number == number
}

// Get returns the value with the given number, or nil if there is none.
func (a *List[T]) Get(number uint64) *T {
	if i, ok := a.find(number); ok {
		return a.entries[i].Value
	}
	return nil
}

// Floor returns the value of the last entry whose number does not exceed the given number, or nil if there
// is none.
func (a *List[T]) Floor(number uint64) *T {
	if len(a.entries) > 1 && a.entries[0].Number <= number && number < a.entries[1].Number {
		return a.entries[0].Value // the usual case
	}
	i, ok := a.find(number)
	if !ok {
		i--
	}
	return a.at(i)
}

// at returns the i-th value, or nil if there is none.
func (a *List[T]) at(i int) *T {
	if i < 0 || i >= len(a.entries) {
		return nil
	}
	return a.entries[i].Value
}

// First returns the value with the lowest number, or nil if the list is empty.
func (a *List[T]) First() *T { return a.at(0) }

// Last returns the value with the highest number, or nil if the list is empty.
func (a *List[T]) Last() *T { return a.at(len(a.entries) - 1) }

// Set adds an entry, or replaces the one that has the same number.
func (a *List[T]) Set(number uint64, value *T) {
	a.own()
	if i, ok := a.find(number); ok {
		a.entries[i].Value = value
	} else {
		a.entries = slices.Insert(a.entries, i, Entry[T]{number, value})
	}
}

// Remove deletes the entry with the given number, if there is one.
func (a *List[T]) Remove(number uint64) {
	a.own()
	switch i, ok := a.find(number); {
	case !ok:
	case i <= len(a.entries)/2: // Shift the front part, which is shorter. Callers usually remove entries near the front of long lists.
		copy(a.entries[1:], a.entries[:i])
		a.entries[0].Value = nil // Let the garbage collector free the value.
		a.entries = a.entries[1:]
	default:
		a.entries = slices.Delete(a.entries, i, i+1)
	}
}

// From returns the entries whose numbers are at least number.
func (a *List[T]) From(number uint64) []Entry[T] {
	i, _ := a.find(number)
	return a.entries[i:]
}
