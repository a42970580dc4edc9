package client

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"
)

// minFailoverAfter is the minimum timeout of an attempt to renew a lease or to end it (with an ack, for
// example), even if the lease is very short.
const minFailoverAfter = 500 * time.Millisecond

// keptLease is a lease that a consumer renews in the background. The renewals stop when the consumer ends
// the lease with [keptLease.settle], for example by an ack, or calls [keptLease.close].
type keptLease struct {
	run      *consumerRun // nil in a [TestSpool], which renews nothing
	delivery *Delivery
	client   *Client

	ctx    context.Context // ends when the lease is lost, or when a stopping consumer's drain deadline passes
	cancel context.CancelCauseFunc

	// confirmed is nil unless the lease is in doubt. It then gets a value after each timely renewal.
	confirmed chan struct{}

	foundNoRoom atomic.Bool // whether the handler's ack-and-send was refused because the spool or a node is full

	result atomic.Pointer[[]byte] // what the handler has returned, or nil

	counts bool // whether its renewals make a last attempt count; [renewer.round] protects it

	started  atomic.Pointer[time.Time] // when the handler started, or nil
	warnedAt time.Duration             // how long the handler had run at the latest warning; only the renewer uses it

	mu       sync.Mutex
	settling int  // the handler's own settlements that are in flight
	settled  bool // whether one of them has succeeded
	ended    bool // whether a node has said that the lease is gone
}

// leaseKey is the context key of a handler's *keptLease.
type leaseKey struct{}

// beginSettlement records an operation of the application on a lease. If that is a handler's own settlement, a renewal
// that finds the lease gone does not cancel the handler before end is called, nor afterwards if the operation has succeeded.
func (c *Client) beginSettlement(ctx context.Context, lease string, op Op) (end func(succeeded bool)) {
	l := c.settledLease(ctx, lease, op)
	if l == nil {
		return func(bool) {}
	}
	l.update(func() { l.settling++ })
	return func(settled bool) {
		l.update(func() {
			l.settling--
			l.settled = l.settled || settled
		})
		if settled && l.run != nil {
			l.run.renewer.remove(l)
		}
	}
}

// settledLease returns the kept lease that a handler settles with an operation, or nil. Without the handler's context,
// only an ack counts, because another goroutine may release or discard a message in order to stop its handler.
func (c *Client) settledLease(ctx context.Context, lease string, op Op) *keptLease {
	if l, ok := ctx.Value(leaseKey{}).(*keptLease); ok && l.delivery.Lease == lease && op.endsLease() {
		return l
	}
	if op != OpAck {
		return nil
	}
	found, _ := c.kept.Load(lease)
	l, _ := found.(*keptLease)
	return l
}

// leaseGone reports whether a request failed because its lease has ended. The usual error is StaleToken. A
// cluster that was restored from a backup returns InvalidToken for earlier leases instead, or
// SpoolNotFound if the backup lacks their spool.
func leaseGone(err error) bool {
	return errors.Is(err, StaleToken) || errors.Is(err, InvalidToken) || errors.Is(err, SpoolNotFound)
}

// noteLeaseError cancels a handler's context if the handler made a request with its own lease, and err
// shows that the lease has ended.
func noteLeaseError(ctx context.Context, lease string, err error) {
	if l, ok := ctx.Value(leaseKey{}).(*keptLease); ok && lease == l.delivery.Lease && leaseGone(err) {
		l.lose()
	}
}

// failoverWithin returns how long a silent node gets for a request about a lease with so much time left. That
// is a quarter of what remains at the first renewal, which allows four attempts.
func failoverWithin(left time.Duration) time.Duration {
	return min(max(left*2/3/4, minFailoverAfter), failoverAfter)
}

// keepAll begins to renew the leases of one response.
func (r *consumerRun) keepAll(deliveries []*Delivery) (leases []*keptLease) {
	if len(deliveries) == 0 {
		return nil
	}
	attemptTimeout := failoverAfter
	if end := deliveries[0].end; !end.IsZero() {
		attemptTimeout = failoverWithin(time.Until(end))
	}
	c := r.fastFailoverClient(attemptTimeout)
	for _, d := range deliveries {
		leases = append(leases, r.keep(c, d))
	}
	return leases
}

func (r *consumerRun) keep(c *Client, d *Delivery) *keptLease {
	l := &keptLease{run: r, delivery: d, client: c}
	d.kept = l
	d.client = r.Client // All handlers' reports can then share requests.
	l.ctx, l.cancel = context.WithCancelCause(context.WithValue(r.working, leaseKey{}, l))
	if inDoubt := !d.end.IsZero() && d.age >= time.Until(d.end); inDoubt {
		l.confirmed = make(chan struct{}, 1)
	}
	l.client.kept.Store(d.Lease, l)
	r.renewer.add(l)
	return l
}

// update changes what is known about the lease. It cancels the handler if something else has ended the lease.
func (l *keptLease) update(change func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	change()
	if l.ended && l.settling == 0 && !l.settled {
		l.cancel(ErrLeaseLost)
	}
}

func (l *keptLease) lose() { l.update(func() { l.ended = true }) }

func (l *keptLease) lost() bool { return errors.Is(context.Cause(l.ctx), ErrLeaseLost) }

func (l *keptLease) settledByHandler() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.settled
}

// awaitConfirmation returns once the lease is known to hold or to be lost, or when the shutdown begins.
func (l *keptLease) awaitConfirmation() {
	if l.confirmed == nil {
		return
	}
	select {
	case <-l.confirmed:
	case <-l.ctx.Done():
	case <-l.run.receiving.Done():
	}
}

// lossBeforeStart returns the error to report for a lease that has ended before its handler could start.
func (l *keptLease) lossBeforeStart() error {
	if wasInDoubt := l.confirmed != nil; wasInDoubt {
		return errExpiredOnArrival
	}
	return ErrLeaseLost
}

// longWithoutExpiry takes the place of the lease's length in [keptLease.warnIfLong] if the lease never expires.
const longWithoutExpiry = 5 * time.Minute

// warnIfLong logs a handler that has outlasted the length of a lease that was just renewed until end. It does so again
// whenever that time has doubled.
func (l *keptLease) warnIfLong(end time.Time) {
	started := l.started.Load()
	if started == nil {
		return
	}
	length := longWithoutExpiry
	if !end.IsZero() {
		length = time.Until(end)
	}
	running := time.Since(*started)
	if running < max(length, 2*l.warnedAt) {
		return
	}
	l.warnedAt = running
	go l.run.log(slog.LevelWarn, "a handler has been running for longer than its lease, and may hang", "id", l.delivery.ID, "for", running.Round(time.Second).String())
}

// ageOf returns how old the response to a request may be. Only the wall clock runs while the machine is suspended.
func ageOf(requested time.Time) time.Duration {
	return max(time.Since(requested), time.Since(requested.Round(0)))
}

// settle sends the operation s, such as an ack or a nack, for this lease, and retries it after temporary
// errors. Once the lease is lost or the consumer's shutdown deadline passes, settle keeps trying for at
// most settleGrace. Finally it cancels the lease's context and stops renewing the lease.
func (l *keptLease) settle(s Settle) {
	defer l.close()
	ctx, cancel := withGrace(l.ctx, settleGrace)
	defer cancel()
	s.Lease = l.delivery.Lease
	err := l.trySettle(ctx, &s)
	if s.Result != nil && mayYetSucceed(err, 1) {
		l.run.reportLater(l.delivery, fmt.Errorf("the result is not stored yet, so the worker keeps the lease and repeats the ack: %w", err))
	}
	for tries := 1; mayYetSucceed(err, tries) && sleep(ctx, errorPause); tries++ {
		err = l.trySettle(ctx, &s)
	}
	switch {
	case err == nil:
	case !leaseGone(err):
		l.run.report(l.delivery, err)
	// Do not report a lost lease if the server rejected the lease token as stale after an earlier attempt had
	// an unknown outcome. The earlier attempt probably succeeded and ended the lease. The cluster rejects
	// the retry as stale once it has forgotten that result.
	case !errors.Is(err, Unknown) || !errors.Is(err, StaleToken):
		l.run.report(l.delivery, fmt.Errorf("%w: %w", ErrLeaseLost, err))
	}
}

// trySettle makes a settlement. It replaces an ack whose result can never be stored.
func (l *keptLease) trySettle(ctx context.Context, s *Settle) error {
	err := l.client.settleShared(ctx, &l.run.settlements, *s)
	if s.Result == nil {
		return err
	}
	other, isFinal := l.insteadOfResult(err)
	if !isFinal {
		return err
	}
	*s = other
	return l.trySettle(ctx, s)
}

// mayYetSucceed reports whether a settlement that has failed so many times deserves another try.
func mayYetSucceed(err error, tries int) bool {
	return temporary(err) || mayBeFromGateway(err) && tries <= gatewayErrors
}

func (l *keptLease) close() {
	l.cancel(nil)
	l.client.kept.CompareAndDelete(l.delivery.Lease, l)
	l.run.renewer.remove(l)
}
