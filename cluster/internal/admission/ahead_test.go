package admission

import (
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
)

func TestOneReceiveEntersTheLogAfterAnEarlyWakeup(t *testing.T) {
	l := newLeader(t)
	l.waits.Serve(true)
	l.waits.Add(fsm.DefaultSpool, "q", func(bool) {})
	leads := make(chan bool, 1)
	leads <- true
	l.waits.WakeAhead(fsm.DefaultSpool, "q", leads)
	keyed := receive
	keyed.ReceiveKey = fsm.FingerprintOf("k")
	probe := keyed
	probe.Op = fsm.OpReceiveMany
	for n, step := range []struct {
		command fsm.Command
		logged  bool
	}{{probe, false}, {receive, false}, {keyed, true}, {keyed, false}} {
		if out, logged := l.do(step.command); out.Result.Code != fsm.CodeEmpty || logged != step.logged {
			t.Errorf("command %d got %+v, and entered the log: %t", n, out, logged)
		}
	}
}
