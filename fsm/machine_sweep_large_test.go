package fsm_test

import (
	"fmt"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
)

// fillLarge creates a queue with many messages. Its leases last one second, and it remembers the messages'
// deduplication keys.
func fillLarge(r *rig, name string, delaySeconds uint32) {
	r.t.Helper()
	r.create(name, func(s *fsm.Settings) { s.LeaseTimeoutSeconds, s.DedupWindowSeconds, s.MaxRetries = 1, 60, 0 })
	for sent := 0; sent < many; {
		var cs []fsm.Command
		for ; sent < many && len(cs) < 4096; sent++ {
			c := keyedSend(name, fmt.Sprint(sent))
			c.Spool, c.DelaySeconds = fsm.DefaultSpool, delaySeconds
			cs = append(cs, c)
		}
		r.batch(cs)
	}
}

// batch applies commands as one log entry, and expects all of them to succeed.
func (r *rig) batch(cs []fsm.Command) []fsm.Result {
	r.t.Helper()
	r.index++
	results := r.m.Apply(r.index, fsm.Batch{NowMs: r.nowMs, Commands: cs})
	for i, got := range results {
		if got.Code != fsm.CodeOK {
			r.t.Fatalf("command %d of %d: %+v", i, len(cs), got)
		}
	}
	return results
}

// unswept returns a queue's stats without applying overdue expiries.
func (r *rig) unswept(queue string) fsm.Stats {
	r.t.Helper()
	a := r.m.Image().Read(fsm.Query{Kind: fsm.QueryStats, Spool: fsm.DefaultSpool, Names: []string{queue}, Limit: 1})
	if len(a.Queues) != 1 {
		r.t.Fatalf("no stats of %s", queue)
	}
	return a.Queues[0].Stats
}

// Deleting a large queue subtracts all of it from the spool's quota usage and from the state hash. Other
// queues are not affected.
func TestALargeQueueIsRemovedAtOnce(t *testing.T) {
	r := newRig(t)
	r.create("other", nil)
	r.ok(send("other", "before"))
	fillLarge(r, "large", 0)
	image := r.m.Image()
	quotas := fsm.Quotas{MaxMessages: 3, MaxDedupKeys: 1, MaxDataBytes: 100}
	r.ok(fsm.Command{Op: fsm.OpSetQuotas, Quotas: quotas})
	r.want(fsm.CodeSpoolFull, send("other", "no room"))
	r.ok(fsm.Command{Op: fsm.OpDeleteQueue, Queue: "large"})
	r.ok(send("other", "after"))
	r.create("large", func(s *fsm.Settings) { s.DedupWindowSeconds = 60 })
	if got := r.ok(keyedSend("large", "1")); got.ID.Message != 1 {
		t.Errorf("the first message of the queue made again is %+v", got.ID)
	}
	r.want(fsm.CodeSpoolFull, send("other", "full again"))
	if s := r.stats("large"); s.Total != 1 || s.DedupKeys != 1 {
		t.Errorf("the queue made again has %+v", s)
	}
	left := 0
	for q := range image.Queues() {
		for range q.Messages() {
			left++
		}
	}
	if left != many+1 {
		t.Errorf("an image from before has %d messages, want %d", left, many+1)
	}
}

// When the delays of many messages end together, the messages become visible without any work per message.
// When many leases and deduplication keys expire together, the machine's sweep processes only a few with
// each batch. Commands must treat the rest as expired too.
func TestManySimultaneousExpiries(t *testing.T) {
	r := newRig(t)
	fillLarge(r, "q", 10)
	r.want(fsm.CodeEmpty, recv("q"))
	r.nowMs += 10_000
	r.do(fsm.Command{Op: fsm.OpReceive, Queue: "none"})
	if s := r.unswept("q"); s.Visible != many || s.Delayed != 0 {
		t.Fatalf("when the delays are over, %d are visible and %d delayed", s.Visible, s.Delayed)
	}
	var last fsm.Result
	for left := many; left > 0; {
		var cs []fsm.Command
		for ; left > 0 && len(cs) < 4096; left-- {
			c := recv("q")
			c.Spool = fsm.DefaultSpool
			cs = append(cs, c)
		}
		results := r.batch(cs)
		last = results[len(results)-1]
	}

	fsm.SetSweepLimit(r.m, 1000)
	r.nowMs += 1000
	for batches := uint64(1); ; batches++ {
		r.index++
		r.m.Apply(r.index, fsm.Batch{NowMs: r.nowMs})
		s := r.unswept("q")
		if s.Pending+s.Failed != many || s.Failed != min(batches*1000, many) {
			t.Fatalf("after %d batches %d leases run and %d messages have failed", batches, s.Pending, s.Failed)
		}
		if batches == 10 {
			break
		}
	}
	// The ack must treat the lease as expired, although the machine's incremental cleanup of expired leases
	// has not reached it yet.
	r.want(fsm.CodeStaleToken, withLease(fsm.OpAck, last))
	r.nowMs += 60_000
	r.ok(keyedSend("q", fmt.Sprint(many-1)))
	if s := r.unswept("q"); s.Pending == 0 {
		t.Error("the sweep has taken care of everything at once")
	}
}
