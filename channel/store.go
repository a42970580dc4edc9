package channel

import (
	"context"
	"errors"
	"time"

	"github.com/spoolraft/spoolraft/fsm"
)

// Claim names an owner's claim of a key in a channel's name.
type Claim struct {
	Channel string
	Key     fsm.Fingerprint
	Owner   fsm.Owner
	// SettledAs is the owner that a settle stores in place of Owner, unless it is zero.
	SettledAs fsm.Owner

	recurs bool // its owner comes again, as a record does that failed
}

// Terms say how long a claim counts.
type Terms struct {
	Window time.Duration // for which the key is remembered
	Lapse  time.Duration // after which others may take a claim that was not settled
}

// Verdict is what a store says of a claim.
type Verdict uint8

// The verdicts.
const (
	Claimed   Verdict = 1
	Duplicate Verdict = 2 // the key is settled
	InFlight  Verdict = 3 // another owner has it
)

// Decision is a verdict, and for InFlight how long until the other claim lapses.
type Decision struct {
	Verdict    Verdict
	RetryAfter time.Duration
	Holder     fsm.Owner // of a Duplicate or InFlight key; zero if the store does not say
	Lapsed     bool      // a lookup found another owner's lapsed claim; not every store reports it
}

// ErrClaimLost says that a settle or release changed nothing, since the claim is
// not its owner's, or not any more.
var ErrClaimLost = errors.New("the claim no longer belongs to its owner")

// errRemoved says that the channel is gone, of which its node has yet to hear.
var errRemoved = errors.New("the channel was deleted")

// Store remembers claims. Every operation is atomic, and compares owners. An
// error other than [ErrClaimLost] means that the store can't answer; the
// operation may have happened nonetheless, unless it is [fsm.ErrNotApplied].
type Store interface {
	Claim(ctx context.Context, c Claim, t Terms) (Decision, error)
	// Settle keeps the key for a window from now.
	Settle(ctx context.Context, c Claim, window time.Duration) error
	// Release frees the key, unless it is settled.
	Release(ctx context.Context, c Claim) error
}

// ReadableStore is a store that can be checked without a change. A channel needs that of the
// stores that it has left.
type ReadableStore interface {
	Store
	// Lookup returns the decision that a claim would get.
	Lookup(ctx context.Context, c Claim) (Decision, error)
}

// EvictingStore is a store that may drop keys before their window ends.
type EvictingStore interface {
	Store
	// Evictions returns an error only if the store does not respond.
	Evictions(ctx context.Context) (Evictions, error)
}

// Evictions is a store's report about keys that it drops to free memory.
type Evictions struct {
	Possible bool   // the store is configured to evict
	Total    uint64 // evicted keys of any application, since the store started
	Warning  string // what an operator should change; "" for nothing
}

// Message is what an enqueue step appends.
type Message struct {
	EnqueueStep
	Body     []byte
	Envelope fsm.Envelope // the group and attributes
}

// AtomicStore is a store beside the queues: it claims, appends and settles at
// once, or does nothing of it. The error is exactly one of [fsm.ErrNotApplied],
// [fsm.ErrUnknown] and [fsm.ErrClosed], wrapped, or a [*StepError].
type AtomicStore interface {
	Store
	ClaimAndAppend(ctx context.Context, c Claim, t Terms, m Message) (Decision, error)
}
