package waits

import (
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
)

func TestASendOnItsWayWakesOneWaiterAndAdmitsOneReceive(t *testing.T) {
	q := new(fakeQueue)
	w, add, woken := openWaits(q)
	ws := add(4)
	mayFollow := make(chan bool)
	if !w.WakeAhead("s", "q", mayFollow) || w.WakeAhead("s", "q", make(chan bool)) {
		t.Fatal("only the first send should report a wakeup")
	}
	if first, second := w.ClaimAhead("s", "q"), w.ClaimAhead("s", "q"); woken.Load() != 1 || first != mayFollow || second != nil {
		t.Fatalf("%d woken, and the claims got %v and %v", woken.Load(), first, second)
	}
	q.visible = 1
	if w.Applied(&fsm.Batch{Commands: []fsm.Command{{Op: fsm.OpSend, Spool: "s", Queue: "q"}}}, nil); woken.Load() != 1 {
		t.Fatal("the stored message woke a second waiter")
	}
	if w.End(ws[0]); woken.Load() != 2 {
		t.Fatal("nobody was woken for the message that the first waiter missed")
	}
	q.visible = 0
	w.End(ws[1])
	w.WakeAhead("s", "q", mayFollow)
	if w.End(ws[2]); w.ClaimAhead("s", "q") != nil {
		t.Error("a claim outlived its waiter")
	}
}
