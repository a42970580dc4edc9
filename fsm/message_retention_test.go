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
	r.ok(fsm.Command{Op: fsm.OpSetQuotas, Quotas: fsm.Quotas{MaxRetentionSeconds: keep / 2}})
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

func TestALeaseOutlastsRetentionWhereThatMatters(t *testing.T) {
	for _, kind := range []string{"limit", "group", "dead letters", "plain"} {
		for _, end := range []fsm.Op{fsm.OpAck, fsm.OpNack, fsm.OpRelease, fsm.OpRenew} {
			for _, leaseSeconds := range []uint32{0, 30} {
				r := newRig(t)
				r.ok(fsm.AdoptRules(fsm.ShelteredLeases, false))
				r.create("dead", nil)
				c := send("q", "")
				r.create("q", func(s *fsm.Settings) {
					switch s.RetentionSeconds, s.LeaseTimeoutSeconds = 60, leaseSeconds; kind {
					case "limit":
						s.TenantConcurrency = 1
					case "group":
						c.Envelope = envelope("g", nil)
					case "dead letters":
						s.DeadLetterQueue, s.DeadLetterExpired = "dead", true
					}
				})
				r.ok(c)
				r.nowMs += 59_000
				leased := r.ok(recv("q"))
				if r.nowMs += 20_000; kind == "plain" {
					r.want(fsm.CodeStaleToken, withLease(end, leased))
					continue
				}
				r.nowMs = max(r.nowMs, r.ok(withLease(end, leased)).LeaseExpiresAtMs)
				r.want(fsm.CodeEmpty, recv("q"))
				if got := r.stats("q").Totals; got.Acked+got.Expired+got.FailedByExpiry != 1 {
					t.Errorf("%s, command %d, lease of %d s: the totals are %+v", kind, end, leaseSeconds, got)
				}
			}
		}
	}
}

func TestADrainingQueueWaitsForAShelteredLease(t *testing.T) {
	r := tenantRig(t, 1, "acme")
	r.nowMs += 59_000
	leased := r.ok(recv("q"))
	r.ok(fsm.Command{Op: fsm.OpDeleteQueue, Queue: "q", Drain: true})
	if r.nowMs += 2000; r.prospect().WakeAtMs != leased.LeaseExpiresAtMs {
		t.Errorf("long polls hear %+v", r.prospect())
	}
	r.nowMs = leased.LeaseExpiresAtMs
	r.want(fsm.CodeQueueNotFound, recv("q"))
}

func TestAReleaseCanKeepRetention(t *testing.T) {
	r := tenantRig(t, 0, "")
	for range 2 {
		release := withLease(fsm.OpRelease, r.ok(recv("q")))
		release.DelaySeconds, release.KeepRetention, release.Reason = 40, true, "busy"
		r.ok(release)
		r.nowMs += 40_000
	}
	if r.do(recv("q")).Code != fsm.CodeEmpty || r.stats("q").Totals.Expired != 1 {
		t.Errorf("the queue is %+v", r.stats("q"))
	}
}

func TestDeliveriesWithoutAnAckAreReported(t *testing.T) {
	r := tenantRig(t, 0, "", "")
	for _, step := range []struct {
		op   fsm.Op
		want int64
	}{{fsm.OpRelease, 0}, {fsm.OpNack, 5000}, {fsm.OpRelease, 10_000}, {fsm.OpAck, 0}, {fsm.OpRelease, 0}, {fsm.OpFail, 0}} {
		r.ok(withLease(step.op, r.ok(recv("q"))))
		if r.nowMs += 5000; r.stats("q").UnackedMs != step.want {
			t.Errorf("%+v: got %d ms", step, r.stats("q").UnackedMs)
		}
	}
}
