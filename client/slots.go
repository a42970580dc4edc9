package client

import (
	"cmp"
	"context"
	"sync"
	"time"
)

const (
	// prefetchFor is for how long a consumer's prefetched messages should keep its handlers busy.
	prefetchFor = 50 * time.Millisecond
	// startWithin is how long a prefetched message may wait for a handler before it is released.
	startWithin = 250 * time.Millisecond
)

// slots decides how many messages a consumer receives, and when each may start. Only one goroutine may wait on it.
//
// A message is held from its arrival until it is settled, and keeps a handler from its start until [slots.finish]. As long
// as the cluster gives nothing ahead, a consumer holds at most one message for each handler.
type slots struct {
	handlers int
	prefetch bool
	batch    *batchLimit // starts at one message, whose download shows how many the link can carry
	changed  chan struct{}

	mu    sync.Mutex
	idle  int
	held  int
	ahead int // how many messages may wait for a handler
	// surplus is how many messages the latest response had ahead. As many may await their acks during the next receive.
	surplus int
	usual   time.Duration // a moving average of how long a message keeps its handler
}

func newSlots(handlers int, prefetch bool) *slots {
	return &slots{
		handlers: handlers, prefetch: prefetch, idle: handlers,
		batch: newBatchLimit(1, 1, maxBatchItems), changed: make(chan struct{}, 1),
	}
}

// demand is the size of a receive.
type demand struct {
	count int // the messages that start at once
	ahead int // the messages that may follow them
}

// awaitDemand waits until the consumer can start a message. It returns the zero demand once ctx has ended.
func (s *slots) awaitDemand(ctx context.Context) demand {
	for ctx.Err() == nil {
		if d := s.demand(); d.count > 0 {
			return d
		}
		s.awaitChange(ctx)
	}
	return demand{}
}

func (s *slots) demand() demand {
	s.mu.Lock()
	defer s.mu.Unlock()
	limit := s.batch.get()
	count := min(s.idle, s.handlers+s.surplus-s.held, limit)
	return demand{count: count, ahead: min(s.ahead, limit-count)}
}

func (s *slots) awaitChange(ctx context.Context) {
	select {
	case <-s.changed:
	case <-ctx.Done():
	}
}

func (s *slots) signal() {
	select {
	case s.changed <- struct{}{}:
	default:
	}
}

// hold counts the messages that a receive has brought.
func (s *slots) hold(wanted demand, messages int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.held += messages
	s.surplus = max(messages-wanted.count, 0)
}

// holdsAny reports whether a message is not settled yet.
func (s *slots) holdsAny() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.held > 0
}

// awaitHandler takes an idle handler, and reports false if ctx ends while there is none.
func (s *slots) awaitHandler(ctx context.Context) bool {
	for !s.takeHandler() {
		if ctx.Err() != nil {
			return false
		}
		s.awaitChange(ctx)
	}
	return true
}

func (s *slots) takeHandler() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.idle == 0 {
		return false
	}
	s.idle--
	return true
}

// finish frees the handler that a message has kept for so long. Each message raises the prefetch by at most one, so
// that a few quick ones among slow ones fetch little.
func (s *slots) finish(took time.Duration) {
	defer s.signal()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.idle++
	if !s.prefetch {
		return
	}
	s.usual = cmp.Or(s.usual, took)
	s.usual += (took - s.usual) / 16
	eachFinishes := int(prefetchFor / max(s.usual, time.Microsecond))
	s.ahead = min(s.ahead+1, s.handlers*eachFinishes, maxBatchItems)
}

// stopPrefetching records that the handlers have not kept up.
func (s *slots) stopPrefetching() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.ahead = 0
	s.surplus = 0
}

// settled records that the consumer has ended a message's lease.
func (s *slots) settled() {
	defer s.signal()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.held--
}
