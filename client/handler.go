package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"
)

// ErrSettled is returned by a handler that has settled its delivery itself, for example
// with [Client.AckAndSend].
var ErrSettled = errors.New("the delivery is already settled")

// ErrLeaseLost is the cause of a handler's cancellation if its lease has ended. Another
// consumer may have the message by now.
var ErrLeaseLost = errors.New("the lease was lost, so the message may be delivered again")

// ErrHandlerTimeout is the cause of a handler's cancellation after [Consumer.Timeout].
var ErrHandlerTimeout = errors.New("the handler timed out")

// Permanent marks a handler's error as one that retrying cannot fix. The message fails at
// once, and moves to the dead-letter queue if there is one. Permanent(nil) is nil.
func Permanent(err error) error {
	if err == nil {
		return nil
	}
	return permanentError{err}
}

type permanentError struct{ error }

func (e permanentError) Unwrap() error { return e.error }

// isDuplicate reports whether a handler's error only says that the successor of its message is stored already.
func isDuplicate(d *Delivery, err error) bool {
	e, ok := errors.AsType[*Error](err)
	_, permanent := errors.AsType[permanentError](err)
	return ok && !permanent && e != nil && e.lease == d.Lease
}

func failureReason(err error) string {
	if p, ok := errors.AsType[*panicError](err); ok {
		return fmt.Sprintf("panic: %v", p.value)
	}
	return fmt.Sprint(err) // Unlike err.Error, fmt.Sprint does not panic if err holds a nil pointer.
}

// handle runs the handler, and calls conclude once with its error. If the consumer abandons the handler after its
// timeout, or when the time allowed for a shutdown runs out, another goroutine makes that call. Losing the lease only
// cancels the handler's context: the worker still waits for the handler to return.
func (r *consumerRun) handle(l *keptLease, conclude func(error)) {
	ctx, cancel := context.WithCancel(l.ctx)
	waiting := r.waiting
	if r.Timeout > 0 {
		timeout := time.Now().Add(r.Timeout)
		var stopTimeout, stopWaiting context.CancelFunc
		ctx, stopTimeout = context.WithDeadlineCause(ctx, timeout, ErrHandlerTimeout)
		defer stopTimeout()
		waiting, stopWaiting = context.WithDeadline(waiting, timeout.Add(r.abandonAfter()))
		defer stopWaiting()
	}
	end := func(err error) {
		if err != nil && errors.Is(context.Cause(ctx), ErrHandlerTimeout) && !errors.Is(err, ErrHandlerTimeout) {
			err = fmt.Errorf("%w after %v: %w", ErrHandlerTimeout, r.Timeout, err)
		}
		cancel()
		conclude(err)
	}
	keep := context.AfterFunc(waiting, func() { end(fmt.Errorf("the handler %w", errAbandoned)) })

	own := *l.delivery // The handler gets a copy, because an abandoned handler keeps running and may still modify its delivery.
	var returned error
	guard("the handler", func() {
		returned = r.handleThrough(ctx, waiting, r.Client.config.Middleware, &own)
		// The methods of the returned error are the user's code too, and may panic. Call them once here, where
		// guard recovers the panic.
		if returned != nil {
			_, _ = errors.Is(returned, errExited), failureReason(returned)
		}
	}, func(failure error) {
		if failure != nil {
			returned = failure
		}
		if keep() {
			end(returned)
		}
	})
}

func (c *Consumer) abandonAfter() time.Duration { return cmp.Or(c.AbandonAfter, defaultAbandonAfter) }

const (
	maxDefaultBackoff = 5 * time.Minute
	longestDelay      = 7 * 24 * time.Hour // the longest delay that the server accepts
)

// backoff returns the delay before a retry. The second result reports whether [Consumer.Backoff] chose the
// delay.
func (r *consumerRun) backoff(d *Delivery, cause error) (_ time.Duration, own bool) {
	if r.Backoff != nil {
		ctx, cancel := context.WithTimeout(context.Background(), callbackWait)
		defer cancel()
		var delay time.Duration
		err := isolate(ctx, "it", func() { delay = r.Backoff(new(*d), cause) })
		if err == nil {
			return min(delay, longestDelay), true
		}
		r.reportLater(d, fmt.Errorf("the message is retried as if there were no Backoff function, which failed: %w", err))
	}
	return defaultBackoff(d.Retries), false
}

// defaultBackoff returns a random delay between half of a limit and the limit. The limit is
// 2^retries seconds, up to maxDefaultBackoff.
func defaultBackoff(retries int) time.Duration {
	limit := min(time.Second<<min(uint(retries), 16), maxDefaultBackoff)
	return limit - rand.N(limit/2)
}
