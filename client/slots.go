package client

import (
	"context"
	"runtime"
	"sync"
)

// maxReceives limits a consumer's concurrent batch receives. More concurrent receives would only make each
// batch smaller.
const maxReceives = 4

// slots tracks how many more messages a consumer can handle, with one slot for each message. A receive
// takes its slots before it starts, and a slot stays taken until the consumer ends its message's lease,
// for example with an ack. The consumer therefore never leases a message that it cannot start to handle.
//
// The field window limits the number of concurrent receives, so that this number depends on the supply of
// messages and not on the number of slots. A receive that gets messages raises the limit by one, and an
// empty receive halves it.
type slots struct {
	total int
	batch *batchLimit // starts at one message, whose download shows how many the link can carry

	mu       sync.Mutex
	changed  sync.Cond
	free     int
	window   int // how many receives may run at a time; at least 1
	receives int
	limited  bool // whether the latest receive hit the rate limit
}

func newSlots(total int) *slots {
	s := &slots{total: total, batch: newBatchLimit(1, 1, maxBatchItems), free: total, window: 1}
	s.changed.L = &s.mu
	return s
}

// beginReceive waits until a receive may start, and takes free slots for it. Each slot lets the receive
// lease one message. beginReceive returns the number of slots taken, or 0 if ctx has ended during the
// wait. Only one goroutine may call it.
func (s *slots) beginReceive(ctx context.Context) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	for s.free == 0 || s.receives >= s.window {
		s.changed.Wait()
	}
	s.mu.Unlock()
	// One request can ack several messages. Yield, so that all their slots become free and this receive can
	// ask for a larger batch.
	runtime.Gosched()
	s.mu.Lock()
	if ctx.Err() != nil {
		return 0
	}
	taken := min(s.free, s.batch.get())
	s.free -= taken
	s.receives++
	return taken
}

// endReceive records the end of a receive that asked for taken messages and got filled. It frees the slots
// (one per message) that stayed unused, and adjusts how many receives may run at a time.
func (s *slots) endReceive(taken, filled int, limited bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case filled == 0:
		s.window = max(s.window/2, 1)
	// Allow one more concurrent receive, unless the previous receive hit the rate limit. Under a rate limit,
	// getting a message does not show that additional receives would get any.
	case !s.limited:
		s.window = min(s.window+1, maxReceives)
	}
	s.limited = limited
	s.free += taken - filled
	s.receives--
	s.changed.Signal()
}

// busy reports whether more slots are taken than the given number.
func (s *slots) busy(own int) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.total-s.free > own
}

// release frees the slot of one message.
func (s *slots) release() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.free++
	s.changed.Signal()
}
