package channel

import (
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"net/http"
	"time"

	"github.com/spoolraft/spoolraft/fsm"
)

// RemoteStore is a store that the process holds a connection to.
type RemoteStore interface {
	Store
	Close() error
}

// ErrAccessDenied means that a store rejects the connector's credentials or one of its commands.
var ErrAccessDenied = errors.New("access was denied")

// OpenStore connects to the store at a connector's URL, which may hold a secret. It
// fails unless the store has answered within ctx. The error is shown to people: it
// says what is wrong, without the URL's secrets.
type OpenStore func(ctx context.Context, url string) (RemoteStore, error)

// Intake is a loaded channel as an ingress sees it. What an ingress brings passes
// the channel's guards like a request does.
type Intake struct {
	Channel   string
	Node      string
	KeyHeader string // canonical; "": records have no key of their own
	Logger    *slog.Logger
	HTTP      *http.Client // calls only whom this node's channels may
	// ForwardHeaders are the canonical names of the record headers to put in [Delivery.Header].
	ForwardHeaders []string
	// Concurrency is how many deliveries the channel takes at once, 0: any number.
	Concurrency int
	// Deliver returns once the delivery has an outcome, see [OutcomeOf].
	Deliver func(ctx context.Context, d *Delivery) ([]byte, error)
	// Read has this node, and no other, read a source of records from now on, each exactly
	// once. Nil: the channel can't.
	Read func(ctx context.Context, source fsm.Fingerprint) (*Reading, error)
	// DeliverAll is what Deliver is, for the records of a source that is read: [Reading.Deliver].
	DeliverAll func(ctx context.Context, r *Reading, ds []*Delivery) []error

	// Mark is like Read, but for any channel: the ingress moves the position itself. The default is Read.
	Mark func(ctx context.Context, source fsm.Fingerprint) (*Reading, error)
	// ClusterID and Rules return the cluster's ID and its adopted log version. They are optional.
	ClusterID func() string
	Rules     func() fsm.Version
	// Quorum returns nil if this node can reach a leader that has a quorum. It is optional.
	Quorum func(ctx context.Context) error
	// HTTPWith returns a client like HTTP with other TLS settings. [KafkaOAuth.CA] requires it.
	HTTPWith func(config *tls.Config) *http.Client
}

// StartKafka begins to consume a topic for a channel, in the background. It fails
// only over what waiting does not mend; a broker that is away is tried again.
type StartKafka func(config *KafkaIngress, in Intake) (Ingress, error)

// Ingress brings deliveries to a channel of its own accord.
type Ingress interface {
	Status() KafkaStatus
	// Replay delivers the dead letters that are there, once each, until ctx is over or one
	// has to wait. Those that fail again are dead letters again. It can be repeated at any time.
	Replay(ctx context.Context) Replayed
	// Stop returns when no delivery is under way any more, and what had an outcome
	// is committed. Once ctx is over it cuts deliveries off.
	Stop(ctx context.Context)
}

// Replayed is what became of dead letters.
type Replayed struct {
	Processed int
	Repeats   int   // whose keys were processed since
	Failed    int   // and are dead letters again
	Remaining int64 // of those that were there at the beginning; -1: not known
	Stopped   error // why there are any; nil: none are, or time ran out while it made progress
}

// Record is what a transport without HTTP headers says of a delivery.
type Record struct {
	Key    []byte    // nil: not checked
	Owner  fsm.Owner // of its claim: the same record comes again as the same owner
	Offset int64     // in its source
	Topic  string    // that the source is of
	Whole  []byte    // what steps get in place of the body, nil: the body
	// Group names the ordered group of the record's messages; empty for none. Bytes that
	// are not a valid group name are hashed.
	Group []byte
}

// Outcome is what became of a delivery, for a transport that answers nobody.
type Outcome uint8

// The outcomes.
const (
	Settled        Outcome = 1 // the workflow succeeded
	SettledBefore  Outcome = 2 // a repeat of a settled key; nothing ran
	InFlightOther  Outcome = 3 // another delivery has the key and may fail yet: try again
	RefusedForNow  Outcome = 4 // nothing of this is the delivery's fault: try again
	FailedDelivery Outcome = 5 // the workflow failed, or can't take the delivery
)

// OutcomeOf reads the error of [Channel.Deliver], and how long to wait before trying
// again, 0 where nobody knows.
func OutcomeOf(err error) (Outcome, time.Duration) {
	var r *Refusal
	switch {
	case err == nil:
		return Settled, 0
	case !errors.As(err, &r):
		return FailedDelivery, 0
	case r.Kind == KindDuplicate:
		return SettledBefore, 0
	case r.Kind == KindInFlight:
		return InFlightOther, r.RetryAfter
	case passes(r):
		return RefusedForNow, r.RetryAfter
	default:
		return FailedDelivery, 0
	}
}
