package fsm_test

import (
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
)

// This test delays messages in every possible way, for longer than their retention.
func TestNoMessageExpiresDuringItsDelay(t *testing.T) {
	const delay, keep = 200, 60
	r := newRig(t)
	r.create("q", func(s *fsm.Settings) { s.RetentionSeconds, s.LeaseTimeoutSeconds = keep, 0 })
	r.create("r", func(s *fsm.Settings) { s.RetentionSeconds = 10 * delay })
	later := func(seconds int64) { r.nowMs += seconds * 1000 }
	delayed := func(c fsm.Command) fsm.Command { c.DelaySeconds = delay; return c }
	received := func(queue string) fsm.Result {
		t.Helper()
		later(delay - 1)
		r.want(fsm.CodeEmpty, recv(queue))
		later(1)
		return r.ok(recv(queue))
	}

	r.ok(delayed(send("q", "of the rules before"))) // A message that was sent before the upgrade to log version VisibleFirst must also outlast its delay.
	r.ok(fsm.AdoptRules(fsm.VisibleFirst, false))
	r.ok(withLease(fsm.OpAck, received("q")))
	r.ok(delayed(send("q", "x")))
	got := received("q")
	r.ok(delayed(withLease(fsm.OpRelease, got)))
	got = received("q")
	r.ok(withLease(fsm.OpFail, got))
	got.Moves++
	r.ok(delayed(withHandle(fsm.OpRecover, got)))
	got = received("q")

	again := delayed(withLease(fsm.OpAckAndSend, got))
	again.Queue = "r"
	r.ok(again)
	r.patch("r", fsm.FieldRetention, fsm.Settings{RetentionSeconds: keep})
	r.ok(fsm.Command{Op: fsm.OpSetCaps, Caps: fsm.Caps{MaxRetentionSeconds: keep / 2}})
	received("r")
	later(keep/2 - 1)
	if s := r.stats("r"); s.Total != 1 {
		t.Errorf("a message that was visible for less than it is kept: %+v", s)
	}
	later(1)
	if s := r.stats("r"); s.Total != 0 || s.Totals.Expired != 1 {
		t.Errorf("a message that was visible for as long as it is kept: %+v", s)
	}
}
