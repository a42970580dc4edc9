package fsm_test

import (
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
)

func runNowCommands() []namedCommand {
	one, all := runNow(fsm.Token{Sort: fsm.Handle, Queue: 3, Message: 5, Moves: 2}), runAllNow("now", true)
	one.Spool, all.Spool = fsm.DefaultSpool, fsm.DefaultSpool
	return []namedCommand{{"run now", one}, {"open a job that ends all delays", all}}
}

func runNow(handle fsm.Token) fsm.Command {
	return fsm.Command{Op: fsm.OpRecover, Token: handle, RunNow: true}
}

func runAllNow(id string, includeLater bool) fsm.Command {
	c := job(id, fsm.ActionRecover, fsm.StateDelayed, "")
	c.IncludeLater = includeLater
	return c
}

func TestRunningNowChangesOnlyTheDueTime(t *testing.T) {
	r := newOrderRig(t, withBackoff)
	r.ok(urgent(send("q", "x"), 3))
	nack := withLease(fsm.OpNack, r.wantNext("x"))
	nack.Reason = "the database is down"
	r.ok(nack)
	want := r.first("q")
	want.State, want.VisibleAtMs = fsm.StateVisible, r.nowMs+1
	for range 2 {
		r.nowMs++
		r.ok(runNow(handleOf(want)))
		if got := r.first("q"); got != want || got.Retries != 1 {
			t.Errorf("the message is %+v, want %+v", got, want)
		}
	}
	leased := r.wantNext("x")
	r.want(fsm.CodeStaleToken, runNow(handleOf(want)))
	r.want(fsm.CodeNotDelayed, runNow(handleOf(r.first("q"))))
	r.ok(withLease(fsm.OpFail, leased))
	r.want(fsm.CodeNotDelayed, runNow(handleOf(r.first("q"))))
}

func TestRunningAllNowLeavesWhatIsWantedLater(t *testing.T) {
	r := newOrderRig(t, withBackoff)
	r.ok(send("q", "abandoned"))
	r.ok(lasting(recv("q"), 1))
	for _, settlement := range []struct {
		payload string
		fsm.Command
	}{
		{"nacked", fsm.Command{Op: fsm.OpNack}},
		{"nacked-for-long", fsm.Command{Op: fsm.OpNack, HasDelay: true, DelaySeconds: 3600}},
		{"postponed", fsm.Command{Op: fsm.OpRelease, KeepRetention: true, DelaySeconds: 3600}},
		{"released", fsm.Command{Op: fsm.OpRelease, DelaySeconds: 3600}},
	} {
		r.ok(send("q", settlement.payload))
		settlement.Token = withLease(settlement.Op, r.wantNext(settlement.payload)).Token
		r.ok(settlement.Command)
	}
	r.ok(dueAt(send("q", "reminder"), r.nowMs+366*dayMs))
	r.nowMs += 1000

	run := func(id string, includeLater bool, want string, done, skipped uint64) {
		t.Helper()
		r.ok(runAllNow(id, includeLater))
		r.throughSnapshot()
		r.ok(fsm.Command{Op: fsm.OpWork, Queue: "q", Count: 100})
		r.wantBatch(recvMany("q", 1), want)
		j := r.m.Read(r.nowMs, fsm.Query{Kind: fsm.QueryJobs, Spool: fsm.DefaultSpool, Queue: "q", Name: id}).Jobs[0]
		if j.Status != fsm.JobDone || j.Done != done || j.Skipped != skipped {
			t.Errorf("the job is %+v", j)
		}
	}
	run("backoffs", false, "abandoned nacked nacked-for-long postponed", 4, 2)
	r.want(fsm.CodeJobExists, runAllNow("backoffs", true))
	run("all", true, "released reminder", 2, 0)
}

func TestAFollowerThatIsRunNowWaitsForItsHeadAndDoesNotExpire(t *testing.T) {
	r := newOrderRig(t, nil)
	atMs := r.nowMs + 100*dayMs
	r.ok(dueAt(grouped("q", "g", "head"), atMs))
	follower := r.ok(dueAt(grouped("q", "g", "follower"), atMs+dayMs))
	r.ok(runNow(withHandle(fsm.OpRecover, follower).Token))
	r.want(fsm.CodeEmpty, recv("q"))
	r.nowMs = atMs
	r.ok(withLease(fsm.OpAck, r.wantNext("head")))
	r.wantNext("follower")
}

func TestAMessageThatIsRunNowStillCoalesces(t *testing.T) {
	r := newCoalescingRig(t, fsm.Throttle)
	r.ok(fsm.AdoptRules(fsm.LastVersion, false))
	r.ok(dueAt(grouped("q", "doc", "old"), r.nowMs+dayMs))
	r.ok(runNow(handleOf(r.first("q"))))
	r.ok(dueAt(grouped("q", "doc", "new"), r.nowMs+dayMs))
	r.wantNext("new")
}

func TestRunningNowWaitsForAdoption(t *testing.T) {
	r := tenantRigAt(t, fsm.EndedDelays-1, 0, "a")
	r.want(fsm.CodeInvalidCommand, runNow(handleOf(r.first("q"))))
	r.want(fsm.CodeInvalidCommand, runAllNow("now", false))
}
