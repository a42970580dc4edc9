package client

import (
	"context"
	"encoding/json"
	"net/http"
	"net/url"
	"strconv"
	"time"
)

// RateLimit is a token bucket for deliveries. The bucket starts full.
type RateLimit struct {
	IntervalMicros int64 `json:"intervalMicros"`
	Burst          int   `json:"burst"`
}

// RetryBackoff is a queue's exponential backoff. The delay before the nth retry is between d/2 and d. For
// the first retry, d is InitialSeconds. It doubles with each further retry, up to MaxSeconds.
type RetryBackoff struct {
	InitialSeconds int `json:"initialSeconds"`
	MaxSeconds     int `json:"maxSeconds"`
}

// Settings holds the settings for creating or updating a queue. A nil field selects the default
// for a new queue, and leaves an existing queue's value unchanged. Write new(3600) to get a
// pointer to 3600.
type Settings struct {
	LeaseTimeoutSeconds *int       `json:"leaseTimeoutSeconds,omitempty"` // 0 means that leases never expire
	MaxRetries          *int       `json:"maxRetries,omitempty"`
	DedupWindowSeconds  *int       `json:"dedupWindowSeconds,omitempty"` // 0 makes the queue reject sends that have a deduplication key
	RetentionSeconds    *int       `json:"retentionSeconds,omitempty"`   // With 0, the default, messages never expire.
	RecvRateLimit       *RateLimit `json:"recvRateLimit,omitempty"`      // the zero value removes the limit
	Paused              *bool      `json:"paused,omitempty"`             // A paused queue delivers nothing, but all other operations work.

	RetryBackoff     *RetryBackoff `json:"retryBackoff,omitempty"`     // the zero value removes the backoff
	DeadLetterQueue  *string       `json:"deadLetterQueue,omitempty"`  // the queue that failed messages move to, or "" for none
	UnlimitedRetries *bool         `json:"unlimitedRetries,omitempty"` // if true, MaxRetries does not apply

	// DeadLetterExpired moves expired messages to the dead-letter queue instead of deleting them. It becomes true
	// when a queue gains a DeadLetterQueue, unless it is set too.
	DeadLetterExpired *bool `json:"deadLetterExpired,omitempty"`
	// TenantConcurrency is the maximum number of messages that each tenant may have leased at a time, or 0 for
	// no limit. All messages without a tenant count as one tenant.
	TenantConcurrency *int `json:"tenantConcurrency,omitempty"`
	// Coalesce makes a new message replace the waiting message of its group. With "throttle", the replacement
	// is due at the earlier of both times, and with "debounce", after its own delay. An empty string means off.
	// The setting requires a DeadLetterQueue, and is fixed when the queue is created.
	Coalesce *string `json:"coalesce,omitempty"`
	// ResultRetentionSeconds is how long the queue keeps the status and the result of a finished message. With 0, the
	// default, it keeps none.
	ResultRetentionSeconds *int `json:"resultRetentionSeconds,omitempty"`

	// Force lets an update delete messages or results, or forget deduplication keys. Without it, that fails with [WouldLose].
	Force bool `json:"-"`
}

// body returns the settings in the form that the API expects. The API removes a setting whose value is
// null, so body encodes a zero RetryBackoff or an empty DeadLetterQueue or Coalesce as null.
func (s Settings) body() any {
	return struct {
		Settings
		RetryBackoff    any `json:"retryBackoff,omitempty"`
		DeadLetterQueue any `json:"deadLetterQueue,omitempty"`
		Coalesce        any `json:"coalesce,omitempty"`
	}{s, nullIfZero(s.RetryBackoff), nullIfZero(s.DeadLetterQueue), nullIfZero(s.Coalesce)}
}

func nullIfZero[T comparable](setting *T) any {
	var zero T
	switch {
	case setting == nil:
		return nil
	case *setting == zero:
		return json.RawMessage("null")
	default:
		return setting
	}
}

// AppliedSettings holds all current settings of a queue.
type AppliedSettings struct {
	LeaseTimeoutSeconds       int        `json:"leaseTimeoutSeconds"`
	MaxRetries                int        `json:"maxRetries"`
	DedupWindowSeconds        int        `json:"dedupWindowSeconds"`
	RetentionSeconds          int        `json:"retentionSeconds"`
	EffectiveRetentionSeconds int        `json:"effectiveRetentionSeconds"` // RetentionSeconds, limited by the spool's maximum; 0 if messages never expire
	RecvRateLimit             *RateLimit `json:"recvRateLimit"`             // nil if there is no limit
	Paused                    bool       `json:"paused,omitempty"`

	RetryBackoff      RetryBackoff `json:"retryBackoff,omitzero"` // zero if there is no backoff
	DeadLetterQueue   string       `json:"deadLetterQueue,omitempty"`
	UnlimitedRetries  bool         `json:"unlimitedRetries,omitempty"`
	DeadLetterExpired bool         `json:"deadLetterExpired,omitempty"`
	TenantConcurrency int          `json:"tenantConcurrency,omitempty"`
	Coalesce          string       `json:"coalesce,omitempty"`

	ResultRetentionSeconds int `json:"resultRetentionSeconds,omitempty"`
}

// Queue describes an existing queue.
type Queue struct {
	Name      string          `json:"name"`
	UID       string          `json:"uid"` // changes if the queue is deleted and created again
	CreatedAt time.Time       `json:"createdAt"`
	State     string          `json:"state"` // active, draining or deleting
	Settings  AppliedSettings `json:"settings"`
}

// QueueCounts is a queue with its current [Counts].
type QueueCounts struct {
	Queue
	Stats Counts    `json:"stats"`
	SQS   *SQSQueue `json:"sqs,omitempty"` // nil in listings, or if SQS clients have set no tags or attributes
}

// SQSQueue holds the tags of a queue, and those SQS attributes that have no native setting.
type SQSQueue struct {
	Attributes map[string]string `json:"attributes,omitempty"`
	Tags       map[string]string `json:"tags,omitempty"`
}

// Counts extends [Stats] with timestamps and consumer activity.
type Counts struct {
	Stats
	OldestCreatedAt time.Time `json:"oldestCreatedAt"` // when the oldest message was created; zero if the queue is empty
	SampledAt       time.Time `json:"sampledAt"`
	StartedAt       time.Time `json:"startedAt"` // when the totals in Stats started counting, which is when the queue was created
	AsOf            string    `json:"asOf"`      // a value for [Job.AsOf], which makes a job skip the messages that arrived or changed after these counts

	WaitingReceives  int64     `json:"waitingReceives,omitempty"` // long polls that are waiting now
	LastReceiveAt    time.Time `json:"lastReceiveAt,omitzero"`    // zero if there was no receive since the current leader took over
	DeliverableSince time.Time `json:"deliverableSince,omitzero"` // when the longest-waiting deliverable message became ready
	FailedExpiresAt  time.Time `json:"failedExpiresAt,omitzero"`  // the earliest time at which retention deletes a failed message

	// QuietSince is the time since which some tenant below its limit has waited for its next delivery. If
	// that time is long ago, the queue has too few consumers. QuietSince is zero if no message in the queue
	// has a tenant.
	QuietSince time.Time `json:"quietSince,omitzero"`

	UnackedSeconds   int64 `json:"unackedSeconds,omitempty"`   // how long the queue has kept delivering without an ack
	PostponedSeconds int64 `json:"postponedSeconds,omitempty"` // by how much sends have postponed a debounced group that does not get to run
}

// QueueStats is a queue with its [Stats].
type QueueStats struct {
	Queue
	Stats Stats `json:"stats"`
}

// Stats holds the message counts of a queue or a spool. The totals count from the creation of
// the queue.
type Stats struct {
	Total          int64 `json:"total"`
	DataBytes      int64 `json:"dataBytes"`
	Delayed        int64 `json:"delayed"`
	Visible        int64 `json:"visible"`
	Pending        int64 `json:"pending"`
	Failed         int64 `json:"failed"`
	Unavailable    int64 `json:"unavailable"`
	AddedTotal     int64 `json:"addedTotal"`
	AckedTotal     int64 `json:"ackedTotal"`
	NackedTotal    int64 `json:"nackedTotal"`
	ReleasedTotal  int64 `json:"releasedTotal"`
	FailedTotal    int64 `json:"failedTotal"`
	DiscardedTotal int64 `json:"discardedTotal"`
	ExpiredTotal   int64 `json:"expiredTotal"`

	DeadLetteredTotal int64 `json:"deadLetteredTotal,omitempty"`
	Groups            int64 `json:"groups,omitempty"`         // ordered groups that hold messages
	ReadyGroups       int64 `json:"readyGroups,omitempty"`    // groups whose first message is deliverable
	FailedGroups      int64 `json:"failedGroups,omitempty"`   // groups that a failed message blocks
	Tenants           int64 `json:"tenants,omitempty"`        // tenants that have messages; messages without a tenant are not counted
	ReplacedTotal     int64 `json:"replacedTotal,omitempty"`  // messages that coalescing replaced; DiscardedTotal includes them
	UngroupedTotal    int64 `json:"ungroupedTotal,omitempty"` // messages that reached a coalescing queue without a group
	Results           int64 `json:"results,omitempty"`        // finished messages whose statuses are kept
	ResultBytes       int64 `json:"resultBytes,omitempty"`    // the size of the kept results and progress
}

// SpoolStats is the result of [Client.Stats]. QueueCount and Stats cover all queues of the
// spool.
type SpoolStats struct {
	QueueCount int              `json:"queueCount"`
	Stats      Stats            `json:"stats"`
	Queues     Page[QueueStats] `json:"queues"`
}

// Page is one page of a listing.
type Page[T any] struct {
	Items []T    `json:"items"`
	Next  string `json:"next"` // the value of [List.After] for the next page; empty on the last page
}

// List holds the options of a listing. Zero values select the server's defaults.
type List struct {
	Match string // an RE2 expression for names
	Limit int    // the page size, 1 to 1,000
	After string
}

func (l List) query() url.Values {
	q := url.Values{}
	set(q, "match", l.Match)
	set(q, "after", l.After)
	if l.Limit != 0 {
		q.Set("limit", strconv.Itoa(l.Limit))
	}
	return q
}

func set(q url.Values, name, value string) {
	if value != "" {
		q.Set(name, value)
	}
}

func (c *Client) queuePath(queue string) string { return c.inSpool("/queues/" + url.PathEscape(queue)) }

// CreateQueue creates a queue. It fails with [QueueExists] if the name is taken.
func (c *Client) CreateQueue(ctx context.Context, queue string, s Settings) (Queue, error) {
	return fetch[Queue](ctx, c, call{effect: everyTime, method: http.MethodPut, path: c.queuePath(queue)}.withJSON(s.body()))
}

// UpdateQueue changes the given settings, of which there must be at least one. Changing the deduplication
// window makes the queue forget all its deduplication keys, and so needs [Settings.Force].
func (c *Client) UpdateQueue(ctx context.Context, queue string, s Settings) (Queue, error) {
	return c.UpdateQueueByUID(ctx, queue, "", s)
}

// UpdateQueueByUID is like [Client.UpdateQueue], but fails with [QueueReplaced] if the queue
// with that name no longer has the given uid.
func (c *Client) UpdateQueueByUID(ctx context.Context, queue, uid string, s Settings) (Queue, error) {
	q := url.Values{}
	set(q, "uid", uid)
	return fetch[Queue](ctx, c, call{effect: everyTime, method: http.MethodPatch, path: c.queuePath(queue), query: q}.withJSON(s.body()).losingOnlyIf(s.Force))
}

// Queue returns a queue and its settings.
func (c *Client) Queue(ctx context.Context, queue string) (Queue, error) {
	return fetch[Queue](ctx, c, call{method: http.MethodGet, path: c.queuePath(queue)})
}

// QueueCounts returns a queue with its current counts, which can be used to scale workers.
func (c *Client) QueueCounts(ctx context.Context, queue string) (QueueCounts, error) {
	return fetch[QueueCounts](ctx, c, call{method: http.MethodGet, path: c.queuePath(queue)})
}

// QueueWarnings returns the reasons why a queue may not behave as its settings suggest, as sentences. For
// example, a coalescing queue warns if messages have arrived without a group.
func (c *Client) QueueWarnings(ctx context.Context, queue string) ([]string, error) {
	q, err := fetch[struct{ Warnings []string }](ctx, c, call{method: http.MethodGet, path: c.queuePath(queue)})
	return q.Warnings, err
}

// DeleteQueue removes a queue with its messages and deduplication keys. If uid is not empty, the queue
// must have that uid, so that the request cannot delete a newer queue with the same name.
func (c *Client) DeleteQueue(ctx context.Context, queue, uid string) error {
	return c.deleteQueue(ctx, queue, uid, "force")
}

// DrainQueue makes a queue reject sends, and deletes the queue once it is empty. The uid works
// as in [Client.DeleteQueue].
func (c *Client) DrainQueue(ctx context.Context, queue, uid string) error {
	return c.deleteQueue(ctx, queue, uid, "drain")
}

func (c *Client) deleteQueue(ctx context.Context, queue, uid, mode string) error {
	q := url.Values{"mode": {mode}}
	set(q, "uid", uid)
	_, err := c.do(ctx, call{effect: onceWith(uid), method: http.MethodDelete, path: c.queuePath(queue), query: q, read: noBody(http.StatusAccepted)})
	return err
}

// onceWith classifies a deletion request as idempotent or not. The argument is the unique id of the
// target, such as a queue's uid, or "" if the request has none. Without that id the deletion is not
// idempotent, because a retry could delete a newer target with the same name.
func onceWith(name string) effect {
	if name == "" {
		return everyTime
	}
	return once
}

// Queues lists queues, sorted by name.
func (c *Client) Queues(ctx context.Context, l List) (Page[Queue], error) {
	return fetch[Page[Queue]](ctx, c, call{method: http.MethodGet, path: c.inSpool("/queues"), query: l.query()})
}

// QueuesCounts lists queues with their counts, sorted by name.
func (c *Client) QueuesCounts(ctx context.Context, l List) (Page[QueueCounts], error) {
	return fetch[Page[QueueCounts]](ctx, c, call{method: http.MethodGet, path: c.inSpool("/queues"), query: l.query()})
}

// Stats counts the messages of the named queues, or of all queues if none are named.
func (c *Client) Stats(ctx context.Context, l List, queues ...string) (SpoolStats, error) {
	q := l.query()
	if len(queues) > 0 {
		q["queue"] = queues
	}
	return fetch[SpoolStats](ctx, c, call{method: http.MethodGet, path: c.inSpool("/stats"), query: q})
}
