package client

import (
	"context"
	"runtime"
	"sync"
	"time"
)

const (
	// With so many requests of a lane in flight, new operations wait for one to end.
	laneTurns = 2
	// maxSharingWait limits that wait, so that slow requests do not hold up new operations.
	maxSharingWait = 20 * time.Millisecond
	maxSharedBytes = firstBatchBytes
)

// sharer lets concurrent operations, such as sends or acks, share requests. It never waits for a batch to fill:
// operations accumulate only while earlier requests are in flight, or are waiting for the end of an outage.
type sharer[T any] struct {
	mu    sync.Mutex
	lanes map[string]*lane[T] // only those with a request
}

// sharers has a client's sharer for each kind of write, and that for its waits.
type sharers struct {
	sends       sharer[Message] // and publishes
	ackAndSends sharer[ackAndSend]
	settlements sharer[Settle]
	waits       waitSharer
}

// mayShare reports whether a call may share a request. A transport of the user's may read the caller's context, for
// example to add its trace.
func (c *Client) mayShare(ctx context.Context) bool {
	_, ownTransport := c.config.Transport.(*nodeTransport)
	return ownTransport && ctx.Err() == nil
}

// operation is a write that may share a request.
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

// share carries out an operation in a shared request, unless the operation has to go alone.
func (s *sharer[T]) share(ctx context.Context, c *Client, o operation[T]) share {
	s.mu.Lock()
	l := s.lanes[o.lane]
	if l == nil {
		defer s.mu.Unlock()
		return s.beginLane(o.lane)
	}
	if l.open == nil || !l.open.hasRoom(o.size, &c.proxyLimit) {
		s.beginRequest(ctx, c, l, o.batch)
	}
	request := l.open
	m := request.add(o)
	s.mu.Unlock()

	select {
	case <-m.done:
		return m.share
	case <-ctx.Done():
		return request.leave(m, ctx.Err())
	}
}

// beginLane gives the first turn of an idle lane to an operation, which then waits for nobody.
func (s *sharer[T]) beginLane(name string) share {
	l := &lane[T]{name: name, requests: 1, turns: make(chan struct{}, laneTurns)}
	if s.lanes == nil {
		s.lanes = map[string]*lane[T]{}
	}
	s.lanes[name] = l
	l.turns <- struct{}{}
	return share{alone: true, endTurn: func() { s.endRequest(l, true) }}
}

// beginRequest opens a request. It runs in the background, because no single caller may cancel it.
func (s *sharer[T]) beginRequest(ctx context.Context, c *Client, l *lane[T], batchOf func([]T) batch) {
	ctx, cancel := context.WithCancelCause(context.WithoutCancel(ctx))
	request := &sharedRequest[T]{cancel: cancel}
	l.open = request
	l.requests++
	go func() {
		defer cancel(nil)
		hasTurn := l.awaitTurn()
		runtime.Gosched() // Runnable goroutines can still add their operations.
		s.close(l, request)
		request.run(ctx, c, batchOf, func() { s.endRequest(l, hasTurn) })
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

// close lets no further operation join a request.
func (s *sharer[T]) close(l *lane[T], request *sharedRequest[T]) {
	s.mu.Lock()
	defer s.mu.Unlock()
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

// complete finishes an operation whose share has not succeeded. The call k is its own route, and p began with the operation.
func (c *Client) complete(ctx context.Context, p *attemptSchedule, k call, s share) (*response, error) {
	if !s.alone {
		return nil, c.giveUp(ctx, k, s.outcome.err, s.outcome.attempts, s.outcome.attemptLog)
	}
	if k.send != nil {
		k.send.name = s.callName
		k.send.inDoubt = s.outcome.unknown
	}
	if s.callName != "" {
		k.items = []int{s.position}
	}
	p.endTurn = s.endTurn
	return c.doWithin(ctx, p, k, s.outcome.attemptLog)
}
