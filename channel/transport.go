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

// RemoteStore is a store of deduplication keys that the process holds a connection to.
type RemoteStore interface {
	Store
	Close() error
}

// ErrAccessDenied means that a store rejects the connector's credentials or one of its commands.
var ErrAccessDenied = errors.New("access was denied")

// OpenStore connects to the store at a connector's URL, which may contain a secret. It fails
// unless the store responds before ctx ends. The error is shown to operators, so it must not
// contain the URL's secrets.
type OpenStore func(ctx context.Context, url string) (RemoteStore, error)

// Intake holds the settings and functions through which an [Ingress] delivers records to a loaded channel.
// The channel's limits, such as its rate limit, apply to records as they do to HTTP requests.
type Intake struct {
	Channel   string
	Node      string
	KeyHeader string // the canonical name of the header that holds the deduplication key; "" if there is no such header
	Logger    *slog.Logger
	HTTP      *http.Client // obeys this node's egress rules
	// ForwardHeaders are the canonical names of the record headers to put in [Delivery.Header].
	ForwardHeaders []string
	// Concurrency is the channel's limit on concurrent deliveries, or 0 for no limit.
	Concurrency int
	// Deliver returns once the delivery has an outcome. See [OutcomeOf].
	Deliver func(ctx context.Context, d *Delivery) ([]byte, error)
	// Read makes this node the only reader of a source, such as a Kafka partition. The returned [Reading]
	// processes each record of the source exactly once. Read is nil if the channel does not support
	// exactly-once reading.
	Read func(ctx context.Context, source fsm.Fingerprint) (*Reading, error)
	// DeliverAll delivers a batch of records from one source, such as a Kafka partition. See
	// [Reading.Deliver].
	DeliverAll func(ctx context.Context, r *Reading, ds []*Delivery) []error

	// Mark gives access to the read position that the cluster stores for a source. It works like Read, but is
	// also set for a channel without exactly-once reading. The consumer of such a channel uses the returned
	// [Reading] only to store its position, with [Reading.MoveTo].
	Mark func(ctx context.Context, source fsm.Fingerprint) (*Reading, error)
	// ClusterID returns the cluster's ID.
	ClusterID func() string
	// Quorum returns nil if this node can reach a leader that has a quorum.
	Quorum func(ctx context.Context) error
	// Unconsumed returns how many messages await their consumers in the queues that the channel fills.
	Unconsumed func(ctx context.Context) (int64, error)
	// HTTPWith returns a client like the one in the HTTP field, but with the given TLS settings. It is
	// required if [KafkaOAuth.CA] is set.
	HTTPWith func(config *tls.Config) *http.Client
}

// StartKafka starts consuming a channel's topics in the background. It fails only for problems
// that waiting cannot fix. The ingress retries unavailable brokers.
type StartKafka func(config *KafkaIngress, in Intake) (Ingress, error)

// Ingress fetches deliveries for a channel from an external source.
type Ingress interface {
	Status() KafkaStatus
	// Replay delivers each existing dead letter once. It stops early if ctx ends, or if the channel
	// temporarily cannot accept a letter. A letter that fails again becomes a new dead letter. Replay can be
	// repeated at any time.
	Replay(ctx context.Context) Replayed
	// Stop returns when all running deliveries have ended and their outcomes are committed. It
	// cancels those deliveries when ctx ends.
	Stop(ctx context.Context)
}

// Replayed is the result of a replay of dead letters.
type Replayed struct {
	Processed int
	Repeats   int   // dead letters that were skipped as duplicates, because a delivery with the same key has succeeded
	Failed    int   // dead letters that failed again and were dead-lettered again
	Remaining int64 // dead letters from before the replay that are still left; -1 if unknown
	Stopped   error // why the replay stopped early; nil if it finished, or ran out of time while making progress
}

// Record describes a delivery that was read from a source such as a Kafka partition, instead of arriving
// over HTTP.
type Record struct {
	Key    []byte    // the deduplication key; nil if the record is not deduplicated
	Owner  fsm.Owner // identifies this record as the holder of its deduplication key; the same for every attempt
	Offset int64     // the record's position in its source
	Topic  string    // the topic that the record was read from
	// Whole, if not nil, is the whole record (key, value, headers and position) as JSON. The channel's
	// workflow receives it in place of [Delivery.Body].
	Whole []byte
	// Group names the ordered group of the messages that are created from this record, or is empty for none.
	// If it is not a valid group name, its hash is used instead.
	Group []byte
}

// Outcome is the result of a delivery. It is for transports such as Kafka, which have no client to respond
// to and must act on the result themselves.
type Outcome uint8

// These are the outcomes.
const (
	Settled        Outcome = 1 // the workflow succeeded
	SettledBefore  Outcome = 2 // a delivery with the same key succeeded earlier, so the workflow did not run
	InFlightOther  Outcome = 3 // another delivery holds the key and may still fail; retry
	RefusedForNow  Outcome = 4 // a temporary problem that the delivery did not cause; retry
	FailedDelivery Outcome = 5 // the workflow failed, or the channel rejects the delivery
)

// OutcomeOf classifies the error of [Channel.Deliver]. It also returns how long to wait before
// a retry, or 0 if that is unknown.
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
	case isTemporary(r):
		return RefusedForNow, r.RetryAfter
	default:
		return FailedDelivery, 0
	}
}
