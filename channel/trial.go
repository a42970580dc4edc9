package channel

import (
	"context"
	"errors"
	"time"

	"github.com/spoolraft/spoolraft/fsm"
)

// ErrKeysOfOthers means that the account with which this node logs in to a store may access only the
// deduplication keys of certain channels. The store may still work for those channels.
var ErrKeysOfOthers = errors.New("the store's user may not access the keys of this channel")

// Try tests a store of deduplication keys by claiming keys that belong to no channel, marking them as
// processed and releasing them. A connection test is not enough, because a store that responds can still
// be full or read-only.
func Try(ctx context.Context, s Store, newOwner func() fsm.Owner) error {
	terms := Terms{Window: time.Minute, Lapse: time.Minute}
	claim := func(c Claim, want Verdict) error {
		d, err := s.Claim(ctx, c, terms)
		if err == nil && d.Verdict != want {
			err = errors.New("the store does not keep the keys written to it")
		}
		return err
	}
	kept := Claim{Key: fsm.Fingerprint(newOwner()), Owner: newOwner()}
	freed := Claim{Key: fsm.Fingerprint(newOwner()), Owner: newOwner()}
	for _, step := range []func() error{
		func() error { return claim(kept, Claimed) },
		func() error { return s.Settle(ctx, kept, terms.Window) },
		func() error { return claim(kept, Duplicate) },
		func() error { return claim(freed, Claimed) },
		func() error { return claim(Claim{Key: freed.Key, Owner: kept.Owner}, InFlight) },
		func() error { return s.Release(ctx, freed) },
	} {
		if err := step(); errors.Is(err, ErrKeysOfOthers) {
			// The node's account in the store may access only certain channels' keys. The test keys belong to no
			// channel, so only a real delivery can test the store.
			return nil
		} else if err != nil {
			return err
		}
	}
	return nil
}
