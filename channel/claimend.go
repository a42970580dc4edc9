package channel

import (
	"context"
	"errors"
	"time"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/fsm/permit"
	"github.com/spoolraft/spoolraft/internal/sleep"
)

// A claim ends in up to two stages. [Channel.end] tries while the delivery waits. What it cannot finish goes to
// [Channel.endLater], which keeps trying in the background (pendingends.go). Both make each attempt with [Channel.tryEnd].

// endRetry is the pause after the first failed attempt to end a claim.
const endRetry = 50 * time.Millisecond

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
		if over {
			if err != nil {
				ch.observe(EventLost)
			}
			return err
		}
		claimLost := errors.Is(err, ErrClaimLost)
		if claimLost && as == settled {
			// The workflow has succeeded, but this delivery no longer holds its deduplication key. Take the key again,
			// so that it can be recorded as processed.
			ch.observe(EventLost)
			as = remembered
			continue
		}
		if !claimLost {
			ch.storeFailed(err)
		}
		if as != released && ch.settleInCluster(ctx, c) {
			ch.endLater(c, as)
			return nil
		}
		// If the claim is lost, a duplicate delivery holds the key now. Retry in the background, in case that delivery
		// fails and releases the key.
		if claimLost || !sleep.For(ctx, endRetry) {
			ch.endLater(c, as)
			return err
		}
	}
}

// tryEnd makes one attempt to end a delivery's claim on its deduplication key, by recording the key as
// processed or by releasing it. The result named over is true if no further attempt is needed. It can be
// true together with an error, for example if there was no claim to release or the store is closed.
func (ch *Channel) tryEnd(ctx context.Context, c Claim, as ending) (over bool, err error) {
	switch as {
	case released:
		return ch.tryRelease(ctx, c)
	case settled:
		return ch.trySettle(ctx, c)
	}
	return ch.tryRemember(ctx, c)
}

func (ch *Channel) tryRelease(ctx context.Context, c Claim) (over bool, err error) {
	err = ch.store.Release(ctx, c)
	if err != nil {
		return errors.Is(err, ErrClaimLost) || errors.Is(err, fsm.ErrClosed), err
	}
	ch.observe(EventReleased)
	return true, nil
}

func (ch *Channel) trySettle(ctx context.Context, c Claim) (over bool, err error) {
	err = ch.store.Settle(ctx, c, ch.config.Deduplication.Window)
	if err != nil {
		return errors.Is(err, fsm.ErrClosed), err
	}
	ch.observe(EventSettled)
	return true, nil
}

func (ch *Channel) tryRemember(ctx context.Context, c Claim) (over bool, err error) {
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
	return ch.trySettle(ctx, c)
}
