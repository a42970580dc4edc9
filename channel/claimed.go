package channel

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"github.com/spoolraft/spoolraft/fsm"
)

const (
	// storeTimeout bounds what a delivery waits for its store, once at a time.
	storeTimeout = 5 * time.Second
	endRetry     = 50 * time.Millisecond
	lastEndRetry = 500 * time.Millisecond
	// maxUnended bounds the ends of claims that wait for their store. Beyond it claims
	// lapse, and keys are forgotten.
	maxUnended = 10_000
	maxTellers = 8 // of a channel, that tell its store of them at once
)

// processClaimed runs the workflow between a claim and its end.
func (ch *Channel) processClaimed(ctx context.Context, c Claim, l *load) error {
	decision, mayHold, err := ch.claim(ctx, c)
	switch {
	case errors.Is(err, errRemoved):
		return NotFound()
	case err != nil && ch.config.Deduplication.Deny:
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
	done := false
	defer func() {
		if !done { // also where a step panics
			_ = ch.end(ctx, c, released, storeTimeout)
		}
	}()
	err = ch.process(ctx, l, 0)
	if done = err == nil; !done {
		return err
	}
	if err = ch.end(ctx, l.completed(c), settled, lapseMargin); err != nil && ch.config.Deduplication.Deny {
		return unconfirmed(err)
	}
	return nil
}

// processUnchecked runs the workflow although the store did not answer. As soon as it
// does, it learns of what succeeded, so that a repeat runs only while it has to.
func (ch *Channel) processUnchecked(ctx context.Context, c Claim, mayHold bool, l *load) error {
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

// claim claims the key. Where its outcome is unknown it is asked for again, which the
// owner may: mostly a leader has just died. After an error the claim may hold or not.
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

// ending is what becomes of a claim.
type ending uint8

const (
	released   ending = iota
	settled           // the delivery succeeded
	remembered        // it succeeded without a claim, so the key must be claimed before it is settled
)

// end settles or releases a claim, also when the delivery's time is over. Both can be
// repeated, and are while the store does not answer, as when its leader has just died.
// The delivery waits for that no longer than it is told.
func (ch *Channel) end(ctx context.Context, c Claim, as ending, within time.Duration) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), within)
	defer cancel()
	for {
		over, err := ch.tryEnd(ctx, c, as)
		switch {
		case over && err != nil:
			ch.observe(EventLost)
			return err
		case over:
			return nil
		case errors.Is(err, ErrClaimLost) && as == settled: // the work is done, so claim the key again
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
		if errors.Is(err, ErrClaimLost) { // a repeat has the key now, and may release it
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

// tryEnd reports whether nothing is left to do for a claim. That can come with an error, if
// there was no claim to release or the store is closed.
func (ch *Channel) tryEnd(ctx context.Context, c Claim, as ending) (over bool, err error) {
	if as == remembered {
		d, err := ch.store.Claim(ctx, c, ch.terms())
		switch {
		case err != nil:
			return errors.Is(err, errRemoved) || errors.Is(err, fsm.ErrClosed), err
		case d.Verdict == Duplicate:
			return true, nil
		case d.Verdict == InFlight: // with a repeat that may fail, and free the key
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

// unended are the ends of claims that their store has yet to hear of.
type unended struct {
	mu      sync.Mutex
	waiting []unendedClaim
	tellers int
}

type unendedClaim struct {
	claim Claim
	as    ending
	until time.Time // from then on it makes no difference
}

// endLater has the store told of a claim's end as soon as it answers. It leaves a claim
// whose owner comes again: by then a release could free the key under its next attempt.
func (ch *Channel) endLater(c Claim, as ending) {
	if c.recurs && as == released {
		return
	}
	matters := ch.terms().Lapse
	if as != released {
		as, matters = remembered, ch.terms().Window // it may have lost the claim by then
	}
	u := &ch.unended
	u.mu.Lock()
	defer u.mu.Unlock()
	if len(u.waiting) >= maxUnended {
		return
	}
	if as != released {
		ch.env.unsettled.Store(channelKey{c.Channel, c.Key}, cmp.Or(c.SettledAs, c.Owner))
	}
	u.waiting = append(u.waiting, unendedClaim{c, as, ch.env.Now().Add(matters)})
	if u.tellers < maxTellers {
		u.tellers++
		ch.env.Later(ch.tellEnds)
	}
}

// tellEnds works off what waits, beside others that do.
func (ch *Channel) tellEnds(ctx context.Context) {
	for wait := endRetry; ; {
		next, ok := ch.unended.take()
		if !ok {
			return
		}
		if !ch.env.Now().Before(next.until) || ch.tellEnd(ctx, next) {
			if next.as != released {
				ch.env.unsettled.Delete(channelKey{next.claim.Channel, next.claim.Key})
			}
			wait = endRetry
			continue
		}
		ch.unended.putBack(next)
		select {
		case <-time.After(wait):
			wait = min(2*wait, lastEndRetry)
		case <-ctx.Done():
			return
		}
	}
}

// tellEnd reports whether there is no more to tell of a claim. By now the channel may be
// configured anew, and its store another one: that is where a repeat is looked up.
func (ch *Channel) tellEnd(ctx context.Context, c unendedClaim) (over bool) {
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
	if errors.Is(err, fsm.ErrClosed) { // its node ends, unless the store was replaced just now
		next, _ := ch.env.Channel(ch.name)
		return next == now
	}
	return over
}

// take returns the next end. If there is none, the calling worker must exit.
func (u *unended) take() (next unendedClaim, ok bool) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if len(u.waiting) > 0 {
		next, u.waiting = u.waiting[0], u.waiting[1:]
		return next, true
	}
	u.waiting = nil
	u.tellers--
	return unendedClaim{}, false
}

// putBack has an end wait behind the others, which it may have nothing to do with.
func (u *unended) putBack(c unendedClaim) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.waiting = append(u.waiting, c)
}
