package fsm_test

import (
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
)

// A paused queue delivers nothing, but otherwise works normally.
func TestPause(t *testing.T) {
	r := newRig(t)
	r.create("q", func(s *fsm.Settings) { s.DedupWindowSeconds = 3600 })
	pause := fsm.Command{Op: fsm.OpUpdateQueue, Queue: "q", Patch: fsm.Patch{Set: fsm.FieldPaused, To: fsm.Settings{Paused: true}}}
	r.want(fsm.CodeInvalidCommand, pause)
	r.ok(fsm.AdoptRules(fsm.Pauses, false))
	r.ok(keyedSend("q", "acked"))
	r.ok(keyedSend("q", "abandoned"))
	leased := r.ok(recv("q"))
	r.ok(recv("q"))

	before := r.m.Hash()
	r.ok(pause)
	if r.m.Hash() == before {
		t.Error("the hash does not tell of the pause")
	}
	r.ok(withLease(fsm.OpAck, leased))
	r.want(fsm.CodeDuplicate, keyedSend("q", "acked"))
	r.ok(keyedSend("q", "meanwhile"))
	r.patch("q", fsm.FieldMaxRetries, fsm.Settings{MaxRetries: 7})
	r.nowMs += 60_000
	r.want(fsm.CodeEmpty, recv("q"))
	r.want(fsm.CodeEmpty, fsm.Command{Op: fsm.OpReceiveMany, Queue: "q", Count: 10, MaxBytes: 1000})
	if got := r.m.Receivable(fsm.DefaultSpool, "q", r.nowMs); got != (fsm.Prospect{Code: fsm.CodeEmpty, Queue: 1}) {
		t.Errorf("who waits would be woken: %+v", got)
	}

	r.patch("q", fsm.FieldPaused, fsm.Settings{})
	for _, want := range []string{"meanwhile", "abandoned"} {
		if got := r.ok(recv("q")).Payload; got != want {
			t.Errorf("received %q, want %q", got, want)
		}
	}
}
