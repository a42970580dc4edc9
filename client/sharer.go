package client

import (
	"context"
	"runtime"
	"slices"
	"sync"
	"time"
)

const (
	// With so many requests of a lane in flight, new operations wait for one to end.
	maxSendRequests, maxSettleRequests = 2, 4
	// maxSharingWait limits that wait, so that slow requests do not hold up new operations.
	maxSharingWait = 20 * time.Millisecond
	maxSharedBytes = firstBatchBytes
)

// sharer lets the first attempts of concurrent operations, such as sends or acks, share requests. It never waits for a
// batch to fill: operations accumulate only while earlier requests are in flight.
//
// An operation that fails is retried alone and on its own schedule, so it cannot delay the others.
type sharer[T any] struct {
	turns int // of each lane

	mu    sync.Mutex
	lanes map[string]*lane[T] // only those with a request
}

func newSharer[T any](turns int) *sharer[T] {
	return &sharer[T]{turns: turns, lanes: map[string]*lane[T]{}}
}

// operation is a send or a settlement that may share a request.
type operation[T any] struct {
	lane  string // only operations of the same lane share a request
	item  T      // stays unchanged, even after its caller has given up
	size  int
	batch func([]T) batch
}

type lane[T any] struct {
	name     string
	requests int               // those that wait for a turn or are in flight
	turns    chan struct{}     // a semaphore
	open     *sharedRequest[T] // the request that operations can still join, or nil
}

// sharedRequest gathers operations until it is sealed, and then carries them on the schedule of the first.
type sharedRequest[T any] struct {
	members []*member[T]
	bytes   int
	sealed  bool
	waiting int // the members whose callers have not given up
	cancel  context.CancelCauseFunc
	done    chan struct{} // closed when every member has its share
}

type member[T any] struct {
	item  T
	share share
}

// share is what became of an operation's first attempt.
type share struct {
	outcome  itemOutcome
	callName string // the name of the shared request's call, if it has one
	position int    // of the operation in that call
	shortcut bool   // whether the request went directly to the leader

	// If endTurn is set, the operation must still make its first attempt, on its own route, and then call endTurn.
	endTurn func()
}

func (s *share) succeeded() bool { return s.endTurn == nil && s.outcome.err == nil }

// share makes the first attempt at an operation, unless that has to go alone.
func (s *sharer[T]) share(ctx context.Context, p *attemptSchedule, o operation[T]) share {
	s.mu.Lock()
	l := s.lanes[o.lane]
	if l == nil {
		defer s.mu.Unlock()
		return s.beginLane(o.lane)
	}
	if l.open == nil || !l.open.hasRoom(o.size, &p.c.proxyLimit) {
		s.beginRequest(ctx, *p, l, o.batch)
	}
	request, m := l.open, &member[T]{item: o.item}
	request.members = append(request.members, m)
	request.bytes += o.size
	request.waiting++
	s.mu.Unlock()

	select {
	case <-request.done:
		return m.share
	case <-ctx.Done():
		return s.leave(request, m, ctx.Err())
	}
}

// beginLane gives the first turn of an idle lane to an operation, which then waits for nobody.
func (s *sharer[T]) beginLane(name string) share {
	l := &lane[T]{name: name, requests: 1, turns: make(chan struct{}, s.turns)}
	s.lanes[name] = l
	l.turns <- struct{}{}
	return share{endTurn: func() { s.endRequest(l, true) }}
}

func (r *sharedRequest[T]) hasRoom(size int, proxy *proxyLimit) bool {
	items, bytes := len(r.members)+1, r.bytes+size
	return items <= maxBatchItems && bytes <= maxSharedBytes && proxy.allows(items, bytes)
}

// beginRequest opens a request. It runs in the background, because no single caller may cancel it.
func (s *sharer[T]) beginRequest(ctx context.Context, p attemptSchedule, l *lane[T], batchOf func([]T) batch) {
	ctx, cancel := context.WithCancelCause(context.WithoutCancel(ctx))
	request := &sharedRequest[T]{cancel: cancel, done: make(chan struct{})}
	l.open = request
	l.requests++
	go func() {
		defer cancel(nil)
		hasTurn := l.awaitTurn()
		runtime.Gosched() // Runnable goroutines can still add their operations.
		s.seal(l, request)
		endTurn := func() { s.endRequest(l, hasTurn) }
		if len(request.members) == 1 {
			request.members[0].share.endTurn = endTurn
			close(request.done)
			return
		}
		if len(request.members) > 0 {
			request.attempt(ctx, &p, batchOf)
		}
		close(request.done)
		runtime.Gosched() // The members' next operations can gather, instead of the first going alone.
		endTurn()
	}()
}

func (l *lane[T]) awaitTurn() bool {
	select {
	case l.turns <- struct{}{}:
		return true
	case <-time.After(maxSharingWait):
		return false
	}
}

func (s *sharer[T]) seal(l *lane[T], request *sharedRequest[T]) {
	s.mu.Lock()
	defer s.mu.Unlock()
	request.sealed = true
	if l.open == request {
		l.open = nil
	}
}

func (s *sharer[T]) endRequest(l *lane[T], hasTurn bool) {
	if hasTurn {
		<-l.turns
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	l.requests--
	if l.requests == 0 {
		delete(s.lanes, l.name)
	}
}

// leave gives up on a member. The last member to leave a request in flight cancels it.
func (s *sharer[T]) leave(request *sharedRequest[T], m *member[T], cause error) share {
	s.mu.Lock()
	request.waiting--
	sealed, last := request.sealed, request.waiting == 0
	if !sealed {
		request.members = slices.DeleteFunc(request.members, func(other *member[T]) bool { return other == m })
	}
	s.mu.Unlock()

	if sealed && last {
		request.cancel(cause)
		<-request.done
		return m.share
	}
	err := lost(cause, true, true)
	if !sealed {
		err = &Error{Outcome: Failed, cause: cause, Message: "The call ended before its request was sent, so nothing happened: " + cause.Error() + "."}
	}
	return share{outcome: itemOutcome{err: err}}
}

// attempt sends the request, and gives each member its share.
func (r *sharedRequest[T]) attempt(ctx context.Context, p *attemptSchedule, batchOf func([]T) batch) {
	items := make([]T, len(r.members))
	for i, m := range r.members {
		items[i] = m.item
	}
	b, all := batchOf(items), indexes(len(items))
	b.beginCall(p.c, all)
	outcomes, whole := p.c.attemptBatch(ctx, p, b, all)
	if whole.tooLargeForProxy() {
		p.c.proxyLimit.noteRefusal(len(items), r.bytes)
	}
	for i, m := range r.members {
		if mayBeCausedBySharing(outcomes[i].err) {
			m.share = share{endTurn: func() {}}
		} else {
			m.share = share{outcome: outcomes[i], callName: b.send.currentName(), position: i, shortcut: p.shortcut}
		}
	}
	// The session's next call would replace the record that the members' retries need.
	needsRecord := slices.ContainsFunc(outcomes, func(o itemOutcome) bool { return o.err != nil && o.err.retriable() })
	if !needsRecord {
		b.send.end()
	}
}

// mayBeCausedBySharing reports whether a final refusal may be due to another operation or to the form of the request.
func mayBeCausedBySharing(e *Error) bool {
	if e == nil || e.Outcome != Refused || e.retriable() {
		return false
	}
	return e.Kind == "" || e.Kind == PredecessorFailed
}

// resume completes an operation whose share has not succeeded. The call k is its own route.
func (c *Client) resume(ctx context.Context, p *attemptSchedule, k call, first share) (*response, error) {
	p.send = k.send
	if first.endTurn != nil {
		a, err := c.attempt(ctx, p, k)
		first.endTurn()
		return c.retry(ctx, p, k, a, err)
	}
	p.shortcut = first.shortcut
	if k.send != nil {
		k.send.name = first.callName
		k.items = []int{first.position}
	}
	return c.retry(ctx, p, k, nil, new(*first.outcome.err))
}

// indexes returns the numbers from 0 to n-1.
func indexes(n int) []int {
	all := make([]int, n)
	for i := range all {
		all[i] = i
	}
	return all
}
