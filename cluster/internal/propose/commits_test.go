package propose

import (
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"
)

// Waits begin, entries are committed or applied, time passes and leaderships end in any order.
func TestAWaitForACommitEndsOnceAtTheFirstCommitTimeoutOrLossOfLeadership(t *testing.T) {
	const timeout = time.Second
	for seed := range uint64(50) {
		synctest.Test(t, func(t *testing.T) {
			dice, b := rand.New(rand.NewPCG(seed, 0)), testBatcher()
			var commitIndex uint64
			b.cfg.CommitIndex = func() uint64 { return commitIndex }
			results, open := make(chan bool, 100), 0
			expect := func(count int, want bool) {
				t.Helper()
				if synctest.Wait(); len(results) != count {
					t.Fatalf("seed %d: %d waits ended, want %d", seed, len(results), count)
				}
				for range count {
					if <-results != want {
						t.Fatalf("seed %d: a wait ended with %t", seed, !want)
					}
				}
				open -= count
			}
			wait := func(index uint64) {
				open++
				b.AfterCommit(index, timeout, func(committed bool) { results <- committed })
			}
			for range 50 {
				switch before := b.ExpectReceive(); dice.IntN(6) {
				case 0:
					commitIndex++
					b.endCommitWaits()
					expect(open, true)
					wait(before)
					expect(1, true)
				case 1:
					time.Sleep(timeout)
					expect(open, false)
				case 2:
					b.SetOpen(false)
					expect(open, false)
					wait(before)
					expect(1, false)
					b.SetOpen(true)
				case 3: // An entry that was committed earlier is applied.
					b.endCommitWaits()
					expect(0, true)
				default:
					wait(before)
					expect(0, false)
				}
			}
		})
	}
}
