package fsm_test

import (
	"fmt"
	"testing"

	"pgregory.net/rapid"

	"github.com/spoolraft/spoolraft/fsm"
)

// TestFailuresAreLikeTheModel lets consumers of every kind ack, postpone and abandon a backlog for many rounds.
// The other generators seldom get as far as repeated expiries.
func TestFailuresAreLikeTheModel(t *testing.T) {
	fsm.CheckProperty(t, func(t *rapid.T) {
		r := newTrial(t)
		do := func(afterMs int64, c fsm.Command) fsm.Result {
			c.Spool = fsm.DefaultSpool
			return r.apply(t, fsm.Batch{NowMs: r.model.NowMs() + afterMs, Commands: []fsm.Command{c}})[0]
		}
		update := func(set fsm.Field, to fsm.Settings) fsm.Command {
			return fsm.Command{Op: fsm.OpUpdateQueue, Queue: "a", Patch: fsm.Patch{Set: set, To: to}}
		}
		do(0, fsm.AdoptRules(oneOf(t, "rules", fsm.LastVersion, fsm.LastVersion, fsm.SpareSlots), false))
		do(0, fsm.Command{Op: fsm.OpCreateQueue, Queue: "b"})
		do(0, update(fsm.FieldDeadLetterQueue|fsm.FieldLeaseTimeout|fsm.FieldMaxRetries|fsm.FieldRetention|fsm.FieldRecvRateLimit, fsm.Settings{
			DeadLetterQueue: "b", LeaseTimeoutSeconds: 5, MaxRetries: oneOf[uint32](t, "retries", 10, 2), RetentionSeconds: oneOf[uint32](t, "retention", 60, 600),
		}))
		tenants := oneOf(t, "tenants", []string{""}, []string{"x", "y", "z", ""})
		for i := range 24 {
			if c, tenant := send("a", ""), tenants[i%len(tenants)]; tenant == "" {
				do(0, c)
			} else {
				do(0, withTenant(c, tenant))
			}
		}
		var held []fsm.Delivery
		for round := range 40 {
			receive := fsm.Command{Op: fsm.OpReceiveMany, Queue: "a", Count: oneOf[uint32](t, "count", 10, 1, 3), MaxBytes: 1 << 20, NoFailedState: oneOf(t, "SQS", false, true)}
			if oneOf(t, "keyed", false, true) {
				receive.ReceiveKey = fsm.FingerprintOf(fmt.Sprint(round))
			}
			held = append(held, do(oneOf[int64](t, "step", 20, 6_000, 0, 1_000), receive).Deliveries...)
			if isOutage := round < 12; !isOutage && oneOf(t, "settle", true, true, false) {
				for _, d := range held[max(0, len(held)-4):] {
					op := oneOf(t, "op", fsm.OpAck, fsm.OpRelease, fsm.OpNack)
					do(10, fsm.Command{Op: op, Token: leaseOf(d), KeepRetention: op == fsm.OpRelease})
				}
			}
			switch round {
			case 20:
				r.restart(t)
			case 25:
				do(0, fsm.AdoptRules(fsm.LastVersion, false))
			case 30:
				do(0, oneOf(t, "change", fsm.Command{Op: fsm.OpDeadLetter, Queue: "a", Count: 5}, fsm.Command{Op: fsm.OpDeleteQueue, Queue: "a", Drain: true},
					update(fsm.FieldDeadLetterQueue, fsm.Settings{})))
			}
		}
		do(60_000, oneOf(t, "finally", fsm.Command{Op: fsm.OpDeadLetter, Queue: "a", Count: 5},
			update(fsm.FieldDeadLetterQueue, fsm.Settings{}), update(fsm.FieldDeadLetterQueue, fsm.Settings{DeadLetterQueue: "b"})))
		r.image(t)
		r.check(t)
		r.end(t)
	})
}
