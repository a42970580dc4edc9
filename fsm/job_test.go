package fsm_test

import (
	"fmt"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
)

// newJobRig returns a [rig] whose machine has two queues and runs the latest log version, which supports
// jobs.
func newJobRig(t *testing.T) *rig {
	r := newRig(t)
	r.ok(fsm.AdoptRules(fsm.LastVersion, false))
	r.create("q", func(s *fsm.Settings) { s.DedupWindowSeconds, s.MaxRetries = 600, 0 })
	r.create("to", nil)
	return r
}

func job(id string, action fsm.Action, state fsm.MessageState, to string) fsm.Command {
	return fsm.Command{Op: fsm.OpOpenJob, Queue: "q", Name: id, JobOrder: &fsm.JobOrder{Action: action, State: state, To: to}}
}

// work runs all jobs to completion with OpWork commands of n messages each, and returns the number of
// commands.
func (r *rig) work(n uint32) (pieces int) {
	r.t.Helper()
	for last := uint64(0); ; pieces++ {
		c, queue, ok := fsm.NextWork(r.m, last)
		if !ok {
			return pieces
		}
		c.Count, last = n, queue
		r.ok(c)
	}
}

func (r *rig) job(id string) fsm.Job {
	r.t.Helper()
	a := r.m.Read(r.nowMs, fsm.Query{Kind: fsm.QueryJobs, Spool: fsm.DefaultSpool, Queue: "q", Name: id})
	if len(a.Jobs) != 1 {
		r.t.Fatalf("job %s: %+v", id, a)
	}
	return a.Jobs[0]
}

func (r *rig) wantStates(queue, want string) {
	r.t.Helper()
	if got := r.states(queue); got != want {
		r.t.Errorf("%s has %q, want %q", queue, got, want)
	}
}

// oneOfEach creates messages 1 to 4, which are failed, pending, visible and delayed, in that order.
func (r *rig) oneOfEach() {
	r.t.Helper()
	r.ok(send("q", "failed"))
	r.ok(withLease(fsm.OpFail, r.ok(recv("q"))))
	r.ok(send("q", "pending"))
	r.ok(recv("q"))
	r.ok(send("q", "visible"))
	delayed := send("q", "delayed")
	delayed.DelaySeconds = 60
	r.ok(delayed)
	r.wantStates("q", "1:failed/0 2:pending/0 3:visible/0 4:delayed/0 ")
}

func TestJobsSelectMessagesByState(t *testing.T) {
	for _, tt := range []struct {
		c    fsm.Command
		left string
	}{
		{job("j", fsm.ActionDiscard, fsm.StateFailed, ""), "2:pending/0 3:visible/0 4:delayed/0 5:visible/0 "},
		{job("j", fsm.ActionDiscard, fsm.StateVisible, ""), "1:failed/0 2:pending/0 4:delayed/0 5:visible/0 "},
		{job("j", fsm.ActionDiscard, fsm.StateDelayed, ""), "1:failed/0 2:pending/0 3:visible/0 5:visible/0 "},
		{job("j", fsm.ActionDiscard, fsm.AnyState, ""), "5:visible/0 "},
		{job("j", fsm.ActionMove, fsm.AnyState, "to"), "2:pending/0 5:visible/0 "}, // The leased message stays with its consumer.
	} {
		r := newJobRig(t)
		r.oneOfEach()
		r.ok(tt.c)
		r.ok(send("q", "later"))
		r.work(1)
		r.wantStates("q", tt.left)
	}
}

func TestJobsSelectMessagesByRange(t *testing.T) {
	r := newJobRig(t)
	r.oneOfEach()
	queue := r.stats("q").AsOf.Last.Queue
	within := func(id string, ids fsm.IDRange) fsm.Command {
		c := job(id, fsm.ActionMove, fsm.AnyState, "to")
		c.Range = ids
		return c
	}
	r.want(fsm.CodeQueueReplaced, within("other", fsm.IDRange{Queue: queue + 1, First: 1, Last: 1}))
	r.want(fsm.CodeInvalidCommand, within("reversed", fsm.IDRange{Queue: queue, First: 3, Last: 2}))
	r.ok(within("middle", fsm.IDRange{Queue: queue, First: 2, Last: 3}))
	r.want(fsm.CodeDuplicate, within("middle", fsm.IDRange{Queue: queue, First: 2, Last: 3}))
	for _, other := range []fsm.IDRange{{}, {Queue: queue, First: 1, Last: 3}, {Queue: queue, First: 2, Last: 4}} {
		r.want(fsm.CodeJobExists, within("middle", other))
	}
	r.ok(within("future", fsm.IDRange{Queue: queue, First: 5, Last: 9}))
	r.ok(send("q", "later"))
	r.work(1)
	r.wantStates("q", "1:failed/0 2:pending/0 4:delayed/0 5:visible/0 ")
}

// A job's AsOf names a moment in the queue's history. The job handles the messages that were in the
// selected state at that moment, no matter how much later the job is created or reaches a message.
func TestJobsIgnoreLaterChanges(t *testing.T) {
	r := newJobRig(t)
	r.oneOfEach()
	r.ok(recv("q")) // Message 3 is now pending too.
	asked := r.stats("q").AsOf
	r.nowMs += 5
	r.ok(send("q", "later"))
	r.ok(withLease(fsm.OpFail, r.ok(recv("q"))))
	for _, c := range []fsm.Command{
		job("failed", fsm.ActionDiscard, fsm.StateFailed, ""), job("visible", fsm.ActionDiscard, fsm.StateVisible, ""), job("delayed", fsm.ActionMove, fsm.StateDelayed, "to"),
	} {
		c.AsOf = asked
		r.ok(c)
	}
	r.nowMs += 61_000 // The leases expire, so messages 2 and 3 fail. The delay also ends.
	r.work(10)
	r.wantStates("q", "2:failed/0 3:failed/0 5:failed/0 ")
	r.wantStates("to", "1:visible/0 ")

	asked.Last.Message = 1 << 40 // The job's cutoff now names a message that has not been sent.
	c := job("all", fsm.ActionDiscard, fsm.AnyState, "")
	c.AsOf = asked
	r.ok(c)
	r.ok(send("q", "later still"))
	r.work(10)
	r.wantStates("q", "6:visible/0 ")

	asked.Last.Queue++
	c.Name, c.AsOf = "other", asked
	r.want(fsm.CodeQueueReplaced, c)
}

func TestRecoverAndMoveAll(t *testing.T) {
	const n = 25
	r := newJobRig(t)
	for i := range n {
		r.ok(send("q", fmt.Sprint(i)))
		r.ok(withLease(fsm.OpFail, r.ok(recv("q"))))
	}
	r.ok(job("recover", fsm.ActionRecover, fsm.StateFailed, ""))
	if pieces := r.work(10); pieces != 3 {
		t.Errorf("%d pieces of 10 for %d messages", pieces, n)
	}
	if j := r.job("recover"); j.Status != fsm.JobDone || j.Done != n || r.stats("q").Visible != n {
		t.Errorf("%+v, %+v", j, r.stats("q"))
	}
	r.ok(job("move", fsm.ActionMove, fsm.AnyState, "to"))
	r.ok(fsm.Command{Op: fsm.OpWork, Queue: "q", Count: 10})
	moveOut(r.m, 1) // Messages whose payloads are on disk are moved too.
	r.work(10)
	if to := r.stats("to"); r.stats("q").Total != 0 || to.Visible != n || to.Totals.Added != n || r.stats("q").Totals.Discarded != n {
		t.Errorf("moved %+v", to)
	}
	for i := range n {
		got := r.ok(recv("to"))
		if err := got.Load(); err != nil || got.Payload != fmt.Sprint(i) {
			t.Fatalf("message %d has the payload %q, %v", i, got.Payload, err)
		}
	}
}

// A job ends when it is done, when it is stopped, or when a queue is deleted.
func TestJobsEnd(t *testing.T) {
	r := newJobRig(t)
	for range 10 {
		r.ok(send("q", "x"))
	}
	move := job("move", fsm.ActionMove, fsm.AnyState, "to")
	r.ok(move)
	r.want(fsm.CodeDuplicate, move)
	r.want(fsm.CodeJobExists, job("move", fsm.ActionDiscard, fsm.AnyState, ""))
	r.want(fsm.CodeTargetNotFound, job("x", fsm.ActionMove, fsm.AnyState, "none"))
	r.ok(fsm.Command{Op: fsm.OpWork, Queue: "q", Count: 3})
	r.ok(fsm.Command{Op: fsm.OpDeleteQueue, Queue: "to"})
	r.work(3)
	if j := r.job("move"); j.Status != fsm.JobTargetGone || j.Done != 3 || r.stats("q").Total != 7 {
		t.Errorf("without its target: %+v, %+v", j, r.stats("q"))
	}
	r.ok(job("purge", fsm.ActionDiscard, fsm.AnyState, ""))
	r.ok(fsm.Command{Op: fsm.OpWork, Queue: "q", Count: 2})
	r.ok(fsm.Command{Op: fsm.OpStopJob, Queue: "q", Name: "purge"})
	r.work(3)
	if j := r.job("purge"); j.Status != fsm.JobStopped || j.Done != 2 || r.stats("q").Total != 5 {
		t.Errorf("stopped: %+v, %+v", j, r.stats("q"))
	}
	r.want(fsm.CodeJobNotFound, fsm.Command{Op: fsm.OpStopJob, Queue: "q", Name: "x"})

	r.ok(job("late", fsm.ActionDiscard, fsm.AnyState, ""))
	r.ok(fsm.Command{Op: fsm.OpSetQuotas, Suspended: true})
	if c, _, ok := fsm.NextWork(r.m, 0); ok {
		t.Errorf("in a suspended spool there is %+v to do", c)
	}
	r.ok(fsm.Command{Op: fsm.OpSetQuotas})
	r.ok(fsm.Command{Op: fsm.OpDeleteQueue, Queue: "q"})
	r.create("q", nil)
	r.ok(send("q", "of another queue"))
	r.work(3)
	r.wantStates("q", "1:visible/0 ")
}

// The work of one OpWork is bounded, even if the job selects few of the messages that it examines.
func TestPiecesAreBounded(t *testing.T) {
	const n = 45_000
	r := newJobRig(t)
	b := fsm.Batch{NowMs: r.nowMs}
	for range n {
		b.Commands = append(b.Commands, fsm.Command{Op: fsm.OpSend, Spool: fsm.DefaultSpool, Queue: "q"})
	}
	r.index++
	r.m.Apply(r.index, b)
	r.ok(job("j", fsm.ActionRecover, fsm.StateFailed, ""))
	if pieces := r.work(1_000); pieces != 3 {
		t.Errorf("%d pieces, want one for each 20,000 messages", pieces)
	}
}

// A queue forgets ended jobs to make space for new jobs, but never forgets a running job.
func TestOldJobsMakeRoom(t *testing.T) {
	r := newJobRig(t)
	r.ok(job("ended", fsm.ActionDiscard, fsm.AnyState, ""))
	r.work(1)
	for i := range fsm.MaxJobs {
		r.ok(job(fmt.Sprint(i), fsm.ActionDiscard, fsm.AnyState, ""))
	}
	r.want(fsm.CodeJobLimit, job("more", fsm.ActionDiscard, fsm.AnyState, ""))
	a := r.m.Read(r.nowMs, fsm.Query{Kind: fsm.QueryJobs, Spool: fsm.DefaultSpool, Queue: "q", Name: "ended"})
	if a.Code != fsm.CodeJobNotFound {
		t.Errorf("the ended job: %+v", a)
	}
}

// Queues take turns, so that a short job does not wait for a long one.
func TestQueuesTakeTurns(t *testing.T) {
	r := newJobRig(t)
	for range 5 {
		r.ok(send("q", "x"))
	}
	r.ok(job("long", fsm.ActionDiscard, fsm.AnyState, ""))
	short := job("short", fsm.ActionDiscard, fsm.AnyState, "")
	short.Queue = "to"
	r.ok(short)
	order, last := "", uint64(0)
	for c, queue, ok := fsm.NextWork(r.m, last); ok; c, queue, ok = fsm.NextWork(r.m, last) {
		c.Count, last = 2, queue
		r.ok(c)
		order += c.Queue + " "
	}
	if order != "q to q q " {
		t.Errorf("the turns were %s", order)
	}
}

// TestAJobOnDelayedMessagesTakesOnlyThoseCounted delays messages in every possible way, both before and
// after a reader counts the delayed messages. The job must handle only the messages that were delayed
// before the count. Log time does not advance, so the job cannot distinguish the two sets by time.
func TestAJobOnDelayedMessagesTakesOnlyThoseCounted(t *testing.T) {
	delayed := func(c fsm.Command) fsm.Command {
		c.DelaySeconds, c.HasDelay = 60, c.Op == fsm.OpNack
		return c
	}
	for name, delay := range map[string]func(*rig, fsm.Result){
		"release":    func(r *rig, got fsm.Result) { r.ok(delayed(withLease(fsm.OpRelease, got))) },
		"nack delay": func(r *rig, got fsm.Result) { r.ok(delayed(withLease(fsm.OpNack, got))) },
		"backoff":    func(r *rig, got fsm.Result) { r.ok(withLease(fsm.OpNack, got)) },
		"expiry":     func(r *rig, got fsm.Result) { r.nowMs = got.LeaseExpiresAtMs },
		"recovery": func(r *rig, got fsm.Result) {
			r.ok(withLease(fsm.OpFail, got))
			got.Moves++
			r.ok(delayed(withHandle(fsm.OpRecover, got)))
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := newDeliveryRig(t, withBackoff)
			r.sendGrouped("a b")
			counted, later := r.ok(recv("q")), r.ok(lasting(recv("q"), 31))
			delay(r, counted)
			c := job("j", fsm.ActionDiscard, fsm.StateDelayed, "")
			c.AsOf = r.stats("q").AsOf
			delay(r, later)
			r.ok(c)
			r.work(10)
			if x := r.first("q"); x.ID != later.ID || x.State != fsm.StateDelayed {
				t.Errorf("the first message left is %+v", x)
			}
		})
	}
}

// A job (a bulk action on a queue) selects messages as of the moment at which a client read the queue's
// stats (AsOf). If a new leader's clock is behind, that moment can be later than the log time at which the
// job is opened. The job must still select by that moment, and so keep a message whose delay had ended by
// then.
func TestACountAheadOfLogTime(t *testing.T) {
	r := newDeliveryRig(t, nil)
	for _, seconds := range []uint32{1, 60} {
		r.ok(fsm.Command{Op: fsm.OpSend, Queue: "q", DelaySeconds: seconds})
	}
	r.nowMs += 2_000
	r.wantStates("q", "1:visible/0 2:delayed/0 ")
	c := job("j", fsm.ActionDiscard, fsm.StateDelayed, "")
	c.AsOf = r.stats("q").AsOf
	r.nowMs -= 2_000
	r.ok(c)
	r.work(10)
	r.wantStates("q", "1:delayed/0 ")
}
