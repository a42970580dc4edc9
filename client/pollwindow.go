package client

import (
	"context"
	"sync"
)

// pollWindow limits how many idle workers of a consumer poll at a time, so that its requests
// follow the supply of messages and not the number of workers. The window grows by one with
// each message, which doubles it with every round trip while there is a backlog, and halves
// with each poll that gets none.
type pollWindow struct {
	mu      sync.Mutex
	changed sync.Cond
	size    int // 1 to workers
	workers int
	polling int
	limited bool // the latest poll met the rate limit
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
		w.changed.Signal() // the next worker must stop too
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
	case !w.limited: // a message that had to wait for the rate limit is no sign of more
		w.size = min(w.size+1, w.workers)
	}
	w.limited = limited
	w.polling--
	for range min(w.size-w.polling, 2) { // this turn's place, and the one that it may have added
		w.changed.Signal()
	}
}
