package snapshot_test

import (
	"math"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
)

// withReceiptRuns adds the receipts of two periods: two acks that form one run, and then an ack-and-send.
func withReceiptRuns(t testing.TB, m *fsm.Machine) *fsm.Machine {
	f := &feeder{t: t, m: m, index: m.AppliedIndex(), nowMs: m.NowMs()}
	f.do(fsm.Command{Op: fsm.OpCreateQueue, Queue: "settled"})
	for _, c := range []fsm.Command{{Op: fsm.OpAck}, {Op: fsm.OpAck}, {Op: fsm.OpAckAndSend, Queue: "settled", Payload: "next"}} {
		if c.Op == fsm.OpAckAndSend {
			f.nowMs += 10_000
		}
		f.do(fsm.Command{Op: fsm.OpSend, Queue: "settled"})
		c.Token, c.Repeatable = f.receive("settled"), true
		f.do(c)
	}
	return f.m
}

func TestImpossibleReceiptRunsAreRejected(t *testing.T) {
	header := fsm.HeaderRecord{Rules: fsm.ReceiptRuns, NowMs: 25_000}
	first := fsm.ReceiptRunRecord{PeriodEndMs: 20_000, First: 5, Count: 1}
	for name, r := range map[string]fsm.ReceiptRunRecord{
		"an earlier period":  {PeriodEndMs: 10_000, First: 7, Count: 1},
		"a future period":    {PeriodEndMs: 40_000, First: 7, Count: 1},
		"an earlier message": {First: 3, Count: 1},
		"the same message":   {First: 5, Count: 1},
		"no message":         {First: 7},
		"too many messages":  {First: 7, Count: math.MaxUint64},
	} {
		b := fsm.NewBuilder(header)
		if err := b.AddReceiptRun(first); err != nil {
			t.Fatal(err)
		}
		if b.AddReceiptRun(r) == nil {
			t.Errorf("a run with %s was accepted", name)
		}
	}
	if fsm.NewBuilder(header).AddReceiptRun(fsm.ReceiptRunRecord{First: 1, Count: 1}) == nil {
		t.Error("a run without a period was accepted")
	}
	header.Rules--
	if fsm.NewBuilder(header).AddReceiptRun(first) == nil {
		t.Error("a run was accepted before its log version")
	}
}
