package fsm_test

import (
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
)

func TestAReceiptMatchesOnlyTheSameSettlement(t *testing.T) {
	r := newDeliveryRig(t, nil)
	r.ok(send("q", "x"))
	got := r.ok(recv("q"))
	c := repeatable(withLease(fsm.OpAckAndSend, got))
	c.Queue, c.Payload = "dead", "next"
	sent := r.ok(c)
	r.nowMs += repeatWindowMs - 1
	c.Trace = aTrace(1) // A retry is recognized as a repeat even though it has a different trace context.
	if again := r.want(fsm.CodeDuplicate, c); again.ID != sent.ID {
		t.Errorf("the repeat names message %v instead of %v", again.ID, sent.ID)
	}
	other, plain := c, c
	other.Payload, plain.Repeatable = "other", false
	for _, different := range []fsm.Command{other, plain, repeatable(withLease(fsm.OpAck, got))} {
		r.want(fsm.CodeStaleToken, different)
	}
	r.nowMs++
	r.want(fsm.CodeStaleToken, c)
	r.wantStates("dead", "1:visible/0 ")
}

func TestAReceiptOutlivesADrainedQueue(t *testing.T) {
	r := newDeliveryRig(t, nil)
	r.ok(send("q", "x"))
	r.ok(fsm.Command{Op: fsm.OpDeleteQueue, Queue: "q", Drain: true})
	ack := repeatable(withLease(fsm.OpAck, r.ok(recv("q"))))
	r.ok(ack)
	r.want(fsm.CodeQueueNotFound, recv("q"))
	r.want(fsm.CodeDuplicate, ack)
}
