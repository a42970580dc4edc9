package channel

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/internal/permit"
)

const (
	// storeTimeout limits each wait of a delivery for the store of deduplication keys.
	storeTimeout = 5 * time.Second
	endRetry     = 50 * time.Millisecond
	lastEndRetry = 500 * time.Millisecond
	// maxPendingEnds limits how many deduplication keys a channel queues while its key store is failing. Each
	// queued key waits to be marked as processed or to be released. Keys beyond the limit are not queued, so
	// their reservations in the store expire, and the store forgets them.
	maxPendingEnds  = 10_000
	maxRetryWorkers = 8 // the number of goroutines per channel that retry completing or releasing deduplication keys
)

// processClaimed reserves (claims) the delivery's deduplication key in the store, and runs the workflow.
// After a success it marks the key as processed, so that repeated deliveries count as duplicates. After a
// failure it releases the key, so that a retry can reserve it.
func (ch *Channel) processClaimed(ctx context.Context, c Claim, l *load) error {
	decision, mayHold, err := ch.claim(ctx, c)
	switch {
	case errors.Is(err, errRemoved):
		return NotFound()
	case err != nil && ch.config.Deduplication.Deny, isWithdrawn(err):
		if mayHold {
			ch.endLater(c, released)
		}
		return storeDown(err)
	case err != nil:
		return ch.processUnchecked(ctx, c, mayHold, l)
	}
	if refusal := ch.refusalOf(c, decision); refusal != nil {
		return refusal
	}
	endRun, err := ch.beginRun(ctx, c, true)
	if err != nil {
		_ = ch.end(ctx, c, released, storeTimeout)
		return err
	}
	defer endRun()
	done := false
	defer func() {
		if !done { // The workflow failed or did not start, or a step panicked.
			_ = ch.end(ctx, c, released, storeTimeout)
		}
	}()
	if err = ch.confirmStore(ctx, c); err != nil {
		return err
	}
	err = ch.process(ctx, l, 0)
	if done = err == nil; !done {
		return err
	}
	if err = ch.end(ctx, l.completed(c), settled, lapseMargin); err != nil && ch.config.Deduplication.Deny {
		return unconfirmed(err)
	}
	return nil
}

// processUnchecked runs the workflow although the attempt to claim the deduplication key has failed, unless this node
// knows the key. If the workflow succeeds, the key is recorded as processed as soon as the store recovers, so that
// duplicates can run only during the outage. The mayHold argument says whether the store may have recorded the claim
// despite the failure.
func (ch *Channel) processUnchecked(ctx context.Context, c Claim, mayHold bool, l *load) error {
	endRun, refusal := ch.beginUncheckedRun(ctx, c)
	if refusal != nil {
		if mayHold {
			ch.endLater(c, released)
		}
		return refusal
	}
	defer endRun()
	ch.observe(EventUnchecked)
	done := false
	defer func() {
		switch {
		case done:
			ch.endLater(l.completed(c), remembered)
		case mayHold:
			ch.endLater(c, released)
		}
	}()
	err := ch.process(ctx, l, 0)
	done = err == nil
	return err
}

// claim claims the delivery's key in the store. If the outcome is unknown, usually because a leader has
// just died, it tries once more. The retry is safe even if the first attempt succeeded, because both have
// the same c.Owner and the store lets an owner claim its own key again. After an error, mayHold reports
// whether the store may have recorded the claim.
func (ch *Channel) claim(ctx context.Context, c Claim) (d Decision, mayHold bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	for range 2 {
		d, err = ch.store.Claim(ctx, c, ch.terms())
		if err == nil || errors.Is(err, errRemoved) {
			return d, false, err
		}
		ch.storeFailed(err)
		unknown := !errors.Is(err, fsm.ErrNotApplied)
		mayHold = mayHold || unknown
		var slow interface{ Timeout() bool }
		if !unknown || ctx.Err() != nil || errors.As(err, &slow) && slow.Timeout() {
			break
		}
	}
	return d, mayHold, err
}

// ending says how a delivery's claim on its deduplication key ends: the key is either released for another
// attempt or recorded as processed.
type ending uint8

const (
	released   ending = iota
	settled           // the delivery succeeded
	remembered        // the delivery succeeded without holding its key, so it must claim the key before marking it as processed
)

// end ends a delivery's claim on a deduplication key. Depending on the "as" argument, it either releases
// the key or records it as processed. It does so even if the delivery's timeout has passed, or its
// permission has been withdrawn.
//
// Both operations are idempotent, so end retries them while the key store fails, for example during an
// election. The "within" argument limits how long end blocks. After that time, the retries continue in the
// background.
func (ch *Channel) end(ctx context.Context, c Claim, as ending, within time.Duration) error {
	ctx, cancel := context.WithTimeout(permit.Without(context.WithoutCancel(ctx)), within)
	defer cancel()
	for {
		over, err := ch.tryEnd(ctx, c, as)
		switch {
		case over && err != nil:
			ch.observe(EventLost)
			return err
		case over:
			return nil
		case errors.Is(err, ErrClaimLost) && as == settled:
			// The workflow has succeeded, but this delivery no longer holds its deduplication key. Take the key again,
			// so that it can be recorded as processed.
			ch.observe(EventLost)
			as = remembered
			continue
		case !errors.Is(err, ErrClaimLost):
			ch.storeFailed(err)
		}
		if as != released && ch.settleInCluster(ctx, c) {
			ch.endLater(c, as)
			return nil
		}
		if errors.Is(err, ErrClaimLost) {
			// A duplicate delivery holds the key now. Retry in the background, in case that delivery fails and
			// releases the key.
			ch.endLater(c, as)
			return err
		}
		select {
		case <-time.After(endRetry):
		case <-ctx.Done():
			ch.endLater(c, as)
			return err
		}
	}
}

// tryEnd makes one attempt to end a delivery's claim on its deduplication key, by recording the key as
// processed or by releasing it. The result named over is true if no further attempt is needed. It can be
// true together with an error, for example if there was no claim to release or the store is closed.
func (ch *Channel) tryEnd(ctx context.Context, c Claim, as ending) (over bool, err error) {
	if as == remembered {
		d, err := ch.store.Claim(ctx, c, ch.terms())
		switch {
		case err != nil:
			return errors.Is(err, errRemoved) || errors.Is(err, fsm.ErrClosed), err
		case d.Verdict == Duplicate:
			return true, nil
		case d.Verdict == InFlight:
			// A duplicate delivery holds the key. Try again later, because it may fail and release the key.
			return false, ErrClaimLost
		}
	}
	event := EventReleased
	if as == released {
		err = ch.store.Release(ctx, c)
	} else {
		event, err = EventSettled, ch.store.Settle(ctx, c, ch.config.Deduplication.Window)
	}
	if err == nil {
		ch.observe(event)
	}
	return err == nil || as == released && errors.Is(err, ErrClaimLost) || errors.Is(err, fsm.ErrClosed), err
}

// pendingEnds queues requests that the deduplication key store has not accepted yet. Each request either
// marks a key as processed or releases it.
type pendingEnds struct {
	mu      sync.Mutex
	waiting []pendingEnd
	workers int
}

type pendingEnd struct {
	claim Claim
	as    ending
	until time.Time // when to stop retrying, because the claim or its deduplication key has expired by then anyway
}

// endLater retries, in the background, the request that ends c, a delivery's hold on a deduplication key.
// That request either records the key as processed or releases it.
//
// endLater does not retry a release if c.recurs is set, as it is for a Kafka record. The next attempt to
// deliver the record takes the key again with the same c.Owner, so a late release would free the key while
// that attempt holds it.
func (ch *Channel) endLater(c Claim, as ending) {
	if c.recurs && as == released {
		return
	}
	matters := ch.terms().Lapse
	if as != released {
		// The store may lose this claim meanwhile, so the retry claims the deduplication key again before marking
		// it as processed.
		as, matters = remembered, ch.terms().Window
	}
	u := &ch.pendingEnds
	u.mu.Lock()
	defer u.mu.Unlock()
	if len(u.waiting) >= maxPendingEnds {
		return
	}
	if as != released {
		ch.env.unsettled.Store(channelKey{c.Channel, c.Key}, cmp.Or(c.SettledAs, c.Owner))
	}
	u.waiting = append(u.waiting, pendingEnd{c, as, ch.env.Now().Add(matters)})
	if u.workers < maxRetryWorkers {
		u.workers++
		ch.env.Later(ch.retryEnds)
	}
}

// retryEnds retries the pending requests that mark a deduplication key as processed or release it, until
// none is left. Several goroutines may run it at once.
func (ch *Channel) retryEnds(ctx context.Context) {
	for wait := endRetry; ; {
		next, ok := ch.pendingEnds.take()
		if !ok {
			return
		}
		if !ch.env.Now().Before(next.until) || ch.retryEnd(ctx, next) {
			if next.as != released {
				ch.env.unsettled.Delete(channelKey{next.claim.Channel, next.claim.Key})
			}
			wait = endRetry
			continue
		}
		ch.pendingEnds.putBack(next)
		select {
		case <-time.After(wait):
			wait = min(2*wait, lastEndRetry)
		case <-ctx.Done():
			return
		}
	}
}

// retryEnd makes one attempt to record a delivery's outcome: it marks the deduplication key as processed
// if the delivery succeeded, and otherwise frees the key. It reports whether no further attempt is needed.
//
// The configuration may have changed since the delivery, so retryEnd uses the channel's current key store,
// in which later deliveries look for duplicates. If that store fails to mark the key as processed,
// retryEnd may mark it in the cluster's replicated state as a fallback.
func (ch *Channel) retryEnd(ctx context.Context, c pendingEnd) (over bool) {
	now, loaded := ch.env.Channel(ch.name)
	if !loaded {
		return false
	}
	if now.config.Deduplication == nil {
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	over, err := now.tryEnd(ctx, c.claim, c.as)
	if errors.Is(err, fsm.ErrClosed) {
		// The node is shutting down, or the key store was just replaced. Try again only if the channel was
		// reloaded.
		next, _ := ch.env.Channel(ch.name)
		return next == now
	}
	key := channelKey{c.claim.Channel, c.claim.Key}
	if _, unsettled := ch.env.unsettled.Load(key); unsettled && !over && c.as != released && now.settleInCluster(ctx, c.claim) {
		ch.env.unsettled.Delete(key) // every node now finds the key in the replicated store
	}
	return over
}

// take returns the next deduplication key that is waiting to be recorded as processed or to be released.
// If there is none, the calling worker must exit.
func (u *pendingEnds) take() (next pendingEnd, ok bool) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if len(u.waiting) > 0 {
		next, u.waiting = u.waiting[0], u.waiting[1:]
		return next, true
	}
	u.waiting = nil
	u.workers--
	return pendingEnd{}, false
}

// putBack moves a pending request to release or complete a deduplication key to the back of the retry
// queue, so that it does not block unrelated requests.
func (u *pendingEnds) putBack(c pendingEnd) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.waiting = append(u.waiting, c)
}
