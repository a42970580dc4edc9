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
