package admission

import (
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
)

func TestOnlyAWokenPollsReceiveAfterACommitEntersTheLogAtAnEmptyQueue(t *testing.T) {
	l := newLeader(t)
	l.waits.Serve(true)
	keyed := receive
	keyed.ReceiveKey = fsm.FingerprintOf("k")
	other := keyed
	other.ReceiveKey = fsm.FingerprintOf("other")
	probe := keyed
	probe.Op = fsm.OpReceiveMany
	for _, step := range []struct {
		name         string
		wake, commit bool
		command      fsm.Command
		logged       bool
	}{
		{"a probe", true, true, probe, false},
		{"the keyed receive after that probe", false, false, keyed, true},
		{"a second receive", false, true, keyed, false},
		{"a receive without a key", true, true, receive, false},
		{"a receive with another key", true, true, other, false},
		{"a receive without a commit", true, false, keyed, false},
	} {
		if step.wake {
			l.waits.AddKeyed(fsm.DefaultSpool, "q", keyed.ReceiveKey, func(bool) {})
			l.waits.WakeAhead(fsm.DefaultSpool, "q", l.batcher.ExpectReceive())
		}
		if step.commit {
			l.do(fsm.Command{Op: fsm.OpCreateQueue, Spool: fsm.DefaultSpool, Queue: "other"})
		}
		if out, logged := l.do(step.command); out.Err != nil || out.Result.Code != fsm.CodeEmpty || logged != step.logged {
			t.Errorf("%s got %+v, and entered the log: %t", step.name, out, logged)
		}
	}
}
