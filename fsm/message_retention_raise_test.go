package fsm_test

import (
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
