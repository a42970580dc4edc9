package fsm

import (
	"slices"
	"sort"
)

// ascending is a list of pointers sorted by number. Most entries are added at the end and removed from the
// front.
//
// It is a single slice, which a fork copies before its first change. That is cheap, because one entry stands
// for a few hundred messages. The B-tree library is not suitable here: the halves of a split node share an
// array, so removed payloads would stay in memory for a long time.
type ascending[T any] struct {
	shared  bool // entries is still shared with the original of this fork
	entries []entry[T]
}

type entry[T any] struct {
	number uint64
	value  *T
}

// fork returns a copy that can change while a stays as it is.
func (a *ascending[T]) fork() ascending[T] { return ascending[T]{true, a.entries} }

func (a *ascending[T]) own() {
	if a.shared {
		a.entries, a.shared = slices.Clone(a.entries), false
	}
}

// find returns the index of a number, or of the next higher one.
func (a *ascending[T]) find(number uint64) (i int, ok bool) {
	i = sort.Search(len(a.entries), func(i int) bool { return a.entries[i].number >= number })
	return i, i < len(a.entries) && a.entries[i].number == number
}

// floor returns the value with the highest number that is at most number, or nil.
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
	case i <= len(a.entries)/2: // Consumers remove near the front, and millions of messages can follow.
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
