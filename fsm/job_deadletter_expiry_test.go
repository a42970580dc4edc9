package fsm_test

import (
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
)

// newExpiryRig returns a test state machine with the queue "q", which has a retention of a minute, and the
// queue "dead".
func newExpiryRig(t *testing.T, change func(*fsm.Settings)) *rig {
	r := newRig(t)
	r.ok(fsm.AdoptRules(fsm.ExpiryOptions, false))
	r.create("dead", nil)
	r.create("q", func(s *fsm.Settings) {
		if s.RetentionSeconds, s.LeaseTimeoutSeconds = 60, 0; change != nil {
			change(s)
		}
	})
	return r
}

func keepingExpired(s *fsm.Settings) { s.DeadLetterQueue, s.DeadLetterExpired = "dead", true }

// pass advances time and processes the expiries that are due. It then applies the background commands that
// a leader would propose, such as dead-letter moves.
func (r *rig) pass(seconds int64) {
	r.t.Helper()
	r.nowMs += seconds * 1_000
	fsm.SetSweepLimit(r.m, 1_000)
	r.batch(nil)
	r.lead()
}

func TestExpiredMessagesAreDeadLetteredInEveryState(t *testing.T) {
	r := newExpiryRig(t, keepingExpired)
	r.sendGrouped("a1 b1 a2 b2 c1")
	held := r.wantBatch(recvMany("q", 1), "a1 b1 c1")
	r.ok(because(fsm.Command{Op: fsm.OpNack, Token: leaseOf(held[0])}, "no route"))
	r.settle(fsm.OpRelease, held[2])
	r.ok(send("q", "plain"))
	r.patch("q", fsm.FieldPaused, fsm.Settings{Paused: true})
	r.pass(3_600)
	r.want(fsm.CodeStaleToken, fsm.Command{Op: fsm.OpAck, Token: leaseOf(held[1])})
	got := r.wantBatch(recvMany("dead", 9), "a1 a2 b1 b2 c1 plain")
	if o := got[0].Origin; o.Failure != fsm.FailedByExpiry || o.FailedAtMs != startMs+60_000 || o.Reason != "no route" || o.Queue != "q" {
		t.Errorf("origin %+v", o)
	}
	if s := r.stats("q"); s.Total != 0 || s.Totals.Expired != 0 || s.Totals.FailedByExpiry != 6 {
		t.Errorf("stats %s", show(s))
	}
}

func TestAnExpiredMessageWaitsForItsPredecessors(t *testing.T) {
	r := newExpiryRig(t, keepingExpired)
	head := grouped("q", "a", "a1")
	head.DelaySeconds = 30
	r.ok(head)
	r.sendGrouped("a2 a3")
	r.pass(60)
	r.wantStates("q", "1:visible/0 2:failed/0 3:failed/0 ")
	r.pass(30)
	r.wantBatch(recvMany("dead", 9), "a1 a2 a3")
}

func TestExpiredMessagesOutlastAMissingDeadLetterQueue(t *testing.T) {
	r := newExpiryRig(t, keepingExpired)
	r.sendGrouped("a1 a2")
	r.settle(fsm.OpFail, r.wantBatch(recvMany("q", 1), "a1")[0])
	r.ok(fsm.Command{Op: fsm.OpDeleteQueue, Queue: "dead"})
	r.ok(fsm.Command{Op: fsm.OpDeleteQueue, Queue: "q", Drain: true})
	r.pass(1_000_000)
	r.create("dead", nil)
	r.lead()
	got := r.wantBatch(recvMany("dead", 9), "a1 a2")
	if got[0].Origin.Failure != fsm.FailedByCall || got[1].Origin.Failure != fsm.FailedByExpiry {
		t.Errorf("origins %+v and %+v", got[0].Origin, got[1].Origin)
	}
}

func TestAnUnreadDeadLetterKeepsItsOriginWhenItExpires(t *testing.T) {
	r := newExpiryRig(t, keepingExpired)
	r.create("first", func(s *fsm.Settings) { s.DeadLetterQueue = "q" })
	r.ok(send("first", "x"))
	r.ok(because(withLease(fsm.OpFail, r.ok(recv("first"))), "no account"))
	r.lead()
	r.pass(60)
	if o := r.first("dead").Origin; o.Queue != "first" || o.Reason != "no account" {
		t.Errorf("origin %+v", o)
	}
}

func TestDeadLetterExpiredNeedsItsQueueAndVersion(t *testing.T) {
	on := fsm.Command{Op: fsm.OpUpdateQueue, Queue: "q", Patch: fsm.Patch{Set: fsm.FieldDeadLetterExpired, To: fsm.Settings{DeadLetterExpired: true}}}
	r := newDeliveryRig(t, withDeadLetters)
	r.want(fsm.CodeInvalidCommand, on)
	r.ok(fsm.AdoptRules(fsm.ExpiryOptions, false))
	r.ok(on)
	if got := r.ok(fsm.Command{Op: fsm.OpUpdateQueue, Queue: "q", Patch: fsm.Patch{Set: fsm.FieldDeadLetterQueue}}); got.Queue.Settings.DeadLetterExpired {
		t.Error("the setting outlived the dead-letter queue")
	}
	r.want(fsm.CodeNoDeadLetterQueue, on)
}

func TestARestartOfRetentionCoversTheGroup(t *testing.T) {
	byJob := job("j", fsm.ActionRecover, fsm.StateFailed, "")
	byJob.RestartRetention = true
	for version, want := range map[fsm.Version]string{fsm.DeliveryOptions: "a1", fsm.ExpiryOptions: "a1 a2 a3"} {
		for _, c := range []fsm.Command{byJob, {Op: fsm.OpRecover, RestartRetention: true}, {Op: fsm.OpRecover, DelaySeconds: 10}} {
			r := newDeliveryRig(t, func(s *fsm.Settings) { s.RetentionSeconds = 60 })
			r.ok(fsm.AdoptRules(version, false))
			r.sendGrouped("a1 a2 b1 a3")
			r.ok(withLease(fsm.OpFail, r.ok(recv("q"))))
			r.pass(55)
			c.Token = handleOf(r.first("q"))
			r.ok(c)
			r.lead()
			r.pass(59)
			r.wantBatch(recvMany("q", 9), want)
		}
	}
}

func postpone(got fsm.Result, seconds uint32) fsm.Command {
	c := withLease(fsm.OpRelease, got)
	c.DelaySeconds, c.KeepRetention, c.Reason = seconds, true, "busy"
	return c
}

func TestASparedMessageIsDeadLetteredAtItsExpiry(t *testing.T) {
	for _, tt := range []struct {
		rules       fsm.Version
		deadLetters string
		want        uint64
	}{{fsm.Refusals, "dead", 0}, {fsm.SparedMessages, "", 0}, {fsm.SparedMessages, "dead", 2}} {
		r := newExpiryRig(t, func(s *fsm.Settings) { s.DeadLetterQueue = tt.deadLetters })
		r.ok(fsm.AdoptRules(tt.rules, false))
		for _, payload := range []string{"postponed", "nacked later", "released"} {
			r.ok(send("q", payload))
		}
		r.ok(postpone(r.ok(recv("q")), 600))
		second, third := r.ok(recv("q")), r.ok(recv("q"))
		r.ok(postpone(second, 0))
		r.ok(withLease(fsm.OpNack, r.ok(recv("q"))))
		r.ok(withLease(fsm.OpRelease, third))
		r.ok(fsm.Command{Op: fsm.OpDeleteQueue, Queue: "q", Drain: true})
		r.pass(3_600)
		r.want(fsm.CodeQueueNotFound, recv("q"))
		if got := r.stats("dead").Total; got != tt.want {
			t.Errorf("%+v: there are %d dead letters", tt, got)
		}
	}
}

func TestASparedMessageCanBeAckedAfterItsRetention(t *testing.T) {
	r := newExpiryRig(t, func(s *fsm.Settings) { s.DeadLetterQueue = "dead" })
	r.ok(fsm.AdoptRules(fsm.SparedMessages, false))
	r.ok(send("q", ""))
	r.ok(postpone(r.ok(recv("q")), 50))
	r.pass(50)
	got := r.ok(recv("q"))
	r.pass(20)
	r.ok(withLease(fsm.OpAck, got))
}
