package client

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"
)

// minFailoverAfter is the least time that a node gets to respond, however short the lease.
const minFailoverAfter = 500 * time.Millisecond

// keptLease is a lease that a consumer renews in the background until settle or close.
type keptLease struct {
	run      *consumerRun
	delivery *Delivery
	client   *Client

	ctx    context.Context // ends when the lease is lost and at the drain deadline
	cancel context.CancelCauseFunc

	stopRenewing func() // returns when no renewal is running

	// The handler's own settlement holds a read lock on settlements while it is in flight. A
	// concurrent renewal may find that this settlement has ended the lease. It then waits for the lock
	// before it cancels the handler's context, so that the settlement still gets its response.
	settlements sync.RWMutex
}

// leaseKey is the context key of a handler's *keptLease.
type leaseKey struct{}

// beginSettlement marks a settlement as in flight if ctx is a handler's context.
func beginSettlement(ctx context.Context) (end func()) {
	l, ok := ctx.Value(leaseKey{}).(*keptLease)
	if !ok {
		return func() {}
	}
	l.settlements.RLock()
	return l.settlements.RUnlock
}

// leaseGone reports whether the error of a request with a lease means that the lease has ended.
// A restored cluster rejects earlier leases as invalid, and may lack their spool.
func leaseGone(err error) bool {
	return errors.Is(err, StaleToken) || errors.Is(err, InvalidToken) || errors.Is(err, SpoolNotFound)
}

// noteLeaseError cancels a handler if its own request has found that its lease is gone.
func noteLeaseError(ctx context.Context, lease string, err error) {
	if l, ok := ctx.Value(leaseKey{}).(*keptLease); ok && lease == l.delivery.Lease && leaseGone(err) {
		go l.loseAfterSettlements()
	}
}

func (r *consumerRun) keep(d *Delivery) *keptLease {
	attemptTimeout := failoverAfter
	if d.left > 0 { // A sixth of the lease allows four attempts between the first renewal and the end of the lease.
		attemptTimeout = min(max(d.left/6, minFailoverAfter), failoverAfter)
	}
	l := &keptLease{run: r, delivery: d, client: r.fastFailoverClient(attemptTimeout)}
	l.ctx, l.cancel = context.WithCancelCause(context.WithValue(r.working, leaseKey{}, l))
	l.stopRenewing = l.startRenewing()
	return l
}

// startRenewing renews the lease whenever a third of its remaining time has passed. Most messages are
// settled before that, so it starts no goroutine until then.
func (l *keptLease) startRenewing() (stop func()) {
	left := l.delivery.left
	if left == 0 {
		return func() {}
	}
	ctx, cancel := context.WithCancel(context.WithoutCancel(l.run.working))
	end, done := time.Now().Add(left), make(chan struct{})
	first := time.AfterFunc(left/3, func() {
		defer close(done)
		for left = l.renewBefore(ctx, end); left > 0; left = l.renewBefore(ctx, end) {
			if end = time.Now().Add(left); !sleep(ctx, left/3) {
				return
			}
		}
	})
	return func() {
		cancel()
		if !first.Stop() {
			<-done
		}
	}
}

// renewBefore tries to renew the lease until it ends. It returns the new remaining time, or 0 if there
// is nothing more to renew.
func (l *keptLease) renewBefore(ctx context.Context, end time.Time) time.Duration {
	leased, cancel := context.WithDeadline(ctx, end)
	defer cancel()
	var leaseFor time.Duration
	if !l.delivery.legacy {
		leaseFor = min(l.run.LeaseFor, longestLease)
	}
	for pause := min(time.Until(end)/4, errorPause); leased.Err() == nil; sleep(leased, pause) {
		_, renewed, err := l.client.renew(leased, l.delivery.Lease, leaseFor)
		if err == nil {
			return renewed
		}
		if leaseGone(err) {
			go l.loseAfterSettlements() // This runs in the background, because close must not wait for an abandoned handler's request.
			return 0
		}
		if ctx.Err() == nil {
			l.run.reportLater(l.delivery, err)
		}
	}
	l.cancel(ErrLeaseLost)
	return 0
}

func (l *keptLease) loseAfterSettlements() {
	l.settlements.Lock()
	defer l.settlements.Unlock()
	l.cancel(ErrLeaseLost)
}

// settle retries a settlement while the lease lasts and the drain deadline allows, and for
// settleGrace after that. It then closes the lease.
func (l *keptLease) settle(s Settle) {
	defer l.close()
	ctx, cancel := withGrace(l.ctx, settleGrace)
	defer cancel()
	s.Lease = l.delivery.Lease
	err := l.run.settler.settle(ctx, l.client, s)
	for temporary(err) && sleep(ctx, errorPause) {
		err = l.run.settler.settle(ctx, l.client, s)
	}
	switch {
	case err == nil:
	case !leaseGone(err):
		l.run.report(l.delivery, err)
	// A stale token after an unknown outcome is not reported. An earlier attempt probably succeeded,
	// on a cluster that does not remember settlements.
	case !errors.Is(err, Unknown) || !errors.Is(err, StaleToken):
		l.run.report(l.delivery, fmt.Errorf("%w: %w", ErrLeaseLost, err))
	}
}

func (l *keptLease) close() {
	l.cancel(nil)
	l.stopRenewing()
}
