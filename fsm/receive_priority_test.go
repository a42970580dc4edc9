package fsm_test

import (
	"fmt"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
)

func priorityCommands() []namedCommand {
	return []namedCommand{{"send with a priority", urgent(send("wide", "first"), 9)}}
}

func priorityResults() []namedResult {
	return []namedResult{
		{"received with a priority", fsm.Result{ID: fsm.MessageID{Queue: 1, Message: 2}, Priority: 9}},
		{"received many, one with a priority", fsm.Result{Deliveries: []fsm.Delivery{{Moves: 1, Priority: 3}, {Moves: 1}}}},
	}
}

func urgent(c fsm.Command, priority uint8) fsm.Command {
	c.Priority = priority
	return c
}

func TestHigherPrioritiesGoFirstAndEqualOnesInOrder(t *testing.T) {
	r := newOrderRig(t, nil)
	for i, priority := range []uint8{0, 1, 9, 5, 1, 0, 9} {
		r.ok(urgent(send("q", fmt.Sprint(priority, "/", i)), priority))
	}
	r.ok(dueAt(urgent(send("q", "later"), 7), r.nowMs+1))
	r.want(fsm.CodeInvalidCommand, urgent(send("q", ""), 10))
	r.wantBatch(recvMany("q", 1), "9/2 9/6 5/3 1/1 1/4 0/0 0/5")
}

func TestAMessageStaysUrgent(t *testing.T) {
	settles := func(op fsm.Op, delaySeconds uint32) func(*rig) {
		return func(r *rig) {
			c := withLease(op, r.wantNext("urgent"))
			c.DelaySeconds = delaySeconds
			r.ok(c)
		}
	}
	for name, path := range map[string]func(*rig){
		"a backoff":         settles(fsm.OpNack, 0),
		"a release":         settles(fsm.OpRelease, 0),
		"a delayed release": settles(fsm.OpRelease, 5),
		"an expired lease":  func(r *rig) { r.wantNext("urgent") },
		"a restore":         (*rig).throughSnapshot,
		"a recovery": func(r *rig) {
			settles(fsm.OpFail, 0)(r)
			r.ok(job("j", fsm.ActionRecover, fsm.StateFailed, ""))
			r.ok(fsm.Command{Op: fsm.OpWork, Queue: "q", Count: 10})
		},
		"dead-lettering and a move back": func(r *rig) {
			r.patch("q", fsm.FieldDeadLetterQueue, fsm.Settings{DeadLetterQueue: "dead"})
			settles(fsm.OpFail, 0)(r)
			r.ok(fsm.Command{Op: fsm.OpDeadLetter, Queue: "q", Count: 10})
			r.moveAll("dead", "q")
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := newOrderRig(t, withBackoff)
			r.ok(send("q", "bulk"))
			r.ok(urgent(send("q", "urgent"), 1))
			path(r)
			fsm.SetSweepLimit(r.m, -1<<30)
			r.nowMs += 100_000
			if got := r.wantNext("urgent"); got.Priority != 1 {
				t.Errorf("the priority is %d", got.Priority)
			}
		})
	}
}

func TestTheNextTokenOfARateLimitGoesToTheUrgentMessage(t *testing.T) {
	r := newOrderRig(t, func(s *fsm.Settings) { s.RecvRateLimit = perSecond(1, 1) })
	r.ok(send("q", "bulk"))
	r.ok(send("q", "bulk"))
	r.wantNext("bulk")
	r.ok(urgent(send("q", "urgent"), 1))
	r.want(fsm.CodeRateLimited, recv("q"))
	r.nowMs += 1000
	r.wantNext("urgent")
}

func TestAPriorityReordersNoGroup(t *testing.T) {
	r := newOrderRig(t, nil)
	r.ok(send("q", "bulk"))
	r.ok(grouped("q", "a", "a1"))
	r.ok(urgent(grouped("q", "a", "a2"), 9))
	r.ok(urgent(grouped("q", "b", "b1"), 1))
	r.ok(send("q", "more"))
	r.wantNext("b1")
	r.wantNext("bulk")
	r.ok(withLease(fsm.OpAck, r.wantNext("a1")))
	r.wantNext("a2")
}

func TestAPriorityGainsItsTenantNoShare(t *testing.T) {
	r := tenantRig(t, 0)
	for range 100 {
		r.ok(urgent(sendAs("loud"), 9))
		r.ok(sendAs("quiet"))
	}
	served := map[string]int{}
	for range 100 {
		got := r.ok(recv("q"))
		served[got.Envelope.Tenant()]++
		r.ok(withLease(fsm.OpAck, got))
	}
	if served["quiet"] != 50 {
		t.Errorf("the deliveries went to %v", served)
	}
}

func TestAReplacementGetsTheHigherPriority(t *testing.T) {
	r := newCoalescingRig(t, fsm.Throttle)
	r.ok(fsm.AdoptRules(fsm.LastVersion, false))
	r.ok(urgent(grouped("q", "other", "other"), 4))
	r.ok(urgent(grouped("q", "doc", "old"), 5))
	r.ok(grouped("q", "doc", "new"))
	r.wantNext("new")
}

func TestStarvationShowsInTheStatistics(t *testing.T) {
	r := newOrderRig(t, nil)
	sentMs := r.nowMs
	r.ok(send("q", "bulk"))
	for range 120 {
		r.nowMs += 60_000
		r.ok(urgent(send("q", "urgent"), 1))
		r.ok(withLease(fsm.OpAck, r.wantNext("urgent")))
	}
	if sinceMs := r.stats("q").DeliverableSinceMs; sinceMs != sentMs {
		t.Errorf("the longest wait began at %d, want %d", sinceMs, sentMs)
	}
}
