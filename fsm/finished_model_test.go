package fsm_test

import (
	"fmt"
	"slices"
	"strconv"
	"testing"

	"pgregory.net/rapid"

	"github.com/spoolraft/spoolraft/fsm"
)

// resultCommand draws a command of a workload that finishes messages in every way.
func (a *author) resultCommand(t *rapid.T) fsm.Command {
	c := fsm.Command{Spool: fsm.DefaultSpool, Queue: oneOf(t, "queue", "a", "a", "a", "b", "c:1")}
	output := oneOf(t, "output", "", "x", repetitive) + strconv.Itoa(rapid.IntRange(0, 99).Draw(t, "serial"))[1:]
	switch oneOf(t, "kind", "send", "receive", "result", "send", "receive", "result", "ack", "report", "report", "stage", "fail", "dead letter",
		"redrive", "purge", "purge the queue", "work", "work", "drain", "setting", "quota", "other", "other") {
	case "send":
		c = aSend(t, c)
		c.Envelope = envelope(oneOf(t, "group", "", "", "g"), nil)
		return inTenant(c, oneOf(t, "tenant", "", "x", "y"))
	case "receive":
		c.Op, c.Count, c.MaxBytes = fsm.OpReceiveMany, 3, 1000
	case "result":
		return fsm.Command{
			Op: fsm.OpAck, Spool: c.Spool, Token: a.living(t, fsm.OpAck, true), HasResult: true, Payload: output,
			Repeatable: oneOf(t, "repeatable", true, false), Late: seldom(t, "late", 20),
		}
	case "ack":
		return fsm.Command{Op: fsm.OpAck, Spool: c.Spool, Token: a.living(t, fsm.OpAck, true)}
	case "report":
		c = fsm.Command{Op: fsm.OpReport, Spool: c.Spool, Token: a.living(t, fsm.OpAck, true), Payload: output}
		c.Token.Moves -= oneOf[uint32](t, "moves since", 0, 0, 0, 1, 2)
	case "stage":
		c = aSend(t, c)
		c.Op, c.Token = fsm.OpAckAndSend, a.living(t, fsm.OpAck, true)
		c.Envelope = envelope(oneOf(t, "next group", "", "", "", "g"), nil)
		c = inTenant(c, oneOf(t, "next tenant", "", "", "y"))
	case "fail":
		return fsm.Command{Op: fsm.OpFail, Spool: c.Spool, Token: a.living(t, fsm.OpFail, true), Reason: "broken"}
	case "dead letter":
		c.Op, c.Count = fsm.OpDeadLetter, 2
	case "redrive":
		c.Op, c.Queue, c.JobOrder = fsm.OpOpenJob, "b", &fsm.JobOrder{Action: fsm.ActionMove, ToOrigin: true}
		c.Name = fmt.Sprint("redrive", rapid.IntRange(0, 99).Draw(t, "job"))
	case "purge":
		c.Op, c.Name = fsm.OpOpenJob, fmt.Sprint("purge", rapid.IntRange(0, 99).Draw(t, "job"))
		c.JobOrder = &fsm.JobOrder{Action: fsm.ActionDiscard, Tenant: oneOf(t, "tenant", "x", "y", ""), State: oneOf(t, "state", fsm.AnyState, fsm.AnyState, fsm.StateVisible)}
		if seldom(t, "range", 3) {
			first := rapid.Uint64Range(1, 5).Draw(t, "first")
			c.Range = fsm.IDRange{Queue: 1, First: first, Last: first + oneOf[uint64](t, "length", 0, 2)}
		}
	case "purge the queue":
		c.Op = fsm.OpPurge
	case "drain":
		if !seldom(t, "deletes", 2) {
			return a.deliveryCommand(t)
		}
		c.Op, c.Drain = fsm.OpDeleteQueue, !seldom(t, "force", 5)
	case "work":
		c.Op, c.Queue, c.Count = fsm.OpWork, oneOf(t, "worked", "a", "b"), oneOf[uint32](t, "count", 1, 1_000)
	case "setting":
		c.Op, c.Patch = fsm.OpUpdateQueue, keepResults(oneOf[uint32](t, "seconds", 600, 30, 600, 0, 2, fsm.MaxRetentionSeconds+1))
	case "quota":
		c.Op, c.Queue = fsm.OpSetQuotas, ""
		c.Quotas = oneOf(t, "quotas", fsm.Quotas{}, fsm.Quotas{MaxMessages: 6}, fsm.Quotas{MaxDataBytes: 40}, fsm.Quotas{MaxRetentionSeconds: 60})
	default:
		return a.deliveryCommand(t)
	}
	return c
}

func keepResults(seconds uint32) fsm.Patch {
	return fsm.Patch{Set: fsm.FieldResultRetention, To: fsm.Settings{ResultRetentionSeconds: seconds}}
}

// resultTrial also compares statuses, and checks what a waiter relies on without the model's predictions.
type resultTrial struct {
	*trial
	seen map[fsm.MessageID]fsm.Status // in the machine that sweeps, after the previous batch
}

// everyID returns the ids that the first queues have issued, and some that they have not.
func (r *resultTrial) everyID() (ids []fsm.MessageID) {
	for queue := range uint64(5) {
		for number := uint64(1); ; number++ {
			id := fsm.MessageID{Queue: queue + 1, Message: number}
			ids = append(ids, id)
			if s := r.model.Status(fsm.DefaultSpool, id); s.Code == fsm.CodeMessageNotFound || s.Queue == "" && s.ID == id {
				break
			}
		}
	}
	return ids
}

func loadedStatus(t *rapid.T, read func(string, fsm.Ref) fsm.Status, id fsm.MessageID) fsm.Status {
	s := read(fsm.DefaultSpool, fsm.Ref{ID: id})
	if err := s.Load(); err != nil {
		t.Fatal(err)
	}
	return fsm.WithoutPlace(s)
}

func (r *resultTrial) compareStatuses(t *rapid.T) {
	queries := []fsm.Query{{Queue: "a", Limit: 2}, {Queue: "a", Limit: 1000, Tenant: "x"}, {Queue: "a", Limit: 1000, Stage: fsm.StageSucceeded}}
	for _, queue := range queueNames {
		queries = append(queries, fsm.Query{Queue: queue, Limit: 1000}, fsm.Query{Queue: queue, Limit: 1000, Group: "g"}, fsm.Query{Queue: queue, Limit: 1, Group: "g", Tenant: "x"})
	}
	for i := range queries {
		queries[i].Kind, queries[i].Spool = fsm.QueryFinished, fsm.DefaultSpool
	}
	for _, f := range r.model.Read(queries[0]).Finished {
		next := queries[0]
		next.AfterMs, next.AfterMessage = f.KeptFromMs, f.Number
		queries = append(queries, next)
		next.Group = "g"
		queries = append(queries, next)
	}
	listed := readModel(r.model, queries)
	for _, s := range r.subjects {
		if s.quiet {
			continue
		}
		image := s.m.ImageAt(r.model.NowMs())
		compareReads(t, s.name, listed, image.Read)
		for _, id := range r.everyID() {
			if got, want := loadedStatus(t, fsm.StatusAfterSweep(image), id), r.model.Status(fsm.DefaultSpool, id); got != want {
				t.Fatalf("%s at %d ms: the status of %v\n%s", s.name, r.model.NowMs(), id, contrast(got, want))
			}
		}
	}
}

// checkWaiters checks the statuses after a batch against those before it.
func (r *resultTrial) checkWaiters(t *rapid.T) {
	told := r.main.m.JustEnded()
	for _, id := range r.everyID() {
		now := loadedStatus(t, r.main.m.Status, id)
		was, known := r.seen[id]
		r.seen[id] = now
		if !known || was.Code != fsm.CodeOK {
			continue
		}
		isTold := slices.Contains(told, was.ID) || slices.Contains(told, fsm.MessageID{Queue: was.ID.Queue})
		atPlace := loadedStatus(t, r.main.m.Status, was.ID)
		if hasLeft := atPlace.Ended() || atPlace.ID != was.ID; !was.Ended() && hasLeft && !isTold {
			t.Fatalf("the waiters of %v were not told that %s became %s", id, show(was), show(atPlace))
		}
		isFinal := was.Ended() && was.Stage != fsm.StageFailed && was.Stage != fsm.StageGone
		if isFinal && now.Stage != fsm.StageGone && (now.Stage != was.Stage || now.Stage == fsm.StageSucceeded && now.Output != was.Output) {
			t.Fatalf("%v had ended as %s, and is now %s", id, show(was), show(now))
		}
	}
}

func TestResultsAreLikeTheModel(t *testing.T) {
	fsm.CheckProperty(t, func(t *rapid.T) {
		r := resultTrial{newTrial(t), map[fsm.MessageID]fsm.Status{}}
		toDeadLetters := fsm.Patch{Set: fsm.FieldDeadLetterQueue | fsm.FieldDeadLetterExpired | fsm.FieldResultRetention, To: fsm.Settings{
			DeadLetterQueue: "b", DeadLetterExpired: seldom(t, "dead-letter expired", 3), ResultRetentionSeconds: oneOf[uint32](t, "seconds", 600, 70, 20),
		}}
		coalescing := toDeadLetters
		coalescing.Set |= fsm.FieldCoalesce
		coalescing.To.Coalesce = fsm.Throttle
		r.apply(t, fsm.Batch{Commands: []fsm.Command{
			{Op: fsm.OpUpdateQueue, Spool: fsm.DefaultSpool, Queue: "a", Patch: keepResults(60)}, // It is too early for that.
			fsm.AdoptRules(fsm.LastVersion, false),
			{Op: fsm.OpCreateQueue, Spool: fsm.DefaultSpool, Queue: "b", Patch: keepResults(oneOf[uint32](t, "seconds of b", 0, 600))},
			{Op: fsm.OpCreateQueue, Spool: fsm.DefaultSpool, Queue: "c:1", Patch: coalescing},
			{Op: fsm.OpUpdateQueue, Spool: fsm.DefaultSpool, Queue: "a", Patch: toDeadLetters},
		}})
		r.author.results = true
		for range 4 {
			for range rapid.IntRange(4, 12).Draw(t, "batches") {
				r.step(t)
				r.checkWaiters(t)
			}
			r.compareStatuses(t)
			r.restart(t)
			r.image(t)
			r.check(t)
		}
		r.end(t)
	})
}

// step applies a batch. Time often stands still, so that leases last long enough to be settled.
func (r *resultTrial) step(t *rapid.T) {
	if seldom(t, "time passes", 3) {
		r.batch(t)
		return
	}
	r.author.preview = r.model.At(r.model.NowMs() + 1)
	r.apply(t, r.author.batch(t, r.model.NowMs()+1))
}
