package propose

import (
	"context"
	"slices"
	"strings"

	"github.com/spoolraft/spoolraft/fsm"
)

// deletionsPerEntry bounds the work of one entry of [Batcher.EmptySpool].
const deletionsPerEntry = 256

// EmptySpool deletes the schedules, topics and queues of a spool for as long as that is suspended. The function
// state returns this leader's state. After an error, some of them may be gone, and the call can be repeated.
//
// A suspended spool refuses deletions, so each entry resumes it, deletes, and suspends it again. Nothing comes
// between the commands of one entry, so no client finds the spool open, even after a crash. If the first command
// has to wait for overdue expiries, the spool stays suspended. Otherwise none is left to hold up the last.
func (b *Batcher) EmptySpool(ctx context.Context, spool string, state func() *fsm.Image) error {
	if _, err := b.CatchUp(); err != nil {
		return err
	}
	suspend := func(on bool) []fsm.Command {
		return []fsm.Command{{Op: fsm.OpUpdateSpool, Spool: spool, QuotaFields: fsm.FieldSuspended, Suspended: on}}
	}
	for ctx.Err() == nil {
		deletions := nextDeletions(state(), spool)
		if len(deletions) == 0 {
			return nil
		}
		if err := b.cfg.CheckClock(); err != nil {
			return err
		}
		if _, err := b.Apply(slices.Concat(suspend(false), deletions, suspend(true))...); err != nil {
			return err
		}
	}
	return ctx.Err()
}

// nextDeletions returns the deletions for one entry, or none unless the spool is suspended.
func nextDeletions(state *fsm.Image, spool string) (all []fsm.Command) {
	if found := state.Read(fsm.Query{Kind: fsm.QuerySpool, Spool: spool}).Spools; len(found) == 0 || !found[0].Suspended {
		return nil
	}
	prefix := fsm.ScheduleID(spool, "")
	for _, d := range state.Read(fsm.Query{Kind: fsm.QueryDocuments, Document: fsm.ScheduleDocument, After: prefix, Limit: deletionsPerEntry}).Documents {
		if strings.HasPrefix(d.Name, prefix) {
			all = append(all, fsm.Command{Op: fsm.OpDeleteDocument, Kind: fsm.ScheduleDocument, Name: d.Name})
		}
	}
	for t := range state.Topics() {
		if len(all) < deletionsPerEntry && t.Spool() == spool {
			all = append(all, fsm.Command{Op: fsm.OpDeleteTopic, Spool: spool, Topic: t.Record().Name})
		}
	}
	for q := range state.Queues() {
		if r := q.Summary(); len(all) < deletionsPerEntry && r.Spool == spool {
			all = append(all, fsm.Command{Op: fsm.OpDeleteQueue, Spool: spool, Queue: r.Name})
		}
	}
	return all
}
