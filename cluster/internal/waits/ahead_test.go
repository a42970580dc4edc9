package waits

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spoolraft/spoolraft/fsm"
)

func keyOf(number int) fsm.Fingerprint { return fsm.FingerprintOf(fmt.Sprint(number)) }

func TestAMessageThatWokeAWaiterAheadWakesNoSecondOne(t *testing.T) {
	q := new(fakeQueue)
	w, _, _ := openWaits(q)
	var waiters []*Waiter
	woken := 0
	for number := range 4 {
		waiters = append(waiters, w.AddKeyed("s", "q", keyOf(number), func(bool) { woken++ }))
	}
	w.WakeAhead("s", "q", 0)
	w.WakeAhead("s", "q", 0)
	q.visible = 2
	if w.Applied(&fsm.Batch{Commands: []fsm.Command{{Op: fsm.OpSend, Spool: "s", Queue: "q"}}}, nil); woken != 2 {
		t.Fatalf("two messages woke %d waiters", woken)
	}
	if w.End(waiters[0]); woken != 3 {
		t.Fatal("nobody was woken for the message that the first waiter missed")
	}
}

// Waiters with and without keys arrive, sends arrive, receives claim, waiters leave and turns time out, in any order.
func TestOnlyTheNextWaiterIsWokenAheadAndOnlyItsKeyClaimsTheMark(t *testing.T) {
	for seed := range uint64(50) {
		synctest.Test(t, func(t *testing.T) {
			dice := rand.New(rand.NewPCG(seed, 0))
			w, _, _ := openWaits(new(fakeQueue))
			var waiters []*Waiter
			var asleep, woken, wantWoken []int
			unclaimed := map[int]uint64{}
			hasKey := func(number int) bool { return number%4 != 3 }
			add := func() {
				number, key := len(waiters), fsm.Fingerprint{}
				if hasKey(number) {
					key = keyOf(number)
				}
				waiters = append(waiters, w.AddKeyed("s", "q", key, func(bool) { woken = append(woken, number) }))
				asleep = append(asleep, number)
			}
			add()
			for step := range uint64(100) {
				switch number, action := dice.IntN(len(waiters)), dice.IntN(13); {
				case action < 2:
					add()
				case action < 5:
					can := len(asleep) > 0 && hasKey(asleep[0])
					if w.CanWakeAhead("s", "q") != can {
						t.Fatalf("seed %d: CanWakeAhead is %t with the waiters %v", seed, !can, asleep)
					}
					if w.WakeAhead("s", "q", step); can {
						unclaimed[asleep[0]], wantWoken, asleep = step, append(wantWoken, asleep[0]), asleep[1:]
					}
				case action < 9:
					want, exists := unclaimed[number]
					if mark, ok := w.ClaimAhead("s", "q", keyOf(number)); mark != want || ok != exists {
						t.Fatalf("seed %d: waiter %d claimed %d and %t, with %v unclaimed", seed, number, mark, ok, unclaimed)
					}
					delete(unclaimed, number)
				case action < 12:
					w.End(waiters[number])
					delete(unclaimed, number)
					asleep = slices.DeleteFunc(asleep, func(other int) bool { return other == number })
				default:
					time.Sleep(w.turn)
					add() // This makes the list check its turns.
					clear(unclaimed)
				}
				if !slices.Equal(woken, wantWoken) {
					t.Fatalf("seed %d: the waiters %v were woken, want %v", seed, woken, wantWoken)
				}
			}
		})
	}
}
