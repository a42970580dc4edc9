package fsm_test

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
)

// A retention is lowered by mistake, and raised while more expiries are overdue than one log entry may apply.
func TestARaiseOfRetentionSavesEveryLivingMessage(t *testing.T) {
	const expired, living = 30_000, 5
	ofQueue := func(seconds uint32) fsm.Command {
		return fsm.Command{Op: fsm.OpUpdateQueue, Queue: "q", Patch: fsm.Patch{Set: fsm.FieldRetention, To: fsm.Settings{RetentionSeconds: seconds}}}
	}
	ofSpool := func(seconds uint32) fsm.Command {
		return fsm.Command{Op: fsm.OpUpdateSpool, QuotaFields: fsm.FieldMaxRetention, Quotas: fsm.Quotas{MaxRetentionSeconds: seconds}}
	}
	for name, change := range map[string]func(uint32) fsm.Command{"queue": ofQueue, "spool": ofSpool} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t)
			r.ok(fsm.AdoptRules(fsm.LastVersion, false))
			r.create("q", nil)
			send := []fsm.Command{{Op: fsm.OpSend, Spool: fsm.DefaultSpool, Queue: "q", Payload: "x"}}
			r.batch(slices.Repeat(send, expired))
			r.nowMs++
			r.batch(slices.Repeat(send, living))
			r.nowMs += 59_999
			r.ok(change(60))
			r.ok(change(3600))

			check := func(when string) {
				r.nowMs += 10_000
				stats := r.m.ImageAt(r.nowMs).Read(fsm.Query{Kind: fsm.QueryStats, Spool: fsm.DefaultSpool, Limit: 1}).Sum
				if stats.Total != living || stats.Totals.Expired != expired {
					t.Errorf("%s, %d messages are stored and %d have expired", when, stats.Total, stats.Totals.Expired)
				}
			}
			check("before the sweep")
			r.restore()
			check("after a restore")
			for r.do(change(7200)).Code == fsm.CodeCatchingUp {
			}
			check("after a second raise")
		})
	}
}

// A message outlives several periods of a lowered retention while it waits for its dead-letter queue. The retention is
// raised again, and the sweep finds the message either before or after that.
func TestADeadLettersExpiryAfterARaiseDoesNotDependOnTheSweep(t *testing.T) {
	for seed := range uint64(100) {
		dice := rand.New(rand.NewPCG(seed, 0))
		const lowSeconds, ownSeconds = 60, 600
		ageMs := lowSeconds*1000 + dice.Int64N(500_000)
		laterMs := dice.Int64N(2 * ownSeconds * 1000)
		lower, raise := limitRetention(fsm.OpUpdateSpool, lowSeconds), limitRetention(fsm.OpUpdateSpool, 0)
		if seed%2 == 0 {
			lower, raise = retainFor(fsm.OpUpdateQueue, lowSeconds), retainFor(fsm.OpUpdateQueue, ownSeconds)
		}
		expiresAtMs := func(sweepsFirst bool) int64 {
			r := newRig(t)
			r.ok(fsm.AdoptRules(fsm.FormerPeriods, false))
			r.create("dead", nil)
			r.create("a", func(s *fsm.Settings) {
				s.RetentionSeconds, s.DeadLetterQueue, s.DeadLetterExpired = ownSeconds, "dead", true
			})
			r.ok(lower)
			r.ok(send("a", "x"))
			r.nowMs += ageMs
			r.ok(send("dead", "advances the time"))
			if sweepsFirst {
				fsm.FinishOverdue(r.m)
			}
			fsm.SetCatchUpLimit(r.m, 0) // Otherwise the raise would first apply so few expiries itself.
			r.ok(raise)
			r.nowMs += laterMs
			return r.first("a").ExpiresAtMs
		}
		if swept, unswept := expiresAtMs(true), expiresAtMs(false); swept != unswept {
			t.Errorf("seed %d: the message expires at %d after a sweep, and at %d without one", seed, swept, unswept)
		}
	}
}
