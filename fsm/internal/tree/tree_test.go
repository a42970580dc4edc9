package tree

import (
	"cmp"
	"testing"
)

// neighbors gives the floor and the ceiling of each key among 10, 20 and 30. Zero means that there is none.
var neighbors = []struct{ key, floor, ceiling int }{{5, 0, 10}, {10, 10, 10}, {15, 10, 20}, {25, 20, 30}, {30, 30, 30}, {35, 30, 0}}

func TestACopyOfASetKeepsItsNeighbors(t *testing.T) {
	original := NewSet(cmp.Less[int])
	for _, key := range []int{20, 30, 10} {
		original.Set(key)
	}
	s := original.Copy()
	original.Delete(20)
	original.Set(15)
	for _, want := range neighbors {
		if got, ok := s.Floor(want.key); got != want.floor || ok != (want.floor != 0) {
			t.Errorf("the floor of %d is %d (%t), want %d", want.key, got, ok, want.floor)
		}
		if got, ok := s.Ceiling(want.key); got != want.ceiling || ok != (want.ceiling != 0) {
			t.Errorf("the ceiling of %d is %d (%t), want %d", want.key, got, ok, want.ceiling)
		}
	}
}

func TestACopyOfAMapKeepsItsNeighbors(t *testing.T) {
	original := NewMap[int, int]()
	for _, key := range []int{20, 30, 10} {
		original.Set(key, -key)
	}
	m := original.Copy()
	original.Delete(20)
	original.Set(10, 1)
	for _, want := range neighbors {
		if got, value, ok := m.Floor(want.key); got != want.floor || value != -got || ok != (want.floor != 0) {
			t.Errorf("the floor of %d is %d with value %d (%t), want %d", want.key, got, value, ok, want.floor)
		}
		if got, value, ok := m.Ceiling(want.key); got != want.ceiling || value != -got || ok != (want.ceiling != 0) {
			t.Errorf("the ceiling of %d is %d with value %d (%t), want %d", want.key, got, value, ok, want.ceiling)
		}
	}
}
