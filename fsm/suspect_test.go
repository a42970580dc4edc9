package fsm_test

import (
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
)

func TestASuspectBehindTheLeaseLimitIsNotPostponed(t *testing.T) {
	for rules, want := range map[fsm.Version]string{
		fsm.Suspects:            "1:pending/1 2:delayed/1 ",
		fsm.DeliverableSuspects: "1:pending/1 2:visible/1 ",
	} {
		r := newRig(t)
		r.ok(fsm.AdoptRules(rules, false))
		r.create("q", func(s *fsm.Settings) { s.LeaseTimeoutSeconds, s.MaxRetries = 10, 1 })
		for range 2 {
			r.ok(send("q", ""))
			r.ok(recv("q"))
		}
		r.nowMs += 10_000 // Both leases expire just before the last attempt.
		r.patch("q", fsm.FieldTenantConcurrency, fsm.Settings{TenantConcurrency: 1})
		r.ok(recv("q"))
		r.want(fsm.CodeEmpty, recv("q"))
		if got := r.states("q"); got != want {
			t.Errorf("log version %d: the messages are %q, want %q", rules, got, want)
		}
	}
}
