package raftview

import (
	"context"
	"time"
)

// LeaderRetry is the shortest pause before another attempt that needs a serving leader.
const LeaderRetry = 20 * time.Millisecond

// Backoff paces the retries of a rejected request. A leader change usually ends the wait, so
// thousands of waiting requests need not poll often.
type Backoff struct{ pause time.Duration }

// NewBackoff returns the backoff for a request that has not been retried yet.
func NewBackoff() Backoff { return Backoff{pause: LeaderRetry} }

const maxRetryPause = 500 * time.Millisecond

// Wait blocks until changed is closed or the pause has passed, and doubles the pause if nothing
// changed. It reports false if ctx ends first.
func (r *Backoff) Wait(ctx context.Context, changed <-chan struct{}) bool {
	timer := time.NewTimer(r.pause)
	defer timer.Stop()
	select {
	case <-changed:
		r.pause = LeaderRetry // Retry soon, because a newly elected leader starts to serve after a moment.
	case <-timer.C:
		r.pause = min(2*r.pause, maxRetryPause)
	case <-ctx.Done():
		return false
	}
	return true
}
