package channel

import (
	"context"
	"net/http"
	"strings"
	"sync"
	"time"

	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/trace"

	"github.com/spoolraft/spoolraft/fsm"
)

const (
	// A delivery claims its deduplication key before it runs, and settles the key (marks it as processed)
	// afterwards. lapseMargin is added to a channel's timeout to get the time after which an unsettled claim
	// expires. The margin lets a delivery that uses the whole timeout still settle its key.
	lapseMargin  = 10 * time.Second
	maxKeyBytes  = 256
	maxCallDepth = 8
)

// Env holds the dependencies that all channels of a node share.
type Env struct {
	Now      func() time.Time
	NewOwner func() fsm.Owner
	HTTP     *http.Client
	Append   func(ctx context.Context, m Message) error
	// DoAll applies commands in order, in as few log entries as possible.
	DoAll   func(ctx context.Context, cs []fsm.Command) []fsm.Outcome
	Channel func(name string) (*Channel, bool) // finds the channel that a channel_call step delivers to
	// Observe counts an event. Its err argument is set only for EventStoreError. Observe may be nil.
	Observe func(channel string, e Event, err error)
	Tracer  trace.Tracer // nil disables tracing
	// Later runs a function in the background. It is for work that continues after the response to a delivery
	// has been sent. The function must return when its context ends.
	Later func(run func(context.Context))
	// Memory is the store for channels that keep their keys in this process. It may be nil. A channel that has
	// switched to another store still checks the keys that it left here; see [Channel.HandOver].
	Memory *MemoryStore
	// Replicated is the store that keeps deduplication keys in the cluster's replicated state. It may be nil.
	// It also serves as a fallback: if a channel's own store fails to record the key of a successful delivery
	// as processed, the channel records the key here. Only a channel that also looks up its keys in this store
	// (see [OtherStores.Cluster]) uses the fallback.
	Replicated Store
	// Read runs a query at the leader, for the channels that [Channel.LoadedFrom] was called on.
	Read func(ctx context.Context, q fsm.Query) (fsm.QueryResult, error)
	// Confirm is called before each http step, and stops a delivery that is no longer allowed. It may be nil.
	Confirm func(ctx context.Context) error
	// Refresh waits briefly until Channel knows the cluster's current channels. It may be nil.
	Refresh func(ctx context.Context)

	// unsettled records the deliveries that have succeeded, but whose deduplication keys no store has recorded
	// as processed yet. It maps a channelKey to the fsm.Owner of that key. Its entries survive changes to a
	// channel's configuration.
	unsettled sync.Map
	// running maps a channelKey to the *run that has that key.
	running sync.Map
}

// Delivery is a request to a channel, over any transport. The transport supplies the check functions
// Authenticate, CheckOrigin, Read and Admit. A nil check function accepts every delivery.
type Delivery struct {
	Header       http.Header // holds the content type, the trace context and, unless Record is set, the deduplication key
	Record       *Record     // nil for an HTTP delivery
	Body         []byte
	Response     Response // the response's status and headers, which [Channel.Deliver] sets
	Webhook      bool     // true if a signature authenticates the delivery; the channel sets it before it calls Read
	Authenticate func() error
	CheckOrigin  func() error
	Read         func(maxBytes int) error // validates the rest of the request and sets Body, which may have at most maxBytes bytes
	// Admit makes further checks of a signed delivery, once its signature has been verified. For such a
	// delivery, it is called in place of Authenticate.
	Admit func() error
	// Memory, unless it is nil, counts the connections and responses of the steps.
	Memory Memory

	unwrapped []byte // see [signatureForm.eventIn]
}

// event returns the body in which paths are looked up.
func (d *Delivery) event() []byte {
	if d.unwrapped != nil {
		return d.unwrapped
	}
	return d.Body
}

// passedOn returns the body that the first step of the channel's workflow receives.
func (d *Delivery) passedOn() []byte {
	if d.Record != nil && d.Record.Whole != nil {
		return d.Record.Whole
	}
	return d.Body
}

// Channel processes incoming events (deliveries) as its configuration says. It is safe for concurrent use.
type Channel struct {
	name        string
	config      *Config
	store       Store
	env         *Env
	limiter     *limiter
	slots       slots
	pendingEnds pendingEnds
	others      OtherStores
	permit      fsm.Permit // see [Channel.LoadedFrom]
}

// New returns a channel. The store may be nil if the configuration has no deduplication.
func New(name string, c *Config, store Store, env *Env) *Channel {
	return &Channel{name: name, config: c, store: store, env: env, limiter: newLimiter(c.RateLimit), slots: newSlots(c.MaxConcurrency)}
}

// Deliver checks a delivery in this order: rate limit, authentication, origin, validation, memory,
// deduplication, concurrency. It then runs the channel's steps, and returns the body as it is after the last step.
// The error is a [*Refusal], or the error of one of d's check functions.
func (ch *Channel) Deliver(ctx context.Context, d *Delivery) (body []byte, err error) {
	if !trace.SpanContextFromContext(ctx).IsValid() {
		ctx = w3c.Extract(ctx, propagation.HeaderCarrier(d.Header))
	}
	if d.Record != nil {
		var span trace.Span
		ctx, span = ch.startRecord(ctx, d.Record)
		defer func() { endSpan(span, err) }()
	}
	if ch.config.Signature != nil && d.Record == nil {
		if ch.isChallenge(d) {
			return nil, ch.respondToChallenge(d)
		}
		if err := ch.expectSignature(d); err != nil {
			return nil, err
		}
	}
	if err := ch.limitRate(); err != nil {
		return nil, err
	}
	if d.Authenticate != nil {
		if err := d.Authenticate(); err != nil {
			ch.limiter.giveBack() // unauthenticated requests do not count toward the limit
			return nil, err
		}
	}
	if d.CheckOrigin != nil {
		if err := d.CheckOrigin(); err != nil {
			return nil, err
		}
	}
	if d.Read != nil {
		if err := d.Read(ch.config.MaxBodyBytes); err != nil {
			return nil, err
		}
	}
	if err := ch.checkBody(d.passedOn()); err != nil {
		return nil, err
	}
	if response, ok := ch.handshake(d); ok {
		return response, nil
	}
	d.unwrapped = ch.config.Signature.form().eventIn(d)
	// A called channel's step may have passed on a server's response, which stays whole.
	defer func() { d.Response.Empty = ch.config.EmptyResponse && d.Response.Status == 0 }()
	key, err := ch.key(d)
	if err != nil {
		return nil, err
	}
	// A later refusal could follow a step that a retry would repeat, and a later wait would use up the steps' timeout.
	if !d.reserveConnection(ch) {
		return nil, outOfMemory()
	}
	l := ch.newLoad(d, key)
	if d.Record == nil {
		ctx = ch.newPass(l, d).in(ctx)
	} else {
		ctx = ch.newPass(l, nil).in(ctx)
	}
	var c Claim
	if key != "" {
		c = ch.newClaim(d, key)
		if err := ch.checkElsewhere(ctx, c); err != nil {
			return nil, l.refusalIfWithdrawn(err)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, ch.config.Timeout)
	defer cancel()
	switch atomic, ok := ch.store.(atomicStore); {
	case key == "":
		err = ch.process(ctx, l, 0)
	case ok && ch.onlyEnqueues():
		err = ch.appendAtOnce(ctx, atomic, c, l)
	default:
		err = ch.processClaimed(ctx, c, l)
	}
	if codings := l.headers[contentEncoding]; len(codings) > 0 && err == nil {
		d.Response.set(contentEncoding, strings.Join(codings, ", "))
	}
	return l.body, l.refusalIfWithdrawn(err)
}

func (ch *Channel) newClaim(d *Delivery, key string) Claim {
	c := Claim{Channel: ch.name, Key: fsm.FingerprintOf(key)}
	if d.Record != nil {
		c.Owner, c.recurs = d.Record.Owner, true
		return c
	}
	c.Owner = ch.env.NewOwner()
	if ch.config.Deduplication.CompareBody {
		c.Owner = withBody(c.Owner, d.Body)
	}
	return c
}

func (ch *Channel) limitRate() error {
	if wait := ch.limiter.take(ch.env.Now()); wait > 0 {
		return rateLimited(wait)
	}
	return nil
}

func (ch *Channel) checkBody(body []byte) error {
	if len(body) > ch.config.MaxBodyBytes {
		return tooLarge(ch.config.MaxBodyBytes)
	}
	return nil
}

func (ch *Channel) terms() Terms {
	return Terms{Window: ch.config.Deduplication.Window, Lapse: ch.config.Timeout + lapseMargin}
}

func (ch *Channel) onlyEnqueues() bool {
	return len(ch.config.Steps) == 1 && ch.config.Steps[0].Enqueue != nil
}

// Unchecked reports whether the channel would process incoming events without a duplicate check while its
// store of deduplication keys is unavailable.
func (ch *Channel) Unchecked() bool {
	_, atomic := ch.store.(atomicStore)
	dedup := ch.config.Deduplication
	return dedup == nil || !dedup.Deny && !(atomic && ch.onlyEnqueues())
}

// refusal reports a store's decision to the metrics, and converts the decision to a refusal. It returns
// nil if the delivery may run.
func (ch *Channel) refusal(d Decision) error {
	switch d.Verdict {
	case Duplicate:
		ch.observe(EventDuplicate)
		return ch.duplicate()
	case InFlight:
		ch.observe(EventInFlight)
		return inFlight(d.RetryAfter)
	default:
		ch.observe(EventClaimed)
		return nil
	}
}

// Event is the outcome of an attempt to check or update a delivery's deduplication key. Metrics count
// events.
type Event uint8

// These are the events.
const (
	EventClaimed   Event = iota
	EventDuplicate       // a repeat of a settled key
	EventInFlight        // a repeat of a key that another delivery is still processing
	EventSettled
	EventReleased
	EventLost       // the delivery finished, but the store no longer had the deduplication key reserved for it
	EventStoreError // a request to the store failed
	EventUnchecked  // a delivery ran without a check for duplicates, because the store of deduplication keys had failed
	EventCount
)

func (ch *Channel) observe(e Event) {
	if ch.env.Observe != nil {
		ch.env.Observe(ch.name, e, nil)
	}
}

func (ch *Channel) storeFailed(err error) {
	if ch.env.Observe != nil && !isWithdrawn(err) {
		ch.env.Observe(ch.name, EventStoreError, err)
	}
}
