package fsm

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"
)

func TestReplacingTheLastMemberLeavesCopiesAlone(t *testing.T) {
	group := new(FingerprintOf("group"))
	list := func(m *members) (numbers []uint64) {
		for number := m.after(group, 0); number != 0; number = m.after(group, number) {
			numbers = append(numbers, number)
		}
		return numbers
	}
	for _, count := range []uint64{1, 2, segmentMessages, segmentMessages + 1, segmentMessages + 2} {
		for _, number := range []uint64{count + 1, count + math.MaxUint32 + 1} {
			m := newMembers()
			for i := range count {
				m.add(group, i+1)
			}
			before, image := list(&m), m.fork()
			if head := m.replaceLast(group, count, number); head != (count == 1) {
				t.Errorf("the last of %d messages counts as the head: %t", count, head)
			}
			want := append(slices.Clone(before[:count-1]), number)
			if got := list(&m); !slices.Equal(got, want) || m.count != len(want) || m.ends.Len() != 1 {
				t.Errorf("%d groups have the %d messages %v, want %v", m.ends.Len(), m.count, got, want)
			}
			if got := list(&image); !slices.Equal(got, before) {
				t.Errorf("a copy has the messages %v, want %v", got, before)
			}
		}
	}
}

func TestMembersMatchAList(t *testing.T) {
	dice, m := rand.New(rand.NewPCG(1, 2)), newMembers()
	var lists [3][]uint64
	var number uint64
	for step := range 20_000 {
		g := dice.IntN(len(lists))
		group, list := &Fingerprint{byte(g)}, lists[g]
		if number++; dice.IntN(1000) == 0 {
			number += math.MaxUint32
		}
		if growing := step%5000 < 2000; len(list) == 0 || growing == (dice.IntN(4) > 0) {
			m.add(group, number)
			list = append(list, number)
		} else {
			i := []int{0, len(list) - 1, dice.IntN(len(list))}[dice.IntN(3)]
			next, head := m.remove(group, list[i])
			if list = slices.Delete(list, i, i+1); next != append(list, 0)[i] || head != (i == 0) {
				t.Fatalf("step %d: removing position %d gave %d and %t, and left %v", step, i, next, head, list)
			}
		}
		lists[g] = list
		padded, i := slices.Concat([]uint64{0}, list, []uint64{0}), dice.IntN(len(list)+1)
		got, want := [3]uint64{m.head(group), m.last(group), m.after(group, padded[i])}, [3]uint64{padded[1], padded[len(list)], padded[i+1]}
		if got != want {
			t.Fatalf("step %d: the head, the last and a successor are %v, want %v", step, got, want)
		}
	}
}
