package snapshot_test

import (
	"bytes"
	"slices"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/snapshot"
)

// expiryMachine extends birthMachine with a group of three messages, of which the first and the third have
// expired. The first has moved to the dead-letter queue. The third has not moved yet, because it is behind
// the second, which was sent with a delay and expires later.
func expiryMachine(t testing.TB) *fsm.Machine {
	m := birthMachine(t)
	f := &feeder{t: t, m: m, index: m.AppliedIndex(), nowMs: m.NowMs()}
	s := fsm.DefaultSettings()
	f.create("expired", s)
	s.RetentionSeconds, s.DeadLetterQueue, s.DeadLetterExpired = 60, "expired", true
	f.create("expiring", s)
	for _, delay := range []uint32{0, 30, 0} {
		f.do(enveloped(t, sendCommand("expiring", "", "late", delay), "g"))
	}
	f.nowMs += 60_000
	f.do(fsm.Command{Op: fsm.OpDeadLetter, Queue: "expiring", Count: 3})
	return f.m
}

func TestAnUnfinishedRestartOfRetentionSurvivesARestore(t *testing.T) {
	const messages = 10_100 // more than one log entry restarts
	f := newFeeder(t)
	f.apply(fsm.AdoptRules(fsm.LastVersion, false))
	f.create("q", fsm.DefaultSettings())
	f.apply(slices.Repeat([]fsm.Command{enveloped(t, sendCommand("q", "", "", 0), "g")}, messages)...)
	head := f.receive("q")
	f.settle(fsm.OpFail, head)
	f.nowMs += 3_600_000
	head.Sort, head.Moves = fsm.Handle, head.Moves+1
	f.do(fsm.Command{Op: fsm.OpRecover, Token: head, RestartRetention: true})
	for q := range f.m.Image().Queues() {
		if q.Record().Restart == (fsm.Restart{}) {
			t.Fatal("the restart has finished")
		}
	}
	restored, err := snapshot.Read(bytes.NewReader(write(t, f.m)))
	if err != nil {
		t.Fatal(err)
	}
	lastMomentMs := f.m.NowMs() + int64(fsm.DefaultSettings().RetentionSeconds)*1000 - 1
	if kept := restored.ImageAt(lastMomentMs).Read(fsm.Query{Kind: fsm.QueryStats, Spool: fsm.DefaultSpool, Limit: 1}).Sum.Total; kept != messages {
		t.Errorf("%d of %d messages last for their new retention", kept, messages)
	}
}
