package propose

import (
	"context"
	"errors"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
)

// offered creates a call with one send for each deduplication key, submits the sends to b, and returns the
// call.
func offered(b *Batcher, number uint64, late func(fsm.Result), keys ...string) *call {
	c := newCall(len(keys), late)
	for slot, k := range keys {
		cmd := keyed("q", k, "")
		c.items[slot].cmd = &cmd
	}
	items := c.begin()
	c.expect(items, CallID{number: number})
	b.Submit(items...)
	return c
}

func ended() context.Context {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	return ctx
}

func TestWithdrawnIsNeverProposed(t *testing.T) {
	b := testBatcher()
	c := offered(b, 0, nil, "k")
	c.wait(ended())
	if !errors.Is(c.outs[0].Err, fsm.ErrNotApplied) {
		t.Fatalf("a queued command that was abandoned: %v", c.outs[0].Err)
	}
	if items := b.queue.take().items; len(items) != 0 {
		t.Error("a withdrawn command was taken")
	}
	if len(b.keys.keys) != 0 {
		t.Error("its key stayed in flight")
	}
	late := make(chan fsm.Result, 1)
	again := offered(b, 0, func(r fsm.Result) { late <- r }, "k")
	if items := b.queue.take().items; len(items) != 1 {
		t.Fatalf("took %d items", len(items))
	}
	again.wait(ended())
	if !errors.Is(again.outs[0].Err, fsm.ErrUnknown) {
		t.Errorf("a command that was taken and then abandoned: %v", again.outs[0].Err)
	}
	again.items[0].settle(fsm.Result{Code: fsm.CodeOK}, nil)
	if r := <-late; r.Code != fsm.CodeOK {
		t.Errorf("late: %+v", r)
	}
}

// When the caller gives up, a command that already has a result keeps it. A command that was taken from
// the batcher's queue has an unknown outcome, and one that is still queued is not applied.
func TestAbandonedCall(t *testing.T) {
	b := testBatcher()
	c := offered(b, 1, nil, "settled", "taken", "queued")
	c.items[0].take()
	c.items[0].settle(fsm.Result{Code: fsm.CodeDuplicate}, nil)
	c.items[1].take()
	c.wait(ended())
	c.items[1].settle(fsm.Result{}, nil)
	if o := c.outs[0]; o.Err != nil || o.Result.Code != fsm.CodeDuplicate {
		t.Errorf("settled: %+v", o)
	}
	if o := c.outs[1]; !errors.Is(o.Err, fsm.ErrUnknown) {
		t.Errorf("taken: %+v", o)
	}
	if o := c.outs[2]; !errors.Is(o.Err, fsm.ErrNotApplied) {
		t.Errorf("queued: %+v", o)
	}
}

// Several commands of one call may use the same deduplication key. While any of them is in flight, the
// batcher rejects that key in other calls.
func TestCommandsOfOneCallShareAKey(t *testing.T) {
	b, o := testBatcher(), new(outcomes)
	c := offered(b, 1, nil, "k", "k")
	if c.outs[0].Err != errPending || c.outs[1].Err != errPending {
		t.Fatalf("settled: %+v", c.outs)
	}
	refused := func(slot int) bool {
		b.Submit(o.item(slot, keyed("q", "k", "")))
		return o.got[slot].Result.Code == fsm.CodeDedupInFlight
	}
	if other := offered(b, 2, nil, "k"); other.outs[0].Result.Code != fsm.CodeDedupInFlight || !refused(0) {
		t.Error("another call has the same key in flight")
	}
	c.items[0].leave()
	if !refused(1) {
		t.Error("the key was free while one of two was in flight")
	}
	c.items[1].leave()
	if refused(2) {
		t.Error("the key stayed in flight")
	}
}
