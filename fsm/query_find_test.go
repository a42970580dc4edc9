package fsm_test

import (
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
)

func TestFindMessages(t *testing.T) {
	r := newJobRig(t)
	sent := r.ok(keyedSend("q", "order-1"))
	byKey := fsm.Query{Kind: fsm.QueryFindKey, Key: fsm.FingerprintOf("order-1")}
	byID := fsm.Query{Kind: fsm.QueryFind, Message: sent.ID}
	find := func(q fsm.Query) []fsm.Found {
		q.Spool, q.Limit = fsm.DefaultSpool, 10
		return r.m.Read(r.nowMs, q).Found
	}
	want := func(state fsm.MessageState) {
		t.Helper()
		for _, q := range []fsm.Query{byKey, byID} {
			if got := find(q); len(got) != 1 || got[0].Queue != "q" || got[0].ID != sent.ID || got[0].State != state {
				t.Errorf("found %+v, want state %d", got, state)
			}
		}
	}
	want(fsm.StateVisible)
	r.ok(withLease(fsm.OpAck, r.ok(recv("q"))))
	want(fsm.AnyState)
	if got := find(byKey)[0]; got.CreatedAtMs != r.nowMs || got.KeyFreeAtMs != r.nowMs+600_000 {
		t.Errorf("of a key whose message is gone: %+v", got)
	}
	byID.Message.Message++
	if got := find(byID); got != nil {
		t.Errorf("a message that never was: %+v", got)
	}
}
