package fsm_test

import (
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
)

func TestALateAckDeletesUntilTheNextReceive(t *testing.T) {
	r := newDeliveryRig(t, nil)
	r.ok(send("q", "x"))
	late := func(got fsm.Result) fsm.Command {
		c := withLease(fsm.OpAck, got)
		c.Late = true
		return c
	}
	first, second := r.ok(lasting(recv("q"), 0)), r.ok(lasting(recv("q"), 0))
	if !r.want(fsm.CodeStaleToken, late(first)).Stored || !r.want(fsm.CodeStaleToken, withLease(fsm.OpAck, second)).Stored {
		t.Error("a stored message is reported as gone")
	}
	r.ok(late(second))
	if r.want(fsm.CodeStaleToken, late(second)).Stored {
		t.Error("a deleted message is reported as stored")
	}
}

func TestLifeOfALease(t *testing.T) {
	r := newRig(t)
	r.create("q", func(s *fsm.Settings) { s.LeaseTimeoutSeconds, s.MaxRetries = 10, 1 })
	r.ok(send("q", "x"))
	first := r.ok(recv("q"))
	if first.LeaseExpiresAtMs != r.nowMs+10_000 || first.Retries != 0 {
		t.Fatalf("delivered as %+v", first)
	}
	r.want(fsm.CodeEmpty, recv("q"))
	r.nowMs += 5_000
	if renewed := r.ok(withLease(fsm.OpRenew, first)); renewed.LeaseExpiresAtMs != r.nowMs+10_000 {
		t.Fatalf("renewed until %d", renewed.LeaseExpiresAtMs)
	}
	r.nowMs += 10_000
	r.want(fsm.CodeStaleToken, withLease(fsm.OpAck, first))
	second := r.ok(recv("q"))
	if second.Retries != 1 {
		t.Fatalf("an expired lease counts a retry: %+v", second)
	}
	r.ok(withLease(fsm.OpNack, second)) // The message has reached maxRetries, so the nack fails it without increasing its retry count.
	if s := r.states("q"); s != "1:failed/1 " {
		t.Fatalf("states %q", s)
	}
	r.want(fsm.CodeStaleToken, withLease(fsm.OpAck, second))
	failed := fsm.Result{ID: second.ID, Moves: second.Moves + 1}
	r.ok(withHandle(fsm.OpRecover, failed))
	third := r.ok(recv("q"))
	if third.Retries != 0 {
		t.Fatalf("recovery did not reset the retries: %+v", third)
	}
	r.ok(withLease(fsm.OpAck, third))
	got, want := r.stats("q").Totals, fsm.Totals{Added: 1, Acked: 1, Nacked: 1, Failed: 1}
	if got != want {
		t.Fatalf("totals %+v, want %+v", got, want)
	}
}

func TestTheRetryBoundOfALease(t *testing.T) {
	lapse := func(renew bool) string {
		r := newRig(t)
		r.create("q", func(s *fsm.Settings) { s.LeaseTimeoutSeconds, s.MaxRetries = 10, 1 })
		r.ok(send("q", "x"))
		lease := r.ok(recv("q"))
		r.patch("q", fsm.FieldMaxRetries, fsm.Settings{MaxRetries: 0})
		if renew {
			r.ok(withLease(fsm.OpRenew, lease))
		}
		r.nowMs += 10_000
		return r.states("q")
	}
	if s := lapse(false); s != "1:visible/1 " {
		t.Errorf("the bound of the delivery holds until the next delivery or renew: %q", s)
	}
	if s := lapse(true); s != "1:failed/0 " {
		t.Errorf("a renew takes the new bound: %q", s)
	}
}

// A lease ends exactly once: either a command such as an ack or a nack ends it, or it expires. This holds
// however close the command is to the deadline, and whether or not the machine has already processed the
// due expiries.
func TestALeaseIsEitherSettledOrExpires(t *testing.T) {
	settled := map[fsm.Op]string{
		fsm.OpAck: "", fsm.OpDiscard: "", fsm.OpFail: "1:failed/1 ",
		fsm.OpNack: "1:visible/2 ", fsm.OpRelease: "1:visible/1 ", fsm.OpRenew: "1:pending/1 ",
	}
	for op, want := range settled {
		for _, sweep := range []int{-1 << 30, 1000} {
			r := newRig(t)
			fsm.SetSweepLimit(r.m, sweep)
			r.create("q", nil)
			r.ok(send("q", "x"))
			late := r.ok(recv("q"))
			r.nowMs = late.LeaseExpiresAtMs
			r.want(fsm.CodeStaleToken, withLease(op, late))
			if s := r.states("q"); s != "1:visible/1 " {
				t.Errorf("command %d at the end of the lease leaves %q", op, s)
			}
			inTime := r.ok(recv("q"))
			r.want(fsm.CodeStaleToken, withLease(op, late))
			r.nowMs = inTime.LeaseExpiresAtMs - 1
			r.ok(withLease(op, inTime))
			r.nowMs++
			if s := r.states("q"); s != want {
				t.Errorf("command %d just before the end of the lease leaves %q, want %q", op, s, want)
			}
		}
	}
}

func TestEveryStateChangeMakesHandlesStale(t *testing.T) {
	moves := map[string]func(r *rig){
		"delivered": func(r *rig) { r.ok(recv("q")) },
		"acked":     func(r *rig) { r.ok(withLease(fsm.OpAck, r.ok(recv("q")))) },
		"released":  func(r *rig) { r.ok(withLease(fsm.OpRelease, r.ok(recv("q")))) },
		"lapsed":    func(r *rig) { r.ok(recv("q")); r.nowMs += 30_000 },
		"expired":   func(r *rig) { r.nowMs += 345_600_000 },
		"removed":   func(r *rig) { r.ok(fsm.Command{Op: fsm.OpDeleteQueue, Queue: "q"}) },
	}
	for name, move := range moves {
		t.Run(name, func(t *testing.T) {
			r := newRig(t)
			r.create("q", nil)
			sent := r.ok(send("q", "x"))
			move(r)
			r.want(fsm.CodeStaleToken, withHandle(fsm.OpDiscard, sent))
		})
	}
	t.Run("a delay that runs out is no move", func(t *testing.T) {
		r := newRig(t)
		r.create("q", nil)
		c := send("q", "x")
		c.DelaySeconds = 5
		sent := r.ok(c)
		r.nowMs += 5_000
		r.ok(withHandle(fsm.OpDiscard, sent))
	})
}
