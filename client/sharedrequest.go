package client

import (
	"context"
	"runtime"
	"slices"
	"sync"
)

// sharedRequest gathers operations, and then carries them as one batch through all its attempts. Each member gets its
// result as soon as that is final.
type sharedRequest[T any] struct {
	cancel context.CancelCauseFunc

	mu       sync.Mutex
	members  []*member[T] // a member's index is its position in the batch
	bytes    int
	waiting  int  // the members whose callers wait for a result
	sealed   bool // whether the positions are fixed
	inFlight bool // whether an attempt is under way
}

type member[T any] struct {
	item  T
	waits bool
	share share         // until done is closed, it has the latest attempt's outcome
	done  chan struct{} // closed when the share is final
}

// share is what became of an operation.
type share struct {
	outcome itemOutcome

	// If alone is set, the operation must still be made, on its own route.
	alone    bool
	endTurn  func() // set if the operation has a turn of its lane
	callName string // the name of the call that the operation has been part of, if any
	position int    // of the operation in that call
}

func (s *share) succeeded() bool { return !s.alone && s.outcome.err == nil }

func (r *sharedRequest[T]) hasRoom(size int, proxy *proxyLimit) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	items, bytes := len(r.members)+1, r.bytes+size
	return items <= maxBatchItems && bytes <= maxSharedBytes && proxy.allows(items, bytes)
}

func (r *sharedRequest[T]) add(o operation[T]) *member[T] {
	r.mu.Lock()
	defer r.mu.Unlock()
	m := &member[T]{item: o.item, waits: true, done: make(chan struct{})}
	r.members = append(r.members, m)
	r.bytes += o.size
	r.waiting++
	return m
}

// run gives each member its share, and sees to it that endTurn is called once.
func (r *sharedRequest[T]) run(ctx context.Context, c *Client, batchOf func([]T) batch, endTurn func()) {
	items := r.seal(endTurn)
	if len(items) == 1 {
		return
	}
	p := c.newAttemptSchedule()
	p.endTurn = endTurn
	if len(items) > 1 {
		b := batchOf(items)
		b.group = func(int) string { return "" } // One caller's failure must not stop another's retries.
		b.shared = r
		outcomes := make([]itemOutcome, len(items))
		c.runPart(ctx, p, b, indexes(len(items)), outcomes)
		r.finish(outcomes)
	}
	runtime.Gosched() // The members' next operations can gather, instead of the first going alone.
	p.releaseTurn()
}

// seal returns the items of the members that still wait. If there is only one, it gets the turn and goes alone.
func (r *sharedRequest[T]) seal(endTurn func()) []T {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.sealed = true
	r.members = slices.DeleteFunc(r.members, func(m *member[T]) bool { return !m.waits })
	items := make([]T, len(r.members))
	for i, m := range r.members {
		items[i] = m.item
	}
	if len(r.members) == 1 {
		r.resolve(r.members[0], share{alone: true, endTurn: endTurn})
	}
	return items
}

// resolve gives a member its final share. The caller holds r.mu.
func (r *sharedRequest[T]) resolve(m *member[T], final share) {
	m.share = final
	m.waits = false
	r.waiting--
	close(m.done)
}

// beginAttempt implements [sharedBatch].
func (r *sharedRequest[T]) beginAttempt(items []int) []int {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.inFlight = true
	return r.awaited(items)
}

// endAttempt implements [sharedBatch].
func (r *sharedRequest[T]) endAttempt(outcomes []itemOutcome, repeat []int, send *sendCall) []int {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.inFlight = false
	for i, m := range r.members {
		_, isRepeated := slices.BinarySearch(repeat, i)
		switch {
		case !m.waits:
		case isRepeated:
			m.share.outcome = outcomes[i]
		case mayBeCausedBySharing(outcomes[i].err):
			r.resolve(m, share{outcome: outcomes[i], alone: true, callName: send.handOver(), position: i})
		default:
			r.resolve(m, share{outcome: outcomes[i]})
		}
	}
	return r.awaited(repeat)
}

// awaited removes the items whose callers have given up.
func (r *sharedRequest[T]) awaited(items []int) []int {
	return slices.DeleteFunc(items, func(i int) bool { return !r.members[i].waits })
}

// finish resolves the members whose retries have run out.
func (r *sharedRequest[T]) finish(outcomes []itemOutcome) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for i, m := range r.members {
		if m.waits {
			r.resolve(m, share{outcome: outcomes[i]})
		}
	}
}

// leave gives up on a member. The last one cancels the request instead, and takes its result.
func (r *sharedRequest[T]) leave(m *member[T], cause error) share {
	if outcome, left := r.withdraw(m, cause); left {
		return share{outcome: outcome}
	}
	<-m.done
	return m.share
}

// withdraw takes a member out of the later attempts. It reports false if the member gets its share anyway.
func (r *sharedRequest[T]) withdraw(m *member[T], cause error) (_ itemOutcome, left bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !m.waits {
		return itemOutcome{}, false
	}
	if r.sealed && r.waiting == 1 {
		r.cancel(cause)
		return itemOutcome{}, false
	}
	m.waits = false
	r.waiting--
	outcome := m.share.outcome
	switch {
	case r.inFlight:
		outcome.err = lost(cause, true, true)
		outcome.unknown = true
	case outcome.err == nil:
		outcome.err = &Error{Outcome: Failed, cause: cause, Message: "The call ended before its request was sent, so nothing happened: " + cause.Error() + "."}
	}
	return outcome, true
}

// mayBeCausedBySharing reports whether a final refusal may be due to another operation or to the form of the request.
func mayBeCausedBySharing(e *Error) bool {
	if e == nil || e.Outcome != Refused || e.retriable() {
		return false
	}
	return e.Kind == "" || e.Kind == PredecessorFailed || e.Kind == CallForgotten // Another's doubt keeps a call from starting anew.
}

// indexes returns the numbers from 0 to n-1.
func indexes(n int) []int {
	all := make([]int, n)
	for i := range all {
		all[i] = i
	}
	return all
}
