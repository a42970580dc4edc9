package fsm_test

import (
	"testing"

	"pgregory.net/rapid"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/fsm/model"
)

// trailSearches returns searches for the first and the latest ids of the first queues and topics.
func trailSearches(m *model.Model) (queries []fsm.Query) {
	var ids []fsm.MessageID
	for queue := range uint64(4) {
		ids = append(ids, fsm.MessageID{Queue: queue + 1, Message: 1}, fsm.MessageID{Queue: queue + 1, Message: 2})
	}
	search := func(stable bool, ids ...fsm.MessageID) {
		queries = append(queries, fsm.Query{Kind: fsm.QueryTrail, Spool: fsm.DefaultSpool, IDs: ids, Stable: stable, Scan: len(queries)%5 > 0})
	}
	search(false, fsm.MessageID{Queue: 1, Message: 1}, fsm.MessageID{Queue: 1, Message: 2})
	for _, q := range m.Read(fsm.Query{Kind: fsm.QueryQueues, Spool: fsm.DefaultSpool, Limit: 10}).Queues {
		for last, n := q.Stats.AsOf.Last, 0; last.Message > 2 && n < 8; n++ {
			ids = append(ids, last)
			last.Message--
		}
	}
	first := m.Read(fsm.Query{Kind: fsm.QueryMessages, Spool: fsm.DefaultSpool, Queue: "a", Limit: 1}).Messages
	offset := m.Read(fsm.Query{Kind: fsm.QueryQueue, Spool: fsm.DefaultSpool, Queue: "a"}).IDs.Offset
	for _, id := range ids {
		if search(false, id); len(first) > 0 && first[0].StableID != (fsm.StableID{}) {
			search(true, id)
			search(true, fsm.MessageID(fsm.IDSpace{Offset: offset}.Of(id)))
		}
	}
	return queries
}

func TestCoalescingIsLikeTheModel(t *testing.T) {
	fsm.CheckProperty(t, func(t *rapid.T) {
		r := newTrial(t)
		create := func(name, deadLetters string) fsm.Command {
			return fsm.Command{Op: fsm.OpCreateQueue, Spool: fsm.DefaultSpool, Queue: name, Patch: fsm.FullPatch(fsm.Settings{
				Coalesce: oneOf(t, "coalesce", fsm.Throttle, fsm.Debounce), DeadLetterQueue: deadLetters, DeadLetterExpired: oneOf(t, "keep expired", true, false),
				RetentionSeconds: oneOf[uint32](t, "retention", 60, 600), MaxRetries: oneOf[uint32](t, "retries", 0, 1), LeaseTimeoutSeconds: 5, DedupWindowSeconds: 120,
			})}
		}
		deadLetters := fsm.Command{Op: fsm.OpCreateQueue, Spool: fsm.DefaultSpool, Queue: "b"}
		if oneOf(t, "dead letters coalesce", false, true) {
			deadLetters = create("b", "a")
		}
		r.apply(t, fsm.Batch{Commands: []fsm.Command{
			fsm.AdoptRules(fsm.LastVersion, false), deadLetters, {Op: fsm.OpDeleteQueue, Spool: fsm.DefaultSpool, Queue: "a"}, create("a", "b"),
		}})
		r.author.delivery = true
		r.author.tenants = oneOf(t, "tenants", true, false)
		for range 3 {
			for range rapid.IntRange(4, 12).Draw(t, "batches") {
				r.batch(t)
			}
			r.restart(t)
			r.image(t)
			r.check(t)
		}
		r.end(t)
	})
}
