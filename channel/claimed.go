package channel

import (
	"context"
	"errors"
	"time"

	"github.com/spoolraft/spoolraft/fsm"
)

// storeTimeout limits each wait of a delivery for the store of deduplication keys.
const storeTimeout = 5 * time.Second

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
	if err != nil {
		return err
	}
	done = true
	err = ch.end(ctx, l.completed(c), settled, lapseMargin)
	if err != nil && ch.config.Deduplication.Deny {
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
		timedOut := ctx.Err() != nil || errors.As(err, &slow) && slow.Timeout()
		if !unknown || timedOut {
			break
		}
	}
	return d, mayHold, err
}
