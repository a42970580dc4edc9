package kafka

import "context"

// turns is a fair semaphore, because a Go channel serves its waiters in order. It keeps a busy
// partition from starving the others if there are more partitions than the concurrency limit
// allows. A nil value has no limit.
type turns chan struct{}

func newTurns(concurrency int) turns {
	if concurrency == 0 {
		return nil
	}
	return make(turns, concurrency)
}

// take waits for the caller's turn, which lasts until give. It reports false if ctx ends first.
func (t turns) take(ctx context.Context) bool {
	if t == nil || ctx.Err() != nil {
		return ctx.Err() == nil
	}
	select {
	case t <- struct{}{}:
		return true
	case <-ctx.Done():
		return false
	}
}

func (t turns) give() {
	if t != nil {
		<-t
	}
}
