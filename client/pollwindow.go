package client

import (
	"context"
	"sync"
)

// pollWindow limits how many idle workers of a consumer poll at a time, so that the number of requests
// depends on the supply of messages and not on the number of workers. Each received message raises the
// limit by one, so during a backlog it doubles with every round trip. Each empty poll halves it.
type pollWindow struct {
	mu      sync.Mutex
	changed sync.Cond
	size    int // between 1 and workers
	workers int
	polling int
	limited bool // whether the latest poll hit the rate limit
}

func newPollWindow(workers int) *pollWindow {
	w := &pollWindow{size: 1, workers: workers}
	w.changed.L = &w.mu
	return w
}

// enter waits for the worker's turn. It reports false if ctx has ended by then.
func (w *pollWindow) enter(ctx context.Context) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	for w.polling >= w.size {
		w.changed.Wait()
	}
	if ctx.Err() != nil {
		w.changed.Signal() // The next worker must stop too.
		return false
	}
	w.polling++
	return true
}

// leave ends a turn with the result of its last poll.
func (w *pollWindow) leave(received, limited bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	switch {
	case !received:
		w.size = max(w.size/2, 1)
	case !w.limited: // A message that had to wait for the rate limit does not indicate that more are available.
		w.size = min(w.size+1, w.workers)
	}
	w.limited = limited
	w.polling--
	for range min(w.size-w.polling, 2) { // Wake a worker for the freed slot, and another if the window grew.
		w.changed.Signal()
	}
}
