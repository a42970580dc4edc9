package channel

import (
	"cmp"
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/spoolraft/spoolraft/fsm"
)

// maxKeysInMemory is how many keys a process remembers for a channel.
const maxKeysInMemory = 1_000_000

// errNoCapacity means that the store cannot hold another key.
var errNoCapacity = fmt.Errorf("there is no room for another key (%w)", fsm.ErrNotApplied)

// MemoryStore is a [Store] that keeps the claims on deduplication keys in the process's memory. It loses
// them at exit and shares them with no other node, so it suits only single-node clusters.
type MemoryStore struct {
	now func() time.Time

	mu       sync.Mutex
	channels map[string]map[memoryKey]memoryClaim
}

type memoryKey [16]byte

type memoryClaim struct {
	owner      fsm.Owner
	lapses     time.Time
	windowEnds time.Time
	settled    bool
}

// expired reports whether the store may forget a deduplication key. That requires that the key's window
// has ended, and that the key either was processed or is no longer reserved for its owner.
func (c memoryClaim) expired(now time.Time) bool {
	return !now.Before(c.windowEnds) && (c.settled || !now.Before(c.lapses))
}

// decide returns the decision on other, a new attempt to claim a deduplication key for which the store
// already has the unexpired claim c.
func (c memoryClaim) decide(other Claim, now time.Time) Decision {
	switch {
	case c.settled:
		return Decision{Verdict: Duplicate, Holder: c.owner}
	case c.owner != other.Owner && now.Before(c.lapses):
		return Decision{Verdict: InFlight, RetryAfter: c.lapses.Sub(now), Holder: c.owner}
	}
	return Decision{Verdict: Claimed}
}

// NewMemoryStore returns an empty store that uses the given clock.
func NewMemoryStore(now func() time.Time) *MemoryStore {
	return &MemoryStore{now: now, channels: map[string]map[memoryKey]memoryClaim{}}
}

// Claim implements [Store].
func (s *MemoryStore) Claim(_ context.Context, c Claim, t Terms) (Decision, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := s.now()
	claims := s.channels[c.Channel]
	if claims == nil {
		claims = map[memoryKey]memoryClaim{}
		s.channels[c.Channel] = claims
	}
	was, known := s.live(c, now)
	if known {
		if d := was.decide(c, now); d.Verdict != Claimed {
			return d, nil
		}
	} else if !makeSpace(claims, now) {
		return Decision{}, fmt.Errorf("the process already holds %d keys for the channel: %w", maxKeysInMemory, errNoCapacity)
	}
	claims[memoryKey(c.Key)] = memoryClaim{owner: c.Owner, lapses: now.Add(t.Lapse), windowEnds: now.Add(t.Window)}
	return Decision{Verdict: Claimed}, nil
}

// makeSpace reports whether the map has room for another claim, the record that a deduplication key is
// being processed or has been processed. If the map is full, makeSpace first drops the expired claims.
func makeSpace(claims map[memoryKey]memoryClaim, now time.Time) bool {
	if len(claims) >= maxKeysInMemory {
		for key, c := range claims {
			if c.expired(now) {
				delete(claims, key)
			}
		}
	}
	return len(claims) < maxKeysInMemory
}

// Settle implements [Store].
func (s *MemoryStore) Settle(_ context.Context, c Claim, window time.Duration) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := s.now()
	was, known := s.live(c, now)
	if !known || was.owner != c.Owner {
		return ErrClaimLost
	}
	if !was.settled {
		was.owner, was.settled, was.windowEnds = cmp.Or(c.SettledAs, c.Owner), true, now.Add(window)
		s.channels[c.Channel][memoryKey(c.Key)] = was
	}
	return nil
}

// Release implements [Store].
func (s *MemoryStore) Release(_ context.Context, c Claim) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	was, known := s.live(c, s.now())
	if !known || was.owner != c.Owner || was.settled {
		return ErrClaimLost
	}
	delete(s.channels[c.Channel], memoryKey(c.Key))
	return nil
}

// Forget drops the keys of a deleted channel.
func (s *MemoryStore) Forget(channel string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.channels, channel)
}

// Lookup implements [ReadableStore].
func (s *MemoryStore) Lookup(_ context.Context, c Claim) (Decision, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := s.now()
	if was, known := s.live(c, now); known {
		return was.decide(c, now), nil
	}
	return Decision{Verdict: Claimed}, nil
}

// settledKey is a key whose delivery has been processed, and the time that is left of its deduplication
// window.
type settledKey struct {
	claim Claim
	left  time.Duration
}

// settledKeys returns up to limit deduplication keys that a channel has finished processing, and reports
// whether the channel has further keys. It also deletes the keys it encounters that have expired, or whose
// owner did not finish processing them in time.
func (s *MemoryStore) settledKeys(channel string, limit int) (keys []settledKey, more bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	now, claims := s.now(), s.channels[channel]
	for key, c := range claims {
		switch {
		case len(keys) == limit:
			return keys, true
		case c.expired(now), !c.settled && !now.Before(c.lapses):
			delete(claims, key)
		case c.settled:
			keys = append(keys, settledKey{Claim{Channel: channel, Key: fsm.Fingerprint(key), Owner: c.owner}, c.windowEnds.Sub(now)})
		}
	}
	if len(claims) == 0 {
		delete(s.channels, channel)
	}
	return keys, len(claims) > len(keys)
}

func (s *MemoryStore) drop(c Claim) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.channels[c.Channel], memoryKey(c.Key))
}

// live returns the stored claim on a key, and reports whether it exists and has not expired.
func (s *MemoryStore) live(c Claim, now time.Time) (memoryClaim, bool) {
	was, ok := s.channels[c.Channel][memoryKey(c.Key)]
	return was, ok && !was.expired(now)
}
