package channel

import (
	"sync"
	"time"
)

// limiter is a token bucket, implemented with the generic cell rate algorithm. fullAt is the
// time at which the bucket is full again. golang.org/x/time/rate cannot replace it, because that
// package refunds no token after the time at which the token was granted.
type limiter struct {
	every time.Duration
	burst int

	mu     sync.Mutex
	fullAt time.Time
}

func newLimiter(r *RateLimit) *limiter {
	if r == nil {
		return nil
	}
	return &limiter{every: time.Second / time.Duration(r.PerSecond), burst: r.Burst}
}

// take takes a token and returns 0, or returns the time until a token is available.
func (l *limiter) take(now time.Time) time.Duration {
	if l == nil {
		return 0
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	next := l.fullAt
	if next.Before(now) {
		next = now
	}
	next = next.Add(l.every)
	if wait := next.Sub(now) - l.every*time.Duration(l.burst); wait > 0 {
		return wait
	}
	l.fullAt = next
	return 0
}

// giveBack returns one token to the rate limiter, for a delivery that should not count toward the limit.
func (l *limiter) giveBack() {
	if l == nil {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.fullAt = l.fullAt.Add(-l.every)
}

// slots is a semaphore that limits concurrent deliveries. A nil value has no limit.
type slots chan struct{}

func newSlots(n int) slots {
	if n == 0 {
		return nil
	}
	return make(slots, n)
}

func (s slots) take() bool {
	if s == nil {
		return true
	}
	select {
	case s <- struct{}{}:
		return true
	default:
		return false
	}
}

func (s slots) give() {
	if s != nil {
		<-s
	}
}
