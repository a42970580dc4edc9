package kafka

import "context"

// turns is a semaphore that serves its waiters in order, as every Go channel does. That order keeps a busy
// partition from starving other partitions if there are more partitions than the concurrency limit allows.
// A nil value has no limit.
type turns chan struct{}

func newTurns(concurrency int) turns {
	if concurrency == 0 {
		return nil
	}
	return make(turns, concurrency)
}

// take acquires a slot of the semaphore, which the caller holds until it calls [turns.give]. It reports
// false if ctx ends first.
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
