package fsm_test

import (
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
)

// After an outage, many expiries are overdue. A command must apply only as many of them as it needs. Applying
// them all would stall every node at the same moment.
func TestOneCommandAfterAnOutage(t *testing.T) {
	const n = 5_000
	r := newRig(t)
	r.ok(fsm.AdoptRules(fsm.SparingSweeps, false))
	r.create("q", func(s *fsm.Settings) { s.DedupWindowSeconds, s.RetentionSeconds = 60, 60 })
	r.ok(fsm.Command{Op: fsm.OpSetQuotas, Quotas: fsm.Quotas{MaxMessages: n}})
	for i := range n {
		r.ok(keyedSend("q", string(rune(i))))
	}
	r.nowMs += 60_000
	left := func() (messages, keys int) {
		for q := range r.m.Image().Queues() {
			for range q.Messages() {
				messages++
			}
			for range q.Claims() {
				keys++
			}
		}
		return messages, keys
	}

	again := r.ok(keyedSend("q", string(rune(n-1)))) // This send must succeed: its key has expired, and so have the messages that filled the spool.
	if messages, keys := left(); messages+keys < n {
		t.Errorf("one send left %d of %d messages, and %d of as many keys", messages, n, keys)
	}
	if dup := r.want(fsm.CodeDuplicate, keyedSend("q", string(rune(n-1)))); dup.ID != again.ID {
		t.Errorf("its repeat names %v, want %v", dup.ID, again.ID)
	}

	r.ok(fsm.Command{Op: fsm.OpSetQuotas})
	fsm.SetSweepLimit(r.m, 3*n)
	r.ok(fsm.AdoptRules(fsm.SparingSweeps, false))
	if messages, keys := left(); messages != 1 || keys != 1 {
		t.Errorf("%d messages and %d keys are left in the end", messages, keys)
	}
	r.want(fsm.CodeDuplicate, keyedSend("q", string(rune(n-1))))
}

// Reading one queue does not wait for the overdue expiries of another.
func TestReadBesideABacklog(t *testing.T) {
	const n = 100
	r := newRig(t)
	short := func(s *fsm.Settings) { s.RetentionSeconds = 60 }
	r.create("busy", short)
	r.create("q", short)
	for range n {
		r.ok(send("busy", ""))
	}
	r.ok(send("q", ""))
	r.nowMs += 60_000
	image := r.m.ImageAt(r.nowMs)
	for _, q := range []fsm.Query{
		{Kind: fsm.QueryQueue, Queue: "q"}, {Kind: fsm.QueryMessages, Queue: "q", Limit: 1}, {Kind: fsm.QueryQueues, Names: []string{"q"}, Limit: 1},
	} {
		q.Spool = fsm.DefaultSpool
		if a := image.Read(q); len(a.Messages) > 0 || len(a.Queues) > 0 && a.Queues[0].Stats.Total > 0 {
			t.Errorf("query %d finds what has expired: %+v", q.Kind, a)
		}
	}
	for q := range image.Queues() {
		left := 0
		for range q.Messages() {
			left++
		}
		if name := q.Record().Name; name == "busy" && left != n {
			t.Errorf("the reads cost %d expiries of another queue", n-left)
		}
	}
}
