package fsm_test

import (
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
)

func TestLogTimeNeverGoesBack(t *testing.T) {
	r := newRig(t)
	r.create("q", func(s *fsm.Settings) { s.LeaseTimeoutSeconds = 10 })
	r.ok(send("q", "x"))
	lease := r.ok(recv("q"))
	r.nowMs -= 3_600_000
	if renewed := r.ok(withLease(fsm.OpRenew, lease)); renewed.LeaseExpiresAtMs != startMs+10_000 {
		t.Fatalf("renewed until %d", renewed.LeaseExpiresAtMs)
	}
}

// Consecutive sends and acks in one log entry share some of their bookkeeping. The results must be the
// same as if each command had its own entry.
func TestAnEntryIsLikeItsCommands(t *testing.T) {
	commands := []fsm.Command{
		{Op: fsm.OpSetQuotas, Spool: "default", Quotas: fsm.Quotas{MaxMessages: 5}},
		{Op: fsm.OpCreateQueue, Spool: "default", Queue: "other"},
		keyed(1, "x"), keyed(2, "x"), keyed(1, "x"),
		{Op: fsm.OpReceiveMany, Spool: "default", Queue: "q", Count: 2, MaxBytes: 100},
		keyed(3, "x"), {Op: fsm.OpSend, Spool: "default", Queue: "other"}, {Op: fsm.OpSend, Spool: "default", Queue: "other"},
		keyed(4, "x"), // This send is rejected, because MaxMessages is reached until the ack below.
		{Op: fsm.OpAck, Spool: "default", Token: fsm.Token{Sort: fsm.Lease, Queue: 1, Message: 1, Moves: 1}},
		keyed(4, "x"), keyed(5, "x"),
		{Op: fsm.OpSetQuotas, Spool: "default", Quotas: fsm.Quotas{MaxMessages: 7}},
		keyed(5, "x"), {Op: fsm.OpSend, Spool: "default", Queue: "other"}, // A send defers updating the machine's sums for its queue. The switch to "other" must complete that update for "q", because no later command uses "q".
	}
	together, apart := started(t), started(t)
	results := together.Apply(2, fsm.Batch{NowMs: 2, Commands: commands})
	full := 0
	for i := range commands {
		want := apart.Apply(2, fsm.Batch{NowMs: 2, Commands: commands[i : i+1]})[0]
		if got := results[i]; got.Code != want.Code || got.ID != want.ID {
			t.Errorf("command %d has the code %d and the id %v, but alone %d and %v", i, got.Code, got.ID, want.Code, want.ID)
		}
		if want.Code == fsm.CodeSpoolFull {
			full++
		}
	}
	if full != 2 {
		t.Errorf("%d sends found the spool full, want 2", full)
	}
	if together.Hash() != apart.Hash() || together.PayloadSizes() != apart.PayloadSizes() {
		t.Error("the hash or the size of the payloads depends on how the commands are divided into entries")
	}
}
