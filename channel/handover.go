package channel

import (
	"context"
	"time"
)

// handOverBatch is how many keys [Channel.HandOver] reads from the memory store at once.
const handOverBatch = 1_000

// inherits reports whether this process's memory store may still hold deduplication keys from before the
// channel switched to another store.
func (ch *Channel) inherits() bool {
	return ch.env.Memory != nil && ch.store != nil && ch.store != Store(ch.env.Memory)
}

// lookUpInherited looks up a deduplication key in this process's memory store, which the channel may have
// used before it switched stores. The key can still be there, because [Channel.HandOver] moves keys to the
// current store gradually.
func (ch *Channel) lookUpInherited(ctx context.Context, c Claim) (Decision, error) {
	if !ch.inherits() {
		return Decision{Verdict: Claimed}, nil
	}
	return ch.env.Memory.Lookup(ctx, c)
}

// HandOver moves the channel's deduplication keys from the in-process store [Env.Memory], which the
// channel used earlier, to its current store. It returns when no key is left, the channel is replaced, or
// ctx ends.
func (ch *Channel) HandOver(ctx context.Context) {
	for ch.inherits() && ctx.Err() == nil {
		keys, more := ch.env.Memory.settledKeys(ch.name, handOverBatch)
		if now, _ := ch.env.Channel(ch.name); now != ch || len(keys) == 0 && !more {
			return
		}
		moved := 0
		for _, k := range keys {
			done, err := settleIn(ctx, ch.store, k.claim, (k.left + time.Second - 1).Truncate(time.Second))
			if err != nil {
				break
			}
			if done {
				ch.env.Memory.drop(k.claim)
				moved++
			}
		}
		if moved == 0 {
			// Wait before trying again. Either the store is failing, or the remaining keys belong to running
			// deliveries. A key is moved from memory to the store only after its delivery has succeeded.
			select {
			case <-time.After(lastEndRetry):
			case <-ctx.Done():
			}
		}
	}
}
