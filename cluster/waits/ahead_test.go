package waits

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
)

func TestAMessageThatWokeAWaiterAheadWakesNoSecondOne(t *testing.T) {
	q := new(fakeQueue)
	w, add, woken := openWaits(q)
	ws := add(4)
	w.WakeAhead("s", "q", 0)
	w.WakeAhead("s", "q", 0)
	q.visible = 2
	if w.Applied(&fsm.Batch{Commands: []fsm.Command{{Op: fsm.OpSend, Spool: "s", Queue: "q"}}}, nil); woken.Load() != 2 {
		t.Fatalf("two messages woke %d waiters", woken.Load())
	}
	if w.End(ws[0]); woken.Load() != 3 {
		t.Fatal("nobody was woken for the message that the first waiter missed")
	}
}

// Sends arrive, receives claim, and woken waiters leave, in any order.
func TestEachEarlyWakeupHasOneClaimThatEndsWithTheTurns(t *testing.T) {
	for seed := range uint64(50) {
		dice := rand.New(rand.NewPCG(seed, 0))
		w, add, woken := openWaits(new(fakeQueue))
		asleep, sends := add(20), 0
		var awake []*Waiter
		var unclaimed []uint64
		for step := range uint64(100) {
			switch action := dice.IntN(3); {
			case action == 0:
				if w.WakeAhead("s", "q", step); len(asleep) > 0 {
					asleep, awake, unclaimed = asleep[1:], append(awake, asleep[0]), append(unclaimed, step)
					sends++
				}
			case action == 1:
				mark, ok := w.ClaimAhead("s", "q")
				if ok != (len(unclaimed) > 0) || ok && mark != unclaimed[0] {
					t.Fatalf("seed %d: the claim got %d and %t, with %v unclaimed", seed, mark, ok, unclaimed)
				}
				unclaimed = unclaimed[min(len(unclaimed), 1):]
			case len(awake) > 0:
				n := dice.IntN(len(awake))
				w.End(awake[n])
				if awake = slices.Delete(awake, n, n+1); len(unclaimed) > len(awake) {
					unclaimed = unclaimed[1:]
				}
			}
			if woken.Load() != int64(sends) {
				t.Fatalf("seed %d: %d sends woke %d waiters", seed, sends, woken.Load())
			}
		}
	}
}
