package fsm_test

import (
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
)

func TestExpiredStateDoesNotCountTowardQuotas(t *testing.T) {
	r := newRig(t)
	r.create("q", func(s *fsm.Settings) { s.DedupWindowSeconds, s.RetentionSeconds = 10, 60 })
	r.create("other", nil)
	r.ok(fsm.Command{Op: fsm.OpSetQuotas, Quotas: fsm.Quotas{MaxMessages: 2, MaxDataBytes: 2, MaxDedupKeys: 1}})
	r.ok(keyedSend("q", "a"))
	r.ok(send("other", "b"))
	r.want(fsm.CodeSpoolFull, send("other", ""))
	r.nowMs += 60_000
	r.ok(send("other", "c"))
	r.want(fsm.CodeSpoolFull, send("other", ""))
}

func TestAckAndSendDoesBothOrNeither(t *testing.T) {
	r := newRig(t)
	r.create("in", nil)
	r.create("out", func(s *fsm.Settings) { s.DedupWindowSeconds = 10 })
	r.ok(send("in", "x"))
	holder := r.ok(keyedSend("out", "taken"))
	lease := r.ok(recv("in"))
	chain := func(queue, key string) fsm.Command {
		c := withLease(fsm.OpAckAndSend, lease)
		c.Queue, c.Keyed, c.Key, c.Payload = queue, key != "", fsm.FingerprintOf(key), "y"
		return c
	}
	r.want(fsm.CodeQueueNotFound, chain("nowhere", ""))
	if claimed := r.want(fsm.CodeDedupClaimed, chain("out", "taken")); claimed.ID != holder.ID {
		t.Fatalf("claimed by %v, holder is %v", claimed.ID, holder.ID)
	}
	r.ok(fsm.Command{Op: fsm.OpSetQuotas, Quotas: fsm.Quotas{MaxDedupKeys: 1}})
	r.want(fsm.CodeSpoolFull, chain("out", "free"))
	r.ok(fsm.Command{Op: fsm.OpSetQuotas, Quotas: fsm.Quotas{MaxDataBytes: 5}})
	r.want(fsm.CodeSpoolFull, chain("out", "free"))                                             // The ack would remove "x" and the send would add "y". With "taken" in the queue "out", that makes 6 bytes, and the quota is 5.
	r.ok(fsm.Command{Op: fsm.OpSetQuotas, Quotas: fsm.Quotas{MaxMessages: 2, MaxDataBytes: 6}}) // The ack frees enough quota for the send.
	if s := r.states("in"); s != "1:pending/0 " {
		t.Fatalf("refusals moved the message: %q", s)
	}
	r.ok(chain("out", "free"))
	r.want(fsm.CodeStaleToken, chain("out", "free")) // Repeating the successful ack-and-send sends no second message.
	if in, out := r.states("in"), r.states("out"); in != "" || out != "1:visible/0 2:visible/0 " {
		t.Fatalf("in %q, out %q", in, out)
	}
}
