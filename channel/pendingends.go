package channel

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/internal/sleep"
)

const (
	lastEndRetry = 500 * time.Millisecond
	// maxPendingEnds limits how many deduplication keys a channel queues while its key store is failing. Each
	// queued key waits to be marked as processed or to be released. Keys beyond the limit are not queued, so
	// their reservations in the store expire, and the store forgets them.
	maxPendingEnds  = 10_000
	maxRetryWorkers = 8 // the number of goroutines per channel that retry completing or releasing deduplication keys
)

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
		as = remembered
		matters = ch.terms().Window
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
		over := !ch.env.Now().Before(next.until)
		if !over {
			over = ch.retryEnd(ctx, next)
		}
		if over {
			if next.as != released {
				ch.env.unsettled.Delete(channelKey{next.claim.Channel, next.claim.Key})
			}
			wait = endRetry
			continue
		}
		ch.pendingEnds.putBack(next)
		if !sleep.For(ctx, wait) {
			return
		}
		wait = min(2*wait, lastEndRetry)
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
	_, unsettled := ch.env.unsettled.Load(key)
	needsFallback := unsettled && !over && c.as != released
	if needsFallback && now.settleInCluster(ctx, c.claim) {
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
