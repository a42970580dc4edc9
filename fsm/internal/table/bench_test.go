package table

import (
	"math/rand/v2"
	"testing"
)

// BenchmarkScattered fills the four indexes that 500,000 reminders with priorities and groups have.
func BenchmarkScattered(b *testing.B) {
	for b.Loop() {
		var timelines [3]Table[[2]uint64, struct{}]
		var ranking Table[[3]uint64, struct{}]
		dice := rand.New(rand.NewPCG(1, 2))
		for number := range uint64(500_000) {
			atMs := 1<<40 + dice.Uint64N(3e10)
			for i := range timelines {
				timelines[i].Set(&[2]uint64{atMs, number}, struct{}{})
			}
			ranking.Set(&[3]uint64{4, atMs, number}, struct{}{})
		}
	}
}
