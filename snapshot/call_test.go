package snapshot_test

import (
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
)

// callMachine has a call with one run, and a later one with two.
func callMachine(t testing.TB) *fsm.Machine {
	f := newFeeder(t)
	f.apply(fsm.AdoptRules(fsm.Calls, false))
	f.do(fsm.Command{Op: fsm.OpCreateQueue, Queue: "q"})
	ticket, _ := f.m.Ticket()
	for session, items := range [][]uint16{{0}, {0, 1, 999}} {
		call := &fsm.Call{Session: fsm.Fingerprint{byte(9 - session)}, Number: 300, ID: 1 << 63, Ticket: ticket}
		for _, item := range items {
			f.do(fsm.Command{Op: fsm.OpSend, Queue: "q", Call: call, CallItem: item})
		}
	}
	return f.m
}

// withReasonJob adds a move by reason that has skipped a leased message.
func withReasonJob(t testing.TB, m *fsm.Machine) *fsm.Machine {
	f := &feeder{t: t, m: m, index: m.AppliedIndex(), nowMs: m.NowMs()}
	f.do(fsm.Command{Op: fsm.OpCreateQueue, Queue: "from"})
	f.do(fsm.Command{Op: fsm.OpSend, Queue: "from"})
	f.do(fsm.Command{Op: fsm.OpNack, Token: f.receive("from"), Reason: "timeout"})
	f.receive("from")
	f.do(fsm.Command{Op: fsm.OpOpenJob, Queue: "from", Name: "j", JobOrder: &fsm.JobOrder{Action: fsm.ActionMove, To: "q", ByReason: fsm.ReasonFilter{Text: "time", Partial: true}}})
	f.do(fsm.Command{Op: fsm.OpWork, Queue: "from", Count: 1})
	return f.m
}

func TestImpossibleCallsAreRejected(t *testing.T) {
	runs := []fsm.CallRun{{Items: 1}}
	other := fsm.Fingerprint{1}
	for name, r := range map[string]fsm.CallRecord{
		"an earlier count":   {Count: 3, Session: other, Runs: runs},
		"a future count":     {Count: 6, Session: other, Runs: runs},
		"a repeated session": {Count: 5, Runs: runs},
		"no run":             {Count: 5, Session: other},
		"an empty run":       {Count: 5, Session: other, Runs: []fsm.CallRun{{}}},
		"too many items":     {Count: 5, Session: other, Runs: []fsm.CallRun{{Item: 999, Items: 2}}},
	} {
		b := fsm.NewBuilder(fsm.HeaderRecord{Calls: fsm.CallCounts{Recorded: 5, Forgotten: 2}})
		if err := b.AddCall(fsm.CallRecord{Count: 4, Runs: runs}); err != nil {
			t.Fatal(err)
		}
		if b.AddCall(r) == nil {
			t.Errorf("a call with %s was accepted", name)
		}
	}
}
