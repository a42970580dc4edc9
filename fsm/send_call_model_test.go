package fsm_test

import (
	"testing"

	"pgregory.net/rapid"

	"github.com/spoolraft/spoolraft/fsm"
)

// addCall makes a send, or the sends of an ordered send, part of a new or an earlier call.
func (a *author) addCall(t *rapid.T, c *fsm.Command) {
	if c.Op != fsm.OpSend && c.Op != fsm.OpSendInOrder {
		return
	}
	if len(a.calls) == 0 || seldom(t, "new call", 2) {
		call := callOf(a.preview.Ticket(), oneOf(t, "session", "s1", "s2", "s3", "s4"), uint64(len(a.calls)/2))
		call.ID = uint64(len(a.calls))
		call.Ticket.Calls += oneOf[uint64](t, "ticket ahead", 0, 0, 0, 0, 0, 1)
		call.Ticket.Cluster += oneOf[uint64](t, "other cluster", 0, 0, 0, 0, 0, 1)
		a.calls = append(a.calls, call)
	}
	age := min(oneOf(t, "age", 0, 0, 0, 1, 1, 2, 5), len(a.calls)-1)
	call, item := a.calls[len(a.calls)-1-age], oneOf[uint16](t, "item", 0, 0, 0, 1, 1, 2, 999, 1000)
	if c.Op == fsm.OpSend {
		c.Call, c.CallItem = call, item
	}
	for i := range c.Sends() {
		c.Ordered.Sends[i].Call, c.Ordered.Sends[i].CallItem = call, item+uint16(i)
	}
}

func TestCallsAreLikeTheModel(t *testing.T) {
	fsm.CheckProperty(t, func(t *rapid.T) {
		r := newTrial(t)
		r.author.inCalls = true
		limit := oneOf(t, "size of the table", 8, 16, 24, 1_000)
		r.model.LimitCalls(limit)
		for _, s := range r.subjects {
			s.callsLimit = limit
			s.take(s.m)
		}
		if seldom(t, "before adoption", 4) {
			r.batch(t)
		}
		r.apply(t, fsm.Batch{Commands: append(topicSetup(t), fsm.AdoptRules(fsm.Calls, false))})
		for range 3 {
			for range rapid.IntRange(3, 8).Draw(t, "batches") {
				r.author.topics = seldom(t, "topics", 2)
				r.batch(t)
				c := fsm.Command{Op: fsm.OpSend, Spool: fsm.DefaultSpool, Queue: "a"}
				r.author.addCall(t, &c)
				r.apply(t, fsm.Batch{Commands: []fsm.Command{c}})
			}
			r.restart(t)
			r.image(t)
		}
		r.end(t)
	})
}

// This property needs no model. Clients share a small table, and any attempt may arrive at any later time.
func TestNoOrderOfAttemptsStoresAMessageTwice(t *testing.T) {
	fsm.CheckProperty(t, func(rt *rapid.T) {
		r := newCallRig(t)
		fsm.LimitCalls(r.m, oneOf(rt, "size of the table", 7, 9, 16, 30))
		var sends []fsm.Command
		ids := map[int]fsm.MessageID{}
		for number := range uint64(60) {
			if len(sends) == 0 || seldom(rt, "new call", 3) {
				call := r.call(oneOf(rt, "session", "a", "b", "c", "d"), number/4) // Some numbers repeat, as in a cloned process.
				call.ID = number
				for item := range oneOf[uint16](rt, "items", 1, 3) {
					sends = append(sends, inCall(call, item, send("q", "same")))
				}
			}
			i := len(sends) - 1 - rapid.IntRange(0, min(len(sends)-1, 12)).Draw(rt, "attempt")
			got := r.do(sends[i])
			first, stored := ids[i]
			switch {
			case got.Code == fsm.CodeOK && !stored:
				ids[i] = got.ID
			case got.Code == fsm.CodeDuplicate && got.ID == first, got.Code == fsm.CodeCallForgotten:
			default:
				rt.Fatalf("send %d, first stored as %v, got %+v", i, first, got)
			}
		}
		if added := r.stats("q").Totals.Added; added != uint64(len(ids)) {
			rt.Fatalf("%d messages for %d successful sends", added, len(ids))
		}
	})
}
