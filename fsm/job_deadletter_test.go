package fsm_test

import (
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
)

func withDeadLetters(s *fsm.Settings) { s.DeadLetterQueue, s.MaxRetries = "dead", 0 }

// lead applies the background commands, such as dead-letter moves, that a leader would propose now.
func (r *rig) lead() {
	r.t.Helper()
	for tasks, last := r.m.NextTasks(0, r.nowMs); len(tasks) > 0; tasks, last = r.m.NextTasks(last, r.nowMs) {
		for _, c := range tasks {
			c.Count = 1_000
			r.ok(c)
		}
	}
}

func TestDeadLetterQueueMustBeAnotherQueue(t *testing.T) {
	r := newDeliveryRig(t, nil)
	for name, want := range map[string]fsm.Code{"missing": fsm.CodeTargetNotFound, "q": fsm.CodeInvalidCommand, "dead": fsm.CodeOK} {
		r.want(want, fsm.Command{Op: fsm.OpUpdateQueue, Queue: "q", Patch: fsm.Patch{Set: fsm.FieldDeadLetterQueue, To: fsm.Settings{DeadLetterQueue: name}}})
	}
}

func TestADeadLetterSaysWhereAndWhyItFailed(t *testing.T) {
	r := newDeliveryRig(t, withDeadLetters)
	r.sendGrouped("a1 a2")
	r.nowMs += 1_000
	first := r.ok(recv("q"))
	r.ok(because(withLease(fsm.OpNack, first), "timeout"))
	r.ok(fsm.Command{Op: fsm.OpSetQuotas, Quotas: fsm.Quotas{MaxMessages: 1}}) // Moves are exempt from quotas.
	r.lead()
	want := fsm.Origin{Queue: "q", FailedAtMs: r.nowMs, Failure: fsm.FailedByNack, Reason: "timeout", ID: first.ID, CreatedAtMs: startMs}
	want.DeadLettered, want.Receives, want.FirstReceivedAtMs = true, 1, r.nowMs
	if got := r.wantBatch(recvMany("dead", 1), "a1")[0]; *got.Origin != want || got.Envelope.Group() != "a" || got.Reason != "" {
		t.Errorf("received %s", show(got))
	}
	r.wantBatch(recvMany("q", 1), "a2") // The group's next message is now available.
}

func TestDeadLettersMoveInTheOrderOfFailure(t *testing.T) {
	r := newDeliveryRig(t, withDeadLetters)
	r.sendGrouped("a b")
	a := r.ok(recv("q"))
	// The lease of "b" will expire before "a" fails, but the machine will not have processed the expiry by
	// then.
	r.ok(lasting(recv("q"), 1))
	r.nowMs += 2_000
	r.ok(withLease(fsm.OpFail, a))
	r.lead()
	r.wantBatch(recvMany("dead", 1), "b a")
}

func TestDeadLettersWaitForTheirQueue(t *testing.T) {
	r := newDeliveryRig(t, withDeadLetters)
	r.ok(send("q", "x"))
	r.ok(withLease(fsm.OpFail, r.ok(recv("q"))))
	r.ok(fsm.Command{Op: fsm.OpDeleteQueue, Queue: "dead"})
	r.ok(fsm.Command{Op: fsm.OpDeleteQueue, Queue: "q", Drain: true})
	r.lead()
	r.wantStates("q", "1:failed/0 ")
	r.create("dead", nil)
	r.lead()
	r.wantStates("dead", "1:visible/0 ")
	r.want(fsm.CodeQueueNotFound, recv("q")) // The draining queue was deleted once the move had emptied it.
}

func TestRedriveIsPacedAndDoesNotLoop(t *testing.T) {
	r := newDeliveryRig(t, withDeadLetters)
	r.ok(send("dead", "without an origin"))
	failAll := func() (n int) {
		for _, d := range r.do(recvMany("q", 1)).Deliveries {
			r.settle(fsm.OpFail, d)
			n++
		}
		r.lead()
		return n
	}
	r.sendGrouped("a b c d e")
	failAll()
	r.ok(fsm.Command{Op: fsm.OpOpenJob, Queue: "dead", Name: "back", JobOrder: &fsm.JobOrder{Action: fsm.ActionMove, ToOrigin: true, PerSecond: 2}})
	for _, step := range []struct {
		afterMs int64
		moved   int
	}{{499, 0}, {1, 1}, {60_000, 2}, {1_000, 2}, {1_000, 0}} {
		r.nowMs += step.afterMs
		r.lead()
		if moved := failAll(); moved != step.moved {
			t.Fatalf("%d messages returned after another %d ms, want %d", moved, step.afterMs, step.moved)
		}
	}
	j := r.m.Read(r.nowMs, fsm.Query{Kind: fsm.QueryJobs, Spool: fsm.DefaultSpool, Queue: "dead"}).Jobs[0]
	if j.Status != fsm.JobDone || j.Done != 5 || j.Skipped != 1 {
		t.Errorf("job %+v", j)
	}
}

func TestARedriveCountsLeasedMessages(t *testing.T) {
	for version, want := range map[fsm.Version]uint64{fsm.DeliveryOptions: 0, fsm.LeasedSkips: 1} {
		r := newDeliveryRig(t, func(s *fsm.Settings) { s.DeadLetterQueue = "dead" })
		r.ok(fsm.AdoptRules(version, false))
		r.sendGrouped("a b")
		for range 2 {
			r.ok(withLease(fsm.OpFail, r.ok(recv("q"))))
		}
		r.lead()
		lease := r.ok(recv("dead"))
		r.ok(fsm.Command{Op: fsm.OpOpenJob, Queue: "dead", Name: "back", JobOrder: &fsm.JobOrder{Action: fsm.ActionMove, ToOrigin: true}})
		r.lead()
		j := r.m.Read(r.nowMs, fsm.Query{Kind: fsm.QueryJobs, Spool: fsm.DefaultSpool, Queue: "dead"}).Jobs[0]
		if j.Status != fsm.JobDone || j.Done != 1 || j.Skipped != want {
			t.Errorf("version %d: job %+v", version, j)
		}
		r.ok(withLease(fsm.OpAck, lease))
	}
}
