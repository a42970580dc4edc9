package fsm_test

import (
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
)

func TestWhyMessagesFailed(t *testing.T) {
	r := newRig(t)
	r.create("q", func(s *fsm.Settings) { s.MaxRetries = 0 })
	for range 4 {
		r.ok(send("q", "x"))
	}
	r.ok(withLease(fsm.OpFail, r.ok(recv("q"))))
	r.ok(fsm.AdoptRules(fsm.LastVersion, false))
	r.nowMs += 100
	r.ok(withLease(fsm.OpFail, r.ok(recv("q"))))
	r.ok(withLease(fsm.OpNack, r.ok(recv("q"))))
	failedMs, endMs := r.nowMs, r.ok(recv("q")).LeaseExpiresAtMs
	r.nowMs = endMs + 5_000
	got := r.m.ImageAt(r.nowMs).Read(fsm.Query{Kind: fsm.QueryMessages, Spool: fsm.DefaultSpool, Queue: "q", Limit: 10}).Messages
	for n, want := range []struct {
		atMs int64
		by   fsm.Failure
	}{{0, 0}, {failedMs, fsm.FailedByCall}, {failedMs, fsm.FailedByNack}, {endMs, fsm.FailedByLease}} {
		if got[n].State != fsm.StateFailed || got[n].FailedAtMs != want.atMs || got[n].Failure != want.by {
			t.Errorf("message %d: %+v, want %+v", n+1, got[n], want)
		}
	}
}

// A moved message keeps its origin, the record of where it failed, until it fails and is moved again.
func TestMovedMessagesSayWhereTheyFailed(t *testing.T) {
	r := newJobRig(t)
	r.create("third", func(s *fsm.Settings) { s.MaxRetries = 1 })
	move := func(from, to string) {
		t.Helper()
		c := job("to-"+to, fsm.ActionMove, fsm.AnyState, to)
		c.Queue = from
		r.ok(c)
		r.work(10)
	}
	want := func(queue string, want fsm.Origin) {
		t.Helper()
		got := r.m.Read(r.nowMs, fsm.Query{Kind: fsm.QueryMessages, Spool: fsm.DefaultSpool, Queue: queue, Limit: 10}).Messages
		if len(got) != 2 || got[0].Origin == nil || *got[0].Origin != want || got[1].Origin != nil {
			t.Errorf("%s has %+v, want the origin %+v and none", queue, got, want)
		}
	}
	r.ok(send("q", "fails"))
	r.ok(withLease(fsm.OpNack, r.ok(recv("q"))))
	r.ok(send("q", "waits"))
	origin := fsm.Origin{Queue: "q", FailedAtMs: r.nowMs, Failure: fsm.FailedByNack, ID: fsm.MessageID{Queue: 1, Message: 1}, CreatedAtMs: r.nowMs}
	r.nowMs += 1_000
	move("q", "to")
	want("to", origin)
	r.ok(withLease(fsm.OpRelease, r.ok(recv("to"))))
	r.ok(fsm.Command{Op: fsm.OpDeleteQueue, Queue: "q"})
	move("to", "third")
	want("third", origin)

	r.ok(withLease(fsm.OpNack, r.ok(recv("third"))))
	r.nowMs += 1_000
	r.ok(withLease(fsm.OpFail, r.ok(recv("third"))))
	want("third", origin)
	move("third", "to")
	want("to", fsm.Origin{Queue: "third", FailedAtMs: r.nowMs, Failure: fsm.FailedByCall, Retries: 1, ID: fsm.MessageID{Queue: 3, Message: 1}, CreatedAtMs: r.nowMs - 1_000})
}
