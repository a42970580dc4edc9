package fsm_test

import (
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
)

func TestOrderedSendsStopAtTheFirstRefusal(t *testing.T) {
	r := newDeliveryRig(t, func(s *fsm.Settings) { s.DedupWindowSeconds = 60 })
	r.ok(keyedSend("q", "k"))
	r.ok(fsm.Command{Op: fsm.OpSetQuotas, Quotas: fsm.Quotas{MaxDataBytes: 4}})
	sends := []fsm.Command{keyedSend("q", "k"), send("q", "a"), send("q", "too large"), send("q", "b")}
	for i := range sends {
		sends[i].Spool = fsm.DefaultSpool
	}
	got := r.want(fsm.CodeSpoolFull, fsm.SendInOrder(sends))
	for i, want := range []fsm.Code{fsm.CodeDuplicate, fsm.CodeOK, fsm.CodeSpoolFull, fsm.CodePredecessorFailed} {
		if code := got.Item(i).Code; code != want {
			t.Errorf("item %d has code %d, want %d", i, code, want)
		}
	}
	r.wantBatch(recvMany("q", 1), "k a")
	sends[1].Queue = "dead"
	r.want(fsm.CodeInvalidCommand, fsm.SendInOrder(sends))
	r.want(fsm.CodeInvalidCommand, fsm.SendInOrder(nil))
}
