// Package tree provides sorted sets and maps that can be copied in constant time.
package tree

import (
	"cmp"

	"github.com/tidwall/btree"
)

// The B-trees are held through interfaces to keep builds fast. If a field had one of the generic
// types of package btree, every package that mentions the field's struct would compile all methods of all these
// types again, which takes about five seconds per package.
//
// Passing a closure to Scan or Ascend allocates the closure on the heap, so frequent lookups use Floor and
// Ceiling instead.

// Set is a sorted set. Copy takes constant time, and the copies share their items.
type Set[T any] interface {
	Get(key T) (T, bool)
	Set(item T) (previous T, replaced bool)
	Delete(key T) (T, bool)
	Len() int
	Min() (T, bool)
	PopMin() (T, bool)
	Floor(key T) (T, bool)   // the last item at or before key
	Ceiling(key T) (T, bool) // the first item at or after key
	Scan(yield func(T) bool)
	Ascend(from T, yield func(T) bool)
	Copy() Set[T]
}

// Map is a map that is sorted by key. Copy takes constant time, and the copies share their
// values.
type Map[K cmp.Ordered, V any] interface {
	Get(key K) (V, bool)
	Set(key K, value V) (previous V, replaced bool)
	Delete(key K) (V, bool)
	Len() int
	Min() (K, V, bool)
	Max() (K, V, bool)
	PopMin() (K, V, bool)
	Floor(key K) (K, V, bool)   // the last entry at or before key
	Ceiling(key K) (K, V, bool) // the first entry at or after key
	Keys() []K
	Values() []V
	Scan(yield func(K, V) bool)
	Ascend(from K, yield func(K, V) bool)
	Copy() Map[K, V]
}

// NewSet returns an empty set that is ordered by less.
func NewSet[T any](less func(a, b T) bool) Set[T] {
	return librarySet[T]{btree.NewBTreeGOptions(less, btree.Options{NoLocks: true})}
}

// NewMap returns an empty map.
func NewMap[K cmp.Ordered, V any]() Map[K, V] {
	return libraryMap[K, V]{new(btree.Map[K, V])}
}

type librarySet[T any] struct{ *btree.BTreeG[T] }

func (t librarySet[T]) Copy() Set[T] { return librarySet[T]{t.BTreeG.Copy()} }

func (t librarySet[T]) Floor(key T) (found T, ok bool) {
	t.Descend(key, func(item T) bool {
		found, ok = item, true
		return false
	})
	return found, ok
}

func (t librarySet[T]) Ceiling(key T) (found T, ok bool) {
	t.Ascend(key, func(item T) bool {
		found, ok = item, true
		return false
	})
	return found, ok
}

type libraryMap[K cmp.Ordered, V any] struct{ *btree.Map[K, V] }

func (m libraryMap[K, V]) Copy() Map[K, V] { return libraryMap[K, V]{m.Map.Copy()} }

func (m libraryMap[K, V]) Floor(key K) (found K, value V, ok bool) {
	m.Descend(key, func(k K, v V) bool {
		found, value, ok = k, v, true
		return false
	})
	return found, value, ok
}

func (m libraryMap[K, V]) Ceiling(key K) (found K, value V, ok bool) {
	m.Ascend(key, func(k K, v V) bool {
		found, value, ok = k, v, true
		return false
	})
	return found, value, ok
}
