package health

import (
	"cmp"
	"math/rand/v2"
	"testing"
)

func TestQuorumValueIsTheFirstThatAMajorityReaches(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	for range 1000 {
		followers := 1 + random.IntN(6)
		times := make([]int, random.IntN(followers+1))
		for i := range times {
			times[i] = 1 + random.IntN(5)
		}
		want := 0
		for limit := 5; limit > 0; limit-- {
			done := 1 // the leader
			for _, time := range times {
				if time <= limit {
					done++
				}
			}
			if 2*done > followers+1 {
				want = limit
			}
		}
		if got, ok := QuorumValue(times, followers, cmp.Compare); got != want || ok != (want > 0) {
			t.Fatalf("%v of %d followers: got %d and %v, want %d", times, followers, got, ok, want)
		}
	}
}
