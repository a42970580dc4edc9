package client

import (
	"cmp"
	"context"
	"runtime"
	"sync"
	"time"
)

const (
	// prefetchFor is for how long a consumer's prefetched messages should keep its handlers busy.
	prefetchFor = 50 * time.Millisecond
	// startWithin is how long a prefetched message may wait for a handler before it is released.
	startWithin = 250 * time.Millisecond
	// fastWithin is the usual time of a handler below which its consumer asks for brief leases.
	fastWithin = time.Second
)

// maxReceives limits a consumer's concurrent receives. More would only make each batch smaller.
const maxReceives = 4

// slots decides how many messages a consumer receives, and when each may start.
//
// A receive reserves idle handlers for its first messages, which therefore start at once. Any further ones wait for a
// handler. A message keeps its handler until [slots.finish], and is held until it is settled. As long as the cluster
// gives nothing ahead, a consumer holds at most one message for each handler.
type slots struct {
	handlers int
	prefetch bool
	batch    *batchLimit // starts at one message, whose download shows how many the link can carry

	// One goroutine begins the receives, and at most one other has messages that wait.
	mayReceive, mayStart wakeup

	mu       sync.Mutex
	idle     int // the handlers that are neither busy nor reserved
	held     int // includes the reservations
	receives int
	window   int  // how many receives may run at a time; it follows the supply of messages
	limited  bool // whether the latest receive hit the rate limit

	ahead      int           // how many messages may wait for a handler
	usual      time.Duration // a moving average of how long a message keeps its handler
	asksAhead  bool          // whether a receive in flight may bring messages ahead
	busy       bool          // whether the latest response had messages ahead
	hasWaiting bool
	surplus    int // how many messages last came ahead; as many may await their acks during the next receive

	acks      []*keptLease // the finished messages whose acks have not left
	ackBytes  int          // of their results
	acksSince time.Time    // when the first of them finished
	acksDue   *time.Timer  // ends their wait
	acking    int          // the requests in flight that carry acks
	closed    bool         // whether no further demand takes acks
}

func newSlots(handlers int, prefetch bool) *slots {
	s := &slots{
		handlers: handlers, prefetch: prefetch, idle: handlers, window: 1,
		batch: newBatchLimit(1, 1, maxBatchItems), mayReceive: make(wakeup, 1), mayStart: make(wakeup, 1),
	}
	s.acksDue = time.AfterFunc(maxSharingWait, s.mayReceive.signal)
	return s
}

// wakeup tells one goroutine to look again.
type wakeup chan struct{}

func (w wakeup) signal() {
	select {
	case w <- struct{}{}:
	default:
	}
}

func (w wakeup) await(ctx context.Context) {
	select {
	case <-w:
	case <-ctx.Done():
	}
}

// demand is the size of a receive.
type demand struct {
	count int  // the messages that start at once
	ahead int  // the messages that may follow them
	fast  bool // whether the handlers have been fast so far

	busy bool         // whether the latest response had messages ahead
	acks []*keptLease // they go first, in the same request and log entry
}

// isPrompt reports whether the receive is first tried without a wait.
func (d demand) isPrompt() bool { return d.busy || len(d.acks) > 0 }

// awaitDemand waits until a receive may begin. A demand with only acks is for no receive, and the zero demand follows the end of ctx.
func (s *slots) awaitDemand(ctx context.Context) demand {
	for ctx.Err() == nil {
		if d := s.beginReceive(); d.count > 0 || len(d.acks) > 0 {
			return d
		}
		s.mayReceive.await(ctx)
		runtime.Gosched() // One request can ack several messages, so let all of them make room.
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closed = true
	return demand{acks: s.takeAcks()}
}

// takeAcks hands over the waiting acks. If there are any, [slots.endAcks] must follow. The caller holds the lock.
func (s *slots) takeAcks() []*keptLease {
	acks := s.acks
	s.acks = nil
	s.ackBytes = 0
	if len(acks) > 0 {
		s.acking++
	}
	return acks
}

// beginReceive reserves handlers for a receive. Its count is 0 if none may begin.
func (s *slots) beginReceive() demand {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ahead == 0 {
		s.surplus = 0
	}
	limit := s.batch.get()
	d := demand{fast: s.usual > 0 && s.usual < fastWithin, busy: s.busy}
	if !s.gathersAcks() || time.Since(s.acksSince) >= maxSharingWait {
		d.acks = s.takeAcks()
	}
	d.count = min(s.idle, s.handlers+s.surplus-s.held+len(d.acks), limit)
	hasTurn := len(d.acks) > 0 || s.receives < s.window
	if d.count <= 0 || s.hasWaiting || !hasTurn {
		return demand{acks: d.acks}
	}
	if !s.asksAhead {
		d.ahead = min(s.ahead, limit-d.count)
		s.asksAhead = d.ahead > 0
	}
	s.idle -= d.count
	s.held += d.count
	s.receives++
	return d
}

// endAcks records that a request no longer carries acks.
func (s *slots) endAcks() {
	defer s.mayReceive.signal()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.acking--
}

// endReceive records how many messages a receive has brought. If some came ahead, the caller must call
// [slots.endWaiting] when it has started or given up the last.
func (s *slots) endReceive(wanted demand, messages int, limited bool) {
	defer s.mayReceive.signal()
	defer s.mayStart.signal()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.idle += max(wanted.count-messages, 0)
	s.held += messages - wanted.count
	s.receives--
	s.busy = messages > wanted.count
	if wanted.ahead > 0 {
		s.asksAhead = false
		s.surplus = max(messages-wanted.count, 0)
		s.hasWaiting = s.surplus > 0
	}
	switch {
	case s.surplus > 0: // One receive keeps all handlers busy.
		s.window = 1
	case messages == 0:
		s.window = max(s.window/2, 1)
	case !s.limited: // Under a rate limit, getting a message does not show that a further receive would get any.
		s.window = min(s.window+1, maxReceives)
	}
	s.limited = limited
}

// endWaiting records that no message waits any more. The prefetch starts over if the handlers have not kept up.
func (s *slots) endWaiting(keptUp bool) {
	defer s.mayReceive.signal()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.hasWaiting = false
	if !keptUp {
		s.ahead = 0
	}
}

// holdsMoreThan reports whether the unsettled messages and the reservations exceed a number.
func (s *slots) holdsMoreThan(own int) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.held > own
}

// awaitHandler takes an idle handler, and reports false if ctx ends while there is none.
func (s *slots) awaitHandler(ctx context.Context) bool {
	for !s.takeHandler() {
		if ctx.Err() != nil {
			return false
		}
		s.mayStart.await(ctx)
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

// signalRoom wakes whoever can use a handler or a slot that has become free. The caller holds the lock.
func (s *slots) signalRoom() {
	if s.hasWaiting {
		s.mayStart.signal()
	} else {
		s.mayReceive.signal()
	}
}

// finish frees the handler that a message has kept for so long. Each message raises the prefetch by at most one, so
// that a few quick ones among slow ones fetch little.
//
// It reports whether a later demand will have the ack, which may be nil.
func (s *slots) finish(took time.Duration, ack *keptLease) (taken bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.idle++
	taken = ack != nil && !s.closed && s.hasRoomFor(ack)
	if taken {
		s.addAck(ack)
	}
	s.signalRoom()
	s.usual = cmp.Or(s.usual, took)
	s.usual += (took - s.usual) / 16
	if s.prefetch {
		eachFinishes := int(prefetchFor / max(s.usual, time.Microsecond))
		s.ahead = min(s.ahead+1, s.handlers*eachFinishes, maxBatchItems)
	}
	return taken
}

// gathersAcks reports whether acks wait, for at most [maxSharingWait]. They do so while the handlers have more to do,
// because a commit costs as much as dozens of quick jobs. The caller holds the lock.
func (s *slots) gathersAcks() bool { return s.hasWaiting || s.acking >= laneTurns }

// hasRoomFor reports whether an ack fits into one request with those that wait. The caller holds the lock.
func (s *slots) hasRoomFor(l *keptLease) bool {
	return len(s.acks) < maxBatchItems && s.ackBytes+l.resultBytes() <= maxSharedBytes
}

// addAck queues an ack. The caller holds the lock.
func (s *slots) addAck(l *keptLease) {
	s.acks = append(s.acks, l)
	s.ackBytes += l.resultBytes()
	if len(s.acks) > 1 {
		return
	}
	s.acksSince = time.Now()
	s.acksDue.Reset(maxSharingWait)
}

// skip frees the handler of a message that was not started.
func (s *slots) skip() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.idle++
	s.signalRoom()
}

// settled records that the consumer has ended so many leases.
func (s *slots) settled(leases int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.held -= leases
	s.signalRoom()
}
