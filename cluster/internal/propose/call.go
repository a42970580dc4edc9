package propose

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/internal/budget"
)

// call collects the outcomes of the commands of one Do or DoAll. It implements sink.
type call struct {
	items []Item
	outs  []fsm.Outcome // indexed by slot
	late  func(fsm.Result)

	mu        sync.Mutex
	left      int           // how many items of the current round have no outcome yet
	done      chan struct{} // closed when c.left reaches 0
	abandoned bool          // whether the caller has given up; results then go to the callback c.late

	single [1]Item
	out    [1]fsm.Outcome
	open   [1]*Item
}

// errPending is the placeholder for a command that has no outcome yet.
var errPending = errors.New("no outcome yet")

// newCall returns a call with n items, whose commands the caller must set. The function late receives any
// result that arrives after the caller has given up.
func newCall(n int, late func(fsm.Result)) *call {
	c := &call{late: late}
	c.items, c.outs = c.single[:], c.out[:]
	if n != 1 {
		c.items, c.outs = make([]Item, n), make([]fsm.Outcome, n)
	}
	return c
}

// begin returns the items to offer to the leader. It leaves out malformed commands, and sets their result
// to [fsm.CodeInvalidCommand].
func (c *call) begin() []*Item {
	open := c.open[:0]
	if len(c.items) > 1 {
		open = make([]*Item, 0, len(c.items))
	}
	for slot := range c.items {
		i := &c.items[slot]
		i.to, i.slot = c, slot
		if wellFormed(i.cmd) {
			open = append(open, i)
		} else {
			c.outs[slot].Result = fsm.Result{Code: fsm.CodeInvalidCommand}
		}
	}
	return open
}

// expect prepares the call to wait for the outcomes of items, which are about to be submitted. It marks
// each item as queued and its outcome as pending.
func (c *call) expect(items []*Item, id CallID) {
	c.left, c.done = len(items), make(chan struct{})
	for _, i := range items {
		i.call = id
		i.state.Store(itemQueued)
		c.outs[i.slot] = fsm.Outcome{Err: errPending}
	}
}

func (c *call) settle(slot int, r fsm.Result, err error) {
	c.mu.Lock()
	if c.abandoned {
		c.mu.Unlock()
		if c.late != nil && err == nil {
			c.late(r)
		}
		return
	}
	c.outs[slot] = fsm.Outcome{Result: r, Err: err}
	c.left--
	done := c.left == 0
	c.mu.Unlock()
	if done {
		close(c.done)
	}
}

// awaitAdmission waits for the outcomes of a round that begins with the given item, but only until the deadline. If that
// item is still queued by then, it withdraws the round, and reports false.
func (c *call) awaitAdmission(ctx context.Context, first *Item, by *budget.Deadline) bool {
	if by.Await(c.done, ctx.Done()) || first.state.Load() != itemQueued {
		return true
	}
	for slot := len(c.items) - 1; slot >= first.slot; slot-- { // In this order, no item is proposed behind a withdrawn one.
		if i := &c.items[slot]; c.isPending(slot) && i.withdraw() {
			i.endSpan(errNotAdmitted)
			c.settle(slot, fsm.Result{}, errNotAdmitted)
		}
	}
	return false
}

func (c *call) isPending(slot int) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.outs[slot].Err == errPending
}

// wait returns when every item has an outcome. If ctx ends first, it withdraws the items that are still
// queued. The items that were already proposed or forwarded get an unknown outcome.
func (c *call) wait(ctx context.Context) {
	select {
	case <-c.done:
		return
	case <-ctx.Done():
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.abandoned = true
	for slot := range c.items {
		switch {
		case c.outs[slot].Err != errPending:
		case c.items[slot].withdraw():
			c.outs[slot].Err = Cancelled(ctx)
		default:
			c.outs[slot].Err = unknownOutcome(ctx)
		}
		c.items[slot].endSpan(c.outs[slot].Err)
	}
}

// again returns the rejected items to offer in the next round. It overwrites the given slice, which held
// the items of the last round.
//
// It returns only the items at the end of the call whose rejection allows a retry. A follower may forward
// a call in several frames, so the leader may reject one item and accept a later one. Retrying the earlier
// item would then reorder the two.
//
// overflow reports that every returned item was rejected because the leader's queue was full. A large call
// can fill that queue by itself, and then needs several rounds. If the queue had no space for any item of
// the last round, other calls have filled it, and again returns no items.
func (c *call) again(items []*Item) (open []*Item, overflow bool) {
	open, overflow = items[:0], true
	for slot := len(c.items) - 1; slot >= 0; slot-- {
		if out := &c.outs[slot]; out.Err == ErrBusy || isRetried(out.Err) {
			open = append(open, &c.items[slot])
			overflow = overflow && out.Err == ErrBusy
		} else if out.Result.Code != fsm.CodeInvalidCommand {
			break
		}
	}
	if len(open) == 0 || overflow && len(open) >= len(items) {
		return nil, false
	}
	slices.Reverse(open)
	return open, overflow
}

func isRetried(err error) bool {
	return err == fsm.ErrNoLeader || err == errPermitRenewed || err == errCatchingUp || isUndecided(err)
}

// errCatchingUp is the outcome of a command whose time ended while it waited for overdue expiries.
const errCatchingUp fsm.NotAppliedError = "the cluster is still removing expired messages or keys, which it must do first"

// awaitsExpiries reports whether the machine has put off a command with [fsm.CodeCatchingUp]. Each such command
// gets an error that [call.again] retries. Every attempt makes progress, so no pause is needed.
func (c *call) awaitsExpiries() (waits bool) {
	for slot := range c.outs {
		if c.outs[slot].Result.Code == fsm.CodeCatchingUp {
			c.outs[slot], waits = fsm.Outcome{Err: errCatchingUp}, true
		}
	}
	return waits
}

// end sets the outcome of the items to err.
func (c *call) end(items []*Item, err error) {
	for _, i := range items {
		c.outs[i.slot] = fsm.Outcome{Err: err}
	}
}
