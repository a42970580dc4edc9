package raftview

import (
	"context"
	"time"
)

// LeaderRetry is the shortest pause before another attempt that needs a serving leader.
const LeaderRetry = 20 * time.Millisecond

// Backoff paces the retries of a rejected request. Most such requests are waiting for a new leader, and
// are woken as soon as the leader changes. The pause can therefore grow, so that thousands of waiting
// requests do not poll often.
type Backoff struct{ pause time.Duration }

// NewBackoff returns the backoff for a request that has not been retried yet.
func NewBackoff() Backoff { return Backoff{pause: LeaderRetry} }

const maxRetryPause = 500 * time.Millisecond

// Wait blocks until the given channel is closed or the pause has passed. In the latter case it doubles the
// next pause. It reports false if ctx ends first.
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
