package snapshot_test

import (
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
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
