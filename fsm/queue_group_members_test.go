package fsm

import (
	"math"
	"slices"
	"testing"

	"github.com/spoolraft/spoolraft/fsm/internal/tree"
)

func TestReplacingTheLastMemberLeavesCopiesAlone(t *testing.T) {
	group := new(FingerprintOf("group"))
	list := func(m *members) (numbers []uint64) {
		for number := m.after(group, 0); number != 0; number = m.after(group, number) {
			numbers = append(numbers, number)
		}
		return numbers
	}
	for _, count := range []uint64{1, 2, segmentMessages, segmentMessages + 1} {
		for _, number := range []uint64{count + 1, count + math.MaxUint32 + 1} {
			m := members{segments: tree.NewSet(lessSegment)}
			for i := range count {
				m.add(group, i+1)
			}
			before, image := list(&m), members{segments: m.segments.Copy()}
			if head := m.replaceLast(group, count, number); head != (count == 1) {
				t.Errorf("the last of %d messages counts as the head: %t", count, head)
			}
			want := append(slices.Clone(before[:count-1]), number)
			if got := list(&m); !slices.Equal(got, want) || m.count != len(want) || m.groups != 1 {
				t.Errorf("%d groups have the %d messages %v, want %v", m.groups, m.count, got, want)
			}
			if got := list(&image); !slices.Equal(got, before) {
				t.Errorf("a copy has the messages %v, want %v", got, before)
			}
		}
	}
}
