package fsm_test

import (
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
)

// newDeliveryRig returns a test machine (a [rig]) at log version [fsm.DeliveryOptions], with the queues
// "dead" and "q".
func newDeliveryRig(t *testing.T, change func(*fsm.Settings)) *rig {
	r := newRig(t)
	r.ok(fsm.AdoptRules(fsm.DeliveryOptions, false))
	r.create("dead", nil)
	r.create("q", change)
	return r
}

func withBackoff(s *fsm.Settings) { s.RetryBackoff = fsm.Backoff{InitialSeconds: 10, MaxSeconds: 40} }

func lasting(c fsm.Command, seconds uint32) fsm.Command {
	c.HasLease, c.LeaseSeconds = true, seconds
	return c
}

func because(c fsm.Command, reason string) fsm.Command {
	c.Reason = reason
	return c
}

// first describes the first message of a queue.
func (r *rig) first(queue string) fsm.MessageInfo {
	r.t.Helper()
	a := r.m.ImageAt(r.nowMs).Read(fsm.Query{Kind: fsm.QueryMessages, Spool: fsm.DefaultSpool, Queue: queue, Limit: 1})
	if len(a.Messages) == 0 {
		r.t.Fatalf("%s is empty", queue)
	}
	return a.Messages[0]
}

func handleOf(x fsm.MessageInfo) fsm.Token {
	return fsm.Token{Sort: fsm.Handle, Queue: x.ID.Queue, Message: x.ID.Message, Moves: x.Moves}
}

func TestLeaseLengthAppliesToOneCall(t *testing.T) {
	r := newDeliveryRig(t, nil)
	r.ok(send("q", "x"))
	got := r.ok(lasting(recv("q"), 600))
	renew := withLease(fsm.OpRenew, got)
	shortened, usual := r.ok(lasting(renew, 1)), r.ok(renew)
	if got.LeaseExpiresAtMs != r.nowMs+600_000 || shortened.LeaseExpiresAtMs != r.nowMs+1_000 || usual.LeaseExpiresAtMs != r.nowMs+30_000 {
		t.Errorf("the deadlines are %d, %d and %d at %d", got.LeaseExpiresAtMs, shortened.LeaseExpiresAtMs, usual.LeaseExpiresAtMs, r.nowMs)
	}
}

func TestALeaseOfZeroGrantsOncePerReceive(t *testing.T) {
	r := newDeliveryRig(t, nil)
	r.ok(send("q", "x"))
	r.wantBatch(lasting(recvMany("q", 1), 0), "x")
	r.wantStates("q", "1:visible/1 ")
}

func TestBackoffDoublesUpToItsMaximum(t *testing.T) {
	r := newDeliveryRig(t, withBackoff)
	r.ok(send("q", "x"))
	expiresAtMs := r.first("q").ExpiresAtMs
	for _, longestMs := range []int64{10_000, 20_000, 40_000, 40_000} {
		r.ok(withLease(fsm.OpNack, r.ok(recv("q"))))
		x := r.first("q")
		if waitMs := x.VisibleAtMs - r.nowMs; x.State != fsm.StateDelayed || waitMs < longestMs/2 || waitMs > longestMs || x.ExpiresAtMs != expiresAtMs {
			t.Fatalf("waits %d ms of at most %d: %+v", waitMs, longestMs, x)
		}
		r.nowMs = x.VisibleAtMs - 1
		r.want(fsm.CodeEmpty, recv("q"))
		r.nowMs++
	}
}

func TestJitterSpreadsRetries(t *testing.T) {
	var tenths [10]int
	for message := range uint64(1_000) {
		waitMs := fsm.Backoff{InitialSeconds: 20, MaxSeconds: 20}.WaitMs(1, fsm.MessageID{Queue: 1, Message: message}, 1)
		tenths[min(9, (waitMs-10_000)/1_000)]++
	}
	for _, n := range tenths {
		if n < 60 {
			t.Fatalf("the waits of 1,000 messages are spread as %v", tenths)
		}
	}
}

func TestALeaseKeepsTheBackoffOfItsGrant(t *testing.T) {
	r := newDeliveryRig(t, withBackoff)
	r.ok(send("q", "x"))
	deadlineMs := r.ok(recv("q")).LeaseExpiresAtMs
	r.patch("q", fsm.FieldRetryBackoff, fsm.Settings{})
	r.nowMs = deadlineMs + 60_000
	if waitMs := r.first("q").VisibleAtMs - deadlineMs; waitMs < 5_000 || waitMs > 10_000 {
		t.Errorf("it was visible %d ms after the deadline", waitMs)
	}
}

func TestReleaseAndNackDelayBypassBackoff(t *testing.T) {
	r := newDeliveryRig(t, withBackoff)
	r.ok(send("q", "x"))
	r.ok(withLease(fsm.OpRelease, r.ok(recv("q"))))
	nack := withLease(fsm.OpNack, r.ok(recv("q")))
	nack.HasDelay = true
	r.ok(nack)
	r.wantStates("q", "1:visible/1 ")
}

func TestARetryAtTheEndOfRetentionFails(t *testing.T) {
	for delay, want := range map[uint32]string{59: "1:delayed/1 ", 60: "1:failed/0 "} {
		r := newDeliveryRig(t, func(s *fsm.Settings) { s.RetentionSeconds = 60 })
		r.ok(send("q", "x"))
		nack := withLease(fsm.OpNack, r.ok(recv("q")))
		nack.HasDelay, nack.DelaySeconds = true, delay
		r.ok(nack)
		r.wantStates("q", want)
	}
}

func TestUnlimitedRetriesSaturate(t *testing.T) {
	r := newDeliveryRig(t, func(s *fsm.Settings) { s.MaxRetries, s.UnlimitedRetries = 0, true })
	r.ok(send("q", "x"))
	for range fsm.MaxMaxRetries + 2 {
		r.ok(lasting(recv("q"), 0))
	}
	r.wantStates("q", "1:visible/65535 ")
	r.patch("q", fsm.FieldUnlimitedRetries, fsm.Settings{})
	r.ok(withLease(fsm.OpNack, r.ok(recv("q"))))
	r.wantStates("q", "1:failed/65535 ")
}

func TestAReasonLastsUntilRecovery(t *testing.T) {
	r := newDeliveryRig(t, nil)
	r.ok(send("q", "x"))
	r.ok(because(withLease(fsm.OpNack, r.ok(recv("q"))), "timeout"))
	r.nowMs = r.ok(recv("q")).LeaseExpiresAtMs
	got := r.ok(recv("q"))
	r.ok(withLease(fsm.OpFail, got))
	if listed := r.first("q").Reason; got.Reason != "timeout" || listed != "timeout" {
		t.Errorf("delivered with %q and listed with %q", got.Reason, listed)
	}
	r.ok(fsm.Command{Op: fsm.OpRecover, Token: handleOf(r.first("q"))})
	if got := r.first("q").Reason; got != "" {
		t.Errorf("recovered with %q", got)
	}
}

func TestCleanReason(t *testing.T) {
	long := strings.Repeat("r", 255)
	for text, want := range map[string]string{"a\xffb": "a\ufffdb", long + "é": long, long + "xy": long + "x"} {
		if got := fsm.CleanReason(text); got != want {
			t.Errorf("%q becomes %q", text, got)
		}
	}
}

func TestRecoveryCanRestartRetention(t *testing.T) {
	for restart, leftMs := range map[bool]int64{false: 1_000, true: 60_000} {
		r := newDeliveryRig(t, func(s *fsm.Settings) { s.RetentionSeconds = 60 })
		r.ok(send("q", "x"))
		r.ok(withLease(fsm.OpFail, r.ok(recv("q"))))
		r.nowMs += 59_000
		c := job("j", fsm.ActionRecover, fsm.StateFailed, "")
		c.RestartRetention = restart
		r.ok(c)
		r.work(1)
		if got := r.first("q").ExpiresAtMs - r.nowMs; got != leftMs {
			t.Errorf("restart %v: %d ms are left", restart, got)
		}
	}
}
