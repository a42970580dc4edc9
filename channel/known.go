package channel

import (
	"context"

	"github.com/spoolraft/spoolraft/fsm"
)

// This file holds what a node knows about a key although the channel's store may not.

// run is a delivery whose steps are running.
type run struct {
	owner   fsm.Owner
	claimed bool // whether the store has given it the key
}

// beginRun rejects a delivery if this node has run its key, or is running it, without the store having decided between the
// two. Otherwise the caller must call end once it has recorded the outcome.
func (ch *Channel) beginRun(ctx context.Context, c Claim, claimed bool) (end func(), refusal error) {
	key, own := channelKey{c.Channel, c.Key}, &run{c.Owner, claimed}
	stored, isSecond := ch.env.running.LoadOrStore(key, own)
	first := stored.(*run)
	storeHasDecided := first.claimed && claimed
	if isSecond && !storeHasDecided {
		return nil, ch.refusalOf(c, Decision{Verdict: InFlight, RetryAfter: ch.config.Timeout, Holder: first.owner})
	}
	end = func() { ch.env.running.CompareAndDelete(key, own) }
	if d, _ := ch.lookUpUnsettled(ctx, c); d.Verdict != Claimed {
		end()
		return nil, ch.refusalOf(c, d)
	}
	return end, nil
}

// beginUncheckedRun is like [Channel.beginRun] for a delivery without a claim. It also consults this node's copy of the replicated store.
func (ch *Channel) beginUncheckedRun(ctx context.Context, c Claim) (end func(), refusal error) {
	if replica := ch.others.Replica; replica != nil {
		d, err := replica(ctx, c)
		if err == nil && d.Verdict != Claimed {
			return nil, ch.refusalOf(c, d)
		}
	}
	return ch.beginRun(ctx, c, false)
}

// channelKey identifies a key among those of all channels.
type channelKey struct {
	channel string
	key     fsm.Fingerprint
}

// lookUpUnsettled reports a duplicate if a delivery with this deduplication key succeeded on this node,
// but the store has not yet recorded that success.
func (ch *Channel) lookUpUnsettled(_ context.Context, c Claim) (Decision, error) {
	if holder, ok := ch.env.unsettled.Load(channelKey{c.Channel, c.Key}); ok {
		return Decision{Verdict: Duplicate, Holder: holder.(fsm.Owner)}, nil
	}
	return Decision{Verdict: Claimed}, nil
}
