// Package dice derives random choices from the seed of a run.
//
// Each user of randomness has its own stream, which is named by a path such as ("client", 3,
// "unit", 17). The streams are independent, so the same seed produces the same choices
// regardless of how goroutines are scheduled.
package dice

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"time"
)

// Dice is one stream of choices. It is not safe for concurrent use.
type Dice struct{ *rand.Rand }

// New returns the stream for the given seed and path.
func New(seed uint64, path ...any) Dice {
	h := sha256.New()
	_ = binary.Write(h, binary.BigEndian, seed) // Writing to a hash cannot fail.
	for _, p := range path {
		fmt.Fprintf(h, "%T:%v/", p, p)
	}
	sum := h.Sum(nil)
	return Dice{rand.New(rand.NewPCG(binary.BigEndian.Uint64(sum), binary.BigEndian.Uint64(sum[8:])))}
}

// Chance returns true with probability p.
func (d Dice) Chance(p float64) bool { return d.Float64() < p }

// Between returns a random duration from low to high, inclusive.
func (d Dice) Between(low, high time.Duration) time.Duration {
	return low + time.Duration(d.Int64N(int64(high-low)+1))
}

// Pick returns a random element of items, which must not be empty.
func Pick[T any](d Dice, items []T) T { return items[d.IntN(len(items))] }

// Weighted returns a random index into weights, with a probability proportional to its weight.
func (d Dice) Weighted(weights ...int) int {
	sum := 0
	for _, w := range weights {
		sum += w
	}
	n := d.IntN(sum)
	for i, w := range weights {
		if n < w {
			return i
		}
		n -= w
	}
	return len(weights) - 1
}
