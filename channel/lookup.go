package channel

import (
	"context"
	"errors"
	"time"
)

// lapseGrace is how long a delivery waits before it takes over a deduplication key that another delivery
// reserved, but did not record as processed in time. If the store has just recovered from an outage, that
// other delivery may still be trying to record the key. It retries at intervals of up to lastEndRetry, so
// this wait leaves time for several retries.
const lapseGrace = 4 * lastEndRetry

// Lookup returns the decision that a delivery would get if it tried to claim a deduplication key: the key
// is free, already processed, or held by another delivery. Lookup does not claim the key.
type Lookup func(ctx context.Context, c Claim) (Decision, error)

// OtherStores holds functions that look for a deduplication key in stores other than the channel's own.
// The key of a processed delivery can be in a store that the channel used earlier. It can also be in the
// cluster's replicated store, because the channel records a key there as a fallback if its own store fails
// to mark the key as processed. The functions are optional. If one returns an error, the delivery is
// rejected.
type OtherStores struct {
	// Cluster reads the cluster's replicated store. It is called before a delivery claims its key, and again
	// afterwards, so that it can reject a claim in a store that the channel has left meanwhile.
	Cluster Lookup
	// Replica reads this node's copy of the replicated store. It is called only if the channel's store has failed, and
	// its error is ignored.
	Replica Lookup
	// Previous reads the stores that the channel used earlier, within the current deduplication window.
	Previous Lookup
	// Confirmed returns the version of the channel's list of stores in which Cluster last found the channel's
	// own store to be the current one, or 0.
	Confirmed func() uint64
}

// Consult makes the channel look for a delivery's deduplication key in other stores before it reserves the
// key in its own. Call it before the first delivery.
func (ch *Channel) Consult(others OtherStores) { ch.others = others }

// checkElsewhere returns an error if the deduplication key of c is recorded as processed or in flight
// anywhere outside the channel's own store, such as in a store that the channel used earlier.
func (ch *Channel) checkElsewhere(ctx context.Context, c Claim) error {
	d, err := ch.lookUp(ctx, c, ch.lookUpUnsettled, ch.others.Cluster, ch.lookUpInherited, ch.others.Previous)
	switch {
	case err != nil:
		return err
	case d.Verdict != Claimed:
		return ch.refusalOf(c, d)
	case d.Lapsed:
		select {
		case <-time.After(lapseGrace):
		case <-ctx.Done():
			return storeDown(ctx.Err())
		}
	}
	return nil
}

// confirmStore rejects a delivery that has claimed its key in a store that the channel has left meanwhile. A
// repeat may have looked in that store before the claim arrived.
func (ch *Channel) confirmStore(ctx context.Context, c Claim) error {
	d, err := ch.lookUp(ctx, c, ch.others.Cluster)
	if err != nil || d.Verdict == Claimed {
		return err
	}
	return ch.refusalOf(c, d)
}

// adoptKey copies a deduplication key to the channel's current key store, if a store that the channel used
// earlier has recorded the key as processed.
//
// A [Reading], which enqueues the records of a source such as a Kafka partition, checks only the current
// store for duplicates. It calls adoptKey first, so that it does not enqueue a record whose key was
// already processed.
func (ch *Channel) adoptKey(ctx context.Context, c Claim) error {
	d, err := ch.lookUpInherited(ctx, c) // This needs no timeout, which would cost more than the lookup.
	if err == nil && d.Verdict == Claimed && ch.others.Previous != nil {
		d, err = ch.lookUp(ctx, c, ch.others.Previous)
	}
	switch {
	case err != nil || d.Verdict == Claimed:
		return err
	case d.Verdict == InFlight:
		return ch.refusal(d)
	}
	if _, err = settleIn(ctx, ch.store, c, ch.terms().Window); err != nil {
		return storeDown(err)
	}
	return nil
}

// lookUp asks each lookup in turn whether the delivery may take the deduplication key in c. It returns the
// first decision that denies this, or a decision with the verdict [Claimed] if none does. The error is a
// [*Refusal].
func (ch *Channel) lookUp(ctx context.Context, c Claim, lookups ...Lookup) (Decision, error) {
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	lapsed := false
	for _, lookup := range lookups {
		if lookup == nil {
			continue
		}
		d, err := lookup(ctx, c)
		if _, refused := errors.AsType[*Refusal](err); err != nil && !refused {
			ch.storeFailed(err)
			err = storeDown(err)
		}
		if err != nil || d.Verdict != Claimed {
			return d, err
		}
		lapsed = lapsed || d.Lapsed
	}
	return Decision{Verdict: Claimed, Lapsed: lapsed}, nil
}

// settleInCluster marks a deduplication key as processed in the replicated store, after the channel's own
// store has failed to do so. It reports whether every node will now find the key.
func (ch *Channel) settleInCluster(ctx context.Context, c Claim) bool {
	cluster := ch.env.Replicated
	if cluster == nil || cluster == ch.store || ch.others.Cluster == nil {
		return false
	}
	done, _ := settleIn(ctx, cluster, c, ch.terms().Window)
	return done
}

// settleIn records a deduplication key as processed in the store s, by claiming the key and then
// completing the claim. It reports whether s now has the key as processed, which includes the case that it
// already did.
func settleIn(ctx context.Context, s Store, c Claim, window time.Duration) (done bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	d, err := s.Claim(ctx, c, Terms{Window: window, Lapse: lapseMargin})
	if err != nil || d.Verdict != Claimed {
		return d.Verdict == Duplicate, err
	}
	err = s.Settle(ctx, c, window)
	return err == nil, err
}
