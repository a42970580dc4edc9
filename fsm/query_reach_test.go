package fsm

import (
	"math/rand/v2"
	"slices"
	"testing"
)

// TestReachesBehaveLikeSets compares generated patterns on all names of up to three letters. The letter z is in no pattern.
func TestReachesBehaveLikeSets(t *testing.T) {
	names := []string{""}
	for i := 0; len(names[i]) < 3; i++ {
		names = append(names, names[i]+"a", names[i]+"b", names[i]+"z")
	}
	names = names[1:]
	r := rand.New(rand.NewPCG(1, 2))
	draw := func() *Reach {
		reach := new(Reach)
		for range r.IntN(4) {
			reach.Queues = append(reach.Queues, []string{"*", "a", "a*", "ab", "ab*", "aa*", "b", "b*", "ba"}[r.IntN(9)])
		}
		return reach
	}
	for range 1000 {
		x, y := draw(), draw()
		both := x.Intersect(y)
		for _, name := range names {
			if both.HasQueue(name) != (x.HasQueue(name) && y.HasQueue(name)) || both.HasTopic(name) {
				t.Fatalf("%v and %v give %v, which is wrong about %s", x, y, both, name)
			}
		}
		lacks := slices.ContainsFunc(names, func(name string) bool { return y.HasQueue(name) && !x.HasQueue(name) })
		if x.Covers(y) == lacks || x.Covers(nil) || !(*Reach)(nil).Covers(x) {
			t.Fatalf("%v covers %v: %t", x, y, x.Covers(y))
		}
	}
}
