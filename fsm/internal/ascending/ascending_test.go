package ascending

import (
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
)

const numbers = 40

// plainList pairs a list with the values that it must hold.
type plainList struct {
	List[int]
	want map[uint64]*int
}

func (p *plainList) check(t *testing.T) {
	t.Helper()
	var rest []Entry[int]
	for _, number := range slices.Sorted(maps.Keys(p.want)) {
		rest = append(rest, Entry[int]{number, p.want[number]})
	}
	var first, floor *int
	if len(rest) > 0 {
		first = rest[0].Value
	}
	for number := range uint64(numbers + 1) {
		if got := p.From(number); !slices.Equal(got, rest) {
			t.Fatalf("the entries from %d on are %v, want %v", number, got, rest)
		}
		if value := p.want[number]; value != nil {
			floor, rest = value, rest[1:]
		}
		if p.Get(number) != p.want[number] || p.Floor(number) != floor {
			t.Fatalf("%d has the value %p and the floor %p, want %p and %p", number, p.Get(number), p.Floor(number), p.want[number], floor)
		}
	}
	if p.First() != first || p.Last() != floor {
		t.Fatalf("the values range from %p to %p, want %p to %p", p.First(), p.Last(), first, floor)
	}
}

// TestListIsLikeAMap fills and empties a list several times. No change may affect a list from which it was
// forked.
func TestListIsLikeAMap(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	now := plainList{want: map[uint64]*int{}}
	var earlier []plainList
	for step := range 2_000 {
		if number, filling := random.Uint64N(numbers), step%400 < 100; filling {
			now.want[number] = new(step)
			now.Set(number, now.want[number])
		} else {
			delete(now.want, number)
			now.Remove(number)
		}
		now.check(t)
		if random.IntN(10) == 0 {
			earlier = append(earlier, now)
			now = plainList{now.Fork(), maps.Clone(now.want)}
		}
	}
	for i := range earlier {
		earlier[i].check(t)
	}
}
