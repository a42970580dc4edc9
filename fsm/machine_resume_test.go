package fsm_test

import (
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
)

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
