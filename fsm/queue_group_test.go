package fsm_test

import (
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
)

func grouped(queue, group, payload string) fsm.Command {
	return fsm.Command{Op: fsm.OpSend, Queue: queue, Envelope: envelope(group, nil), Payload: payload}
}

func recvMany(queue string, perGroup uint32) fsm.Command {
	return fsm.Command{Op: fsm.OpReceiveMany, Queue: queue, Count: 10, MaxBytes: 1_000, PerGroup: perGroup}
}

// sendGrouped sends each payload to "q", in the group named by its first letter.
func (r *rig) sendGrouped(payloads string) {
	r.t.Helper()
	for _, p := range strings.Fields(payloads) {
		r.ok(grouped("q", p[:1], p))
	}
}

// wantBatch expects a receive to return these payloads.
func (r *rig) wantBatch(c fsm.Command, want string) []fsm.Delivery {
	r.t.Helper()
	got := r.do(c).Deliveries
	var payloads []string
	for _, d := range got {
		payloads = append(payloads, d.Payload)
	}
	if strings.Join(payloads, " ") != want {
		r.t.Fatalf("received %q, want %q", payloads, want)
	}
	return got
}

func (r *rig) settle(op fsm.Op, d fsm.Delivery) {
	r.t.Helper()
	r.ok(fsm.Command{Op: op, Token: leaseOf(d)})
}

func TestOnlyHeadsAreDelivered(t *testing.T) {
	r := newDeliveryRig(t, withBackoff)
	r.sendGrouped("a1 a2 b1 b2 c1 c2")
	r.ok(send("q", "plain"))
	got := r.wantBatch(recvMany("q", 1), "a1 b1 c1 plain")
	r.settle(fsm.OpAck, got[0])
	r.settle(fsm.OpNack, got[1])
	r.settle(fsm.OpFail, got[2])
	if s := r.stats("q"); s.Visible != 3 || s.Groups != 3 || s.ReadyGroups != 1 || s.FailedGroups != 1 {
		t.Errorf("stats %s", show(s))
	}
	r.wantBatch(recvMany("q", 1), "a2")
	if got := r.m.Receivable(fsm.DefaultSpool, "q", r.nowMs); got.Code != fsm.CodeEmpty {
		t.Errorf("blocked messages wake consumers: %+v", got)
	}
}

func TestBusyGroupsTakeTurns(t *testing.T) {
	r := newDeliveryRig(t, nil)
	r.sendGrouped("a1 a2 a3 b1 b2 c1")
	for _, want := range strings.Fields("a1 b1 c1 a2 b2 a3") {
		r.nowMs++
		got := r.ok(recv("q"))
		if r.ok(withLease(fsm.OpAck, got)); got.Payload != want {
			t.Fatalf("received %s, want %s", got.Payload, want)
		}
	}
}

func TestPerGroupStopsAtTheFirstInvisibleMessage(t *testing.T) {
	r := newDeliveryRig(t, nil)
	r.sendGrouped("a1 b1 a2 a3 a4")
	got := r.wantBatch(recvMany("q", 3), "a1 a2 a3 b1")
	r.settle(fsm.OpRelease, got[2])
	r.wantBatch(recvMany("q", 3), "")
	r.settle(fsm.OpRelease, got[0])
	r.wantBatch(recvMany("q", 3), "a1")
}

func TestADelayBlocksOnlyLaterMessages(t *testing.T) {
	r := newDeliveryRig(t, nil)
	r.sendGrouped("a1")
	delayed := grouped("q", "a", "a2")
	delayed.DelaySeconds = 5
	r.ok(delayed)
	r.sendGrouped("a3")
	r.settle(fsm.OpAck, r.wantBatch(recvMany("q", 3), "a1")[0])
	r.wantBatch(recvMany("q", 3), "")
	r.nowMs += 5_000
	r.wantBatch(recvMany("q", 3), "a2 a3")
}

func TestAnExpiredHeadUnblocksItsGroup(t *testing.T) {
	r := newDeliveryRig(t, func(s *fsm.Settings) { s.RetentionSeconds, s.LeaseTimeoutSeconds = 60, 0 })
	r.sendGrouped("a1")
	r.ok(recv("q"))
	r.nowMs += 30_000
	r.sendGrouped("a2")
	if got := r.m.Receivable(fsm.DefaultSpool, "q", r.nowMs); got.WakeAtMs != startMs+60_000 {
		t.Errorf("consumers are not woken by the expiry: %+v", got)
	}
	r.nowMs += 40_000
	r.ok(send("q", "plain"))
	r.wantBatch(recvMany("q", 1), "a2 plain")
}

func TestAMoveSkipsMessagesWhosePredecessorStays(t *testing.T) {
	r := newDeliveryRig(t, nil)
	r.sendGrouped("a1 a2 b1 b2")
	r.ok(recv("q"))
	r.ok(job("j", fsm.ActionMove, fsm.AnyState, "dead"))
	r.work(10)
	if j := r.job("j"); j.Done != 2 || j.Skipped != 1 {
		t.Errorf("job %+v", j)
	}
	r.wantBatch(recvMany("dead", 2), "b1 b2")
}
