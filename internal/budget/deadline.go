package budget

import (
	"context"
	"sync/atomic"
	"time"
)

// Deadline ends the waits of a request that has not started yet. The zero value allows no wait.
type Deadline struct {
	At time.Time
	// Left is closed if the client leaves, which ends a wait from LeftFrom on. A client that has only closed its
	// sending side looks the same, so LeftFrom gives it time to be served.
	Left     <-chan struct{}
	LeftFrom time.Time
	// Waited is how long the client has tried before. It moves the request ahead among those of its owner in a [Pool].
	Waited time.Duration
}

// Within returns the deadline for a wait that depends on no client.
func Within(timeout time.Duration) Deadline { return Deadline{At: time.Now().Add(timeout)} }

// Await waits until done or canceled is closed, and reports false if the deadline ends the wait first.
func (d Deadline) Await(done, canceled <-chan struct{}) bool {
	if d.Left != nil && d.LeftFrom.Before(d.At) && awaitUntil(d.LeftFrom, nil, done, canceled) {
		return true
	}
	return awaitUntil(d.At, d.Left, done, canceled)
}

func awaitUntil(at time.Time, left, done, canceled <-chan struct{}) bool {
	timer := time.NewTimer(time.Until(at))
	defer timer.Stop()
	select {
	case <-done:
		return true
	case <-canceled:
		return true
	case <-left:
		return false
	case <-timer.C:
		return false
	}
}

// Passed reports whether a wait would end at once.
func (d Deadline) Passed() bool {
	now := time.Now()
	select {
	case <-d.Left:
		return !now.Before(d.At) || !now.Before(d.LeftFrom)
	default:
		return !now.Before(d.At)
	}
}

// Admission carries a request's deadline to the first call that may store something for it. The request has started by
// the time of any later call, which is therefore carried out.
type Admission struct {
	Deadline
	taken atomic.Bool
}

type admissionKey struct{}

// WithAdmission returns a context for the commands of a request.
func WithAdmission(ctx context.Context, a *Admission) context.Context {
	return context.WithValue(ctx, admissionKey{}, a)
}

// TakeDeadline returns the deadline of the context's admission to its first caller, and otherwise nil.
func TakeDeadline(ctx context.Context) *Deadline {
	a, ok := ctx.Value(admissionKey{}).(*Admission)
	if !ok || !a.taken.CompareAndSwap(false, true) {
		return nil
	}
	return &a.Deadline
}
