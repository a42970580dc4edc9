package fsm_test

import (
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
)

const repeatWindowMs = fsm.RepeatWindowSeconds * 1000

func keyedRecv(queue, key string) fsm.Command {
	return fsm.Command{Op: fsm.OpReceive, Queue: queue, ReceiveKey: fsm.FingerprintOf(key)}
}

func repeatable(c fsm.Command) fsm.Command {
	c.Repeatable = true
	return c
}

func TestAReceiveKeyReplaysItsLiveLeases(t *testing.T) {
	r := newDeliveryRig(t, nil)
	c := recvMany("q", 1)
	c.ReceiveKey = fsm.FingerprintOf("r")
	r.want(fsm.CodeEmpty, c) // A receive that finds no message does not record its idempotency key, c.ReceiveKey.
	r.ok(send("q", "a"))
	r.ok(send("q", "b"))
	got := r.wantBatch(c, "a b")
	r.ok(send("q", "c"))
	r.patch("q", fsm.FieldPaused, fsm.Settings{Paused: true})
	before := r.m.Hash()
	if again := r.wantBatch(lasting(c, 5), "a b"); again[1] != got[1] || r.m.Hash() != before {
		t.Errorf("the replay changed something: %+v", again)
	}
	r.ok(fsm.Command{Op: fsm.OpAck, Token: leaseOf(got[0])})
	r.wantBatch(c, "b")
	r.nowMs = got[1].LeaseExpiresAtMs
	r.want(fsm.CodeReceiveKeySpent, c)
	r.want(fsm.CodeEmpty, keyedRecv("dead", "r")) // Receive keys belong to one queue.
}

func TestAReceiveKeyLastsForItsWindowOrItsLease(t *testing.T) {
	for leaseSeconds, lastsMs := range map[uint32]int64{1: repeatWindowMs, 600: 600_000} {
		r := newDeliveryRig(t, nil)
		r.ok(send("q", "x"))
		r.ok(lasting(keyedRecv("q", "r"), leaseSeconds))
		known := func(atMs int64) bool { return r.m.KnowsReceiveKey(fsm.DefaultSpool, "q", fsm.FingerprintOf("r"), atMs) }
		if r.nowMs += lastsMs; !known(r.nowMs-1) || known(r.nowMs) {
			t.Errorf("with a lease of %d s, the key does not last %d ms", leaseSeconds, lastsMs)
		}
		if got := r.ok(keyedRecv("q", "r")); got.Retries != 1 {
			t.Errorf("the forgotten key got %s", show(got))
		}
	}
}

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

func TestResumeExtendsReceiptsAndReceiveKeys(t *testing.T) {
	r := newDeliveryRig(t, nil)
	r.ok(send("q", "x"))
	ack := repeatable(withLease(fsm.OpAck, r.ok(keyedRecv("q", "r"))))
	r.ok(ack)
	r.ok(fsm.Command{Op: fsm.OpResume, AtMs: r.nowMs + 3_600_000})
	r.nowMs += 3_600_000 + repeatWindowMs - 1
	r.want(fsm.CodeDuplicate, ack)
	r.want(fsm.CodeReceiveKeySpent, keyedRecv("q", "r"))
}

func TestResumeCoversOverlappingEntries(t *testing.T) {
	for rules, want := range map[fsm.Version]fsm.Code{26: fsm.CodeOK, fsm.OverlappingEntries: fsm.CodeDuplicate} {
		r := newRig(t)
		r.ok(fsm.AdoptRules(rules, false))
		r.create("q", func(s *fsm.Settings) { s.DedupWindowSeconds = 1 })
		r.ok(keyedSend("q", "earlier"))
		r.nowMs++
		r.ok(keyedSend("q", "in flight"))
		r.nowMs += fsm.MaxOverlapMs
		r.ok(keyedSend("q", "last"))
		r.ok(fsm.Command{Op: fsm.OpResume, AtMs: r.nowMs + 3_600_000})
		r.want(fsm.CodeOK, keyedSend("q", "earlier"))
		r.want(want, keyedSend("q", "in flight"))
		r.want(fsm.CodeDuplicate, keyedSend("q", "last"))
	}
}
