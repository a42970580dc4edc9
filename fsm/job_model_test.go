package fsm_test

import (
	"strconv"
	"testing"

	"pgregory.net/rapid"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/fsm/model"
)

// jobCommand draws a command that opens, advances or stops a job.
func (a *author) jobCommand(t *rapid.T, c fsm.Command) fsm.Command {
	c.Op = oneOf(t, "job op", fsm.OpOpenJob, fsm.OpOpenJob, fsm.OpOpenJob, fsm.OpWork, fsm.OpWork, fsm.OpWork, fsm.OpWork, fsm.OpStopJob, fsm.OpAdoptRules)
	if c.Op == fsm.OpAdoptRules { // Jobs work only after the machine has adopted a log version that supports them.
		return fsm.AdoptRules(oneOf(t, "rules", fsm.Jobs, fsm.LastVersion), false)
	}
	c.Queue = queueName(t)
	if c.Op == fsm.OpWork {
		c.Count = oneOf[uint32](t, "count", 1, 1, 2, 5, 1_000, 1_001)
		return c
	}
	c.Name = oneOf(t, "job", "j1", "j2", "j3", "j4", "j5", "no spaces")
	if c.Op == fsm.OpStopJob {
		return c
	}
	c.JobOrder = &fsm.JobOrder{}
	c.Action = oneOf(t, "action", fsm.ActionDiscard, fsm.ActionRecover, fsm.ActionMove, fsm.ActionMove)
	c.State = fsm.StateFailed
	if c.Action != fsm.ActionRecover {
		c.State = oneOf(t, "state", fsm.AnyState, fsm.AnyState, fsm.StateFailed, fsm.StateVisible, fsm.StateDelayed)
	}
	if c.Action == fsm.ActionMove {
		c.To = queueName(t)
	}
	found := a.preview.Read(fsm.Query{Kind: fsm.QueryQueues, Spool: c.Spool, Names: []string{c.Queue}, Limit: 1}).Queues
	if len(found) > 0 && oneOf(t, "as of", true, false) {
		a.points = append(a.points, found[0].Stats.AsOf)
		c.AsOf = a.points[len(a.points)-1-rapid.IntRange(0, len(a.points)-1).Draw(t, "point")]
		c.AsOf.Changes += oneOf[uint64](t, "changes", 0, 0, 0, 1, ^uint64(0))
		c.AsOf.Last.Message += oneOf[uint64](t, "last", 0, 0, 1, ^uint64(0))
		c.AsOf.AtMs += oneOf[int64](t, "at", 0, 1, -1, -1_000, -10_000)
		c.AsOf.Last.Queue += oneOf[uint64](t, "of queue", 0, 0, 0, 0, 1)
	}
	if len(found) > 0 && seldom(t, "range", 4) {
		last := found[0].Stats.AsOf.Last
		c.Range = fsm.IDRange{Queue: last.Queue + oneOf[uint64](t, "of queue", 0, 0, 0, 0, 1), First: rapid.Uint64Range(0, last.Message+2).Draw(t, "first")}
		c.Range.Last = c.Range.First + oneOf[uint64](t, "further", 0, 1, 5, ^uint64(0))
	}
	c.Expected = rapid.Uint64Range(0, 3).Draw(t, "expected")
	if seldom(t, "odd job", 20) {
		c.Action, c.State = fsm.Action(rapid.IntRange(0, 4).Draw(t, "odd action")), fsm.MessageState(rapid.IntRange(0, 6).Draw(t, "odd state"))
	}
	return c
}

// This test makes messages fail and move between queues, which independently drawn commands
// rarely achieve.
func TestMovesAreLikeTheModel(t *testing.T) {
	fsm.CheckProperty(t, func(t *rapid.T) {
		r := newTrial(t)
		do := func(afterMs int64, cs ...fsm.Command) {
			for i := range cs {
				cs[i].Spool = fsm.DefaultSpool
			}
			r.apply(t, fsm.Batch{NowMs: r.model.NowMs() + afterMs, Commands: cs})
		}
		do(0, fsm.Command{Op: fsm.OpCreateQueue, Queue: "b"})
		for round := range 5 {
			do(0, fsm.AdoptRules(oneOf(t, "rules", fsm.Jobs, fsm.DeliveryOptions, fsm.LastVersion), false))
			from, to := "a", "b"
			if oneOf(t, "back", true, false) {
				from, to = to, from
			}
			do(1, fsm.Command{Op: fsm.OpSend, Queue: from}, fsm.Command{Op: fsm.OpReceiveMany, Queue: from, Count: oneOf[uint32](t, "received", 1, 2, 9)})
			for _, x := range r.model.Read(fsm.Query{Kind: fsm.QueryMessages, Spool: fsm.DefaultSpool, Queue: from, State: fsm.StatePending, Limit: 10}).Messages {
				lease := fsm.Token{Sort: fsm.Lease, Queue: x.ID.Queue, Message: x.ID.Message, Moves: x.Moves}
				settle := fsm.Command{Op: oneOf(t, "settled", fsm.OpFail, fsm.OpNack, fsm.OpRelease, fsm.OpRenew), Token: lease}
				if takesReason := settle.Op == fsm.OpFail || settle.Op == fsm.OpNack; takesReason && r.model.Rules() >= fsm.DeliveryOptions {
					settle.Reason = oneOf(t, "reason", "", "timeout", "no route")
				}
				do(1, settle)
			}
			if oneOf(t, "dead-letter", true, false) {
				do(0, fsm.Command{Op: fsm.OpUpdateQueue, Queue: from, Patch: fsm.Patch{Set: fsm.FieldDeadLetterQueue, To: fsm.Settings{DeadLetterQueue: to}}},
					fsm.Command{Op: fsm.OpDeadLetter, Queue: from, Count: 9})
			}
			move := &fsm.JobOrder{Action: fsm.ActionMove, State: oneOf(t, "state", fsm.AnyState, fsm.StateFailed), To: to, ByReason: reasonFilter(t)}
			do(oneOf[int64](t, "pause", 0, 5_000), fsm.Command{Op: fsm.OpOpenJob, Queue: from, Name: strconv.Itoa(round), JobOrder: move}, fsm.Command{Op: fsm.OpWork, Queue: from, Count: 9})
			r.image(t)
			r.restart(t)
			r.check(t)
		}
		r.end(t)
	})
}

// searchesByID returns queries for existing messages, removed ones, and ones that never existed.
func searchesByID() (queries []fsm.Query) {
	for _, id := range []fsm.MessageID{{Queue: 1, Message: 1}, {Queue: 1, Message: 3}, {Queue: 2, Message: 1}, {Queue: 1}, {Queue: 99, Message: 1}} {
		queries = append(queries, fsm.Query{Kind: fsm.QueryFind, Spool: fsm.DefaultSpool, Message: id}, fsm.Query{Kind: fsm.QueryFind, Spool: "other", Message: id})
	}
	return queries
}

func searchesByKey() (queries []fsm.Query) {
	for _, key := range keys {
		for _, after := range []string{"", "a", "b"} {
			queries = append(queries, fsm.Query{Kind: fsm.QueryFindKey, Spool: fsm.DefaultSpool, Key: key, Limit: 2, After: after})
		}
	}
	return queries
}

func searchesByStableID(m *model.Model) (queries []fsm.Query) {
	ids := m.Read(fsm.Query{Kind: fsm.QueryQueue, Spool: fsm.DefaultSpool, Queue: "a"}).IDs
	if ids == (fsm.IDSpace{}) {
		return nil
	}
	for _, q := range searchesByID() {
		q.Kind = fsm.QueryFindStable
		queries = append(queries, q)
		q.Message = fsm.MessageID(fsm.IDSpace{Offset: ids.Offset}.Of(q.Message))
		queries = append(queries, q)
	}
	return queries
}
