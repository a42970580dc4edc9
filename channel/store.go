package channel

import (
	"context"
	"errors"
	"time"

	"github.com/spoolraft/spoolraft/fsm"
)

// Claim identifies an owner's claim on one of a channel's deduplication keys. The owner is a delivery,
// which holds the key while the channel processes that delivery.
type Claim struct {
	Channel string
	Key     fsm.Fingerprint
	Owner   fsm.Owner
	// SettledAs, if it is not zero, replaces Owner in the store when the key is recorded as processed. The
	// channel uses it to store a delivery's final 4xx status with the key, so that a duplicate gets the same
	// status.
	SettledAs fsm.Owner

	recurs bool // whether retries of the delivery reuse this Owner, as the retries of a Kafka record do

	storesVersion uint64 // see [fsm.Command.StoresVersion]
}

// Terms are the durations that apply when a delivery claims a deduplication key.
type Terms struct {
	Window time.Duration // how long the store remembers the key
	Lapse  time.Duration // how long until another owner may take over a key whose processing has not finished
}

// Verdict is a store's response to an attempt to claim a key.
type Verdict uint8

// These are the verdicts.
const (
	Claimed   Verdict = 1
	Duplicate Verdict = 2 // a delivery with this key was already processed
	InFlight  Verdict = 3 // another owner holds the key
)

// Decision is a store's response to an attempt to claim a deduplication key. If the verdict is InFlight,
// another delivery holds the key, and RetryAfter is the time until its hold expires.
type Decision struct {
	Verdict    Verdict
	RetryAfter time.Duration
	Holder     fsm.Owner // the key's owner if the verdict is Duplicate or InFlight; zero if the store does not report it
	// Lapsed is set if [ReadableStore.Lookup] found that another owner had claimed the key but did not finish
	// in time. Not every store reports this.
	Lapsed bool
}

// ErrClaimLost means that an attempt to mark a deduplication key as processed, or to release it, changed
// nothing, because the given owner does not hold the key.
var ErrClaimLost = errors.New("the claim no longer belongs to its owner")

// errRemoved means that the channel has been deleted, although this node still runs it.
var errRemoved = errors.New("the channel was deleted")

const errStoreChanged fsm.NotAppliedError = "the channel is switching to another key store"

// Store keeps the deduplication keys of channels. A delivery claims a key, which makes it the key's owner,
// and later marks the key as processed or releases it. Every operation is atomic and compares the caller's
// owner with the stored one. An error other than [ErrClaimLost] means that the store is unavailable. The
// operation may still have taken effect, unless the error is [fsm.ErrNotApplied].
type Store interface {
	Claim(ctx context.Context, c Claim, t Terms) (Decision, error)
	// Settle marks the claimed key as processed, and keeps it for the given window, counted from now.
	Settle(ctx context.Context, c Claim, window time.Duration) error
	// Release frees the key, unless Settle has marked it as processed.
	Release(ctx context.Context, c Claim) error
}

// ReadableStore is a store that can look up a key without changing it. A channel that has switched stores
// uses this ability to look for keys in its previous stores.
type ReadableStore interface {
	Store
	// Lookup returns the decision that [Store.Claim] would make for c, without claiming the deduplication key.
	Lookup(ctx context.Context, c Claim) (Decision, error)
}

// EvictingStore is a store that may drop keys before their window ends.
type EvictingStore interface {
	Store
	// Evictions returns the store's current report. It returns an error only if the store does not respond.
	Evictions(ctx context.Context) (Evictions, error)
}

// Evictions is a store's report about keys that it drops to free memory.
type Evictions struct {
	Possible bool   // the store is configured to evict
	Total    uint64 // evicted keys of any application, since the store started
	Warning  string // what an operator should change; "" for nothing
}

// Message is a message that a channel's pipeline sends to a queue or topic, as the embedded EnqueueStep
// configures.
type Message struct {
	EnqueueStep
	Body     []byte
	Envelope fsm.Envelope // the attributes, the group and the tenant
}

// fill copies the message and its target into a command.
func (m *Message) fill(c *fsm.Command) {
	c.Spool, c.Queue, c.Topic = m.Spool, m.Queue, m.Topic
	c.Payload, c.Envelope, c.DelaySeconds = string(m.Body), m.Envelope, m.DelaySeconds
}

// atomicStore is a store of deduplication keys that shares its state with the queues. It can reserve a
// key, append a message and mark the key as processed in one atomic operation. The error of ClaimAndAppend
// is a [*StepError], or wraps exactly one of [fsm.ErrNotApplied], [fsm.ErrUnknown] and [fsm.ErrClosed].
type atomicStore interface {
	Store
	ClaimAndAppend(ctx context.Context, c Claim, t Terms, m Message) (Decision, error)
}
