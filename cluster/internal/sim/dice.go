package sim

import (
	"math/rand/v2"
	"slices"
	"sync"
	"time"
)

// dice is a seeded source of randomness that is safe for concurrent use.
type dice struct {
	mu     sync.Mutex
	source *rand.Rand
}

// newDice returns one of the independent streams of a seed.
func newDice(seed, stream uint64) *dice { return &dice{source: rand.New(rand.NewPCG(seed, stream))} }

// below returns a number from 0 to n-1.
func (d *dice) below(n int) int { return int(d.upTo(time.Duration(n))) }

func (d *dice) upTo(limit time.Duration) time.Duration {
	d.mu.Lock()
	defer d.mu.Unlock()
	return time.Duration(d.source.Int64N(int64(limit)))
}

func (d *dice) oneIn(n int) bool { return d.below(n) == 0 }

func oneOf[T any](d *dice, choices ...T) T { return choices[d.below(len(choices))] }

// shuffled returns the choices in a random order.
func shuffled[T any](d *dice, choices []T) []T {
	order := slices.Clone(choices)
	for i := range order {
		j := d.below(i + 1)
		order[i], order[j] = order[j], order[i]
	}
	return order
}
