package client

import (
	"context"
	"encoding/json"
	"net/http"
	"net/url"
	"strconv"
	"time"
)

// RateLimit is a token bucket for deliveries, full at first.
type RateLimit struct {
	IntervalMicros int64 `json:"intervalMicros"`
	Burst          int   `json:"burst"`
}

// RetryBackoff is a queue's exponential backoff. Retry n waits between d/2 and d, where d is
// InitialSeconds doubled n-1 times, up to MaxSeconds.
type RetryBackoff struct {
	InitialSeconds int `json:"initialSeconds"`
	MaxSeconds     int `json:"maxSeconds"`
}

// Settings are what a queue is made or changed with. What is nil is left out: a
// new queue gets the default, an existing one keeps what it has. new(3600) is a
// pointer to 3600.
type Settings struct {
	LeaseTimeoutSeconds *int       `json:"leaseTimeoutSeconds,omitempty"` // 0: leases never expire
	MaxRetries          *int       `json:"maxRetries,omitempty"`
	DedupWindowSeconds  *int       `json:"dedupWindowSeconds,omitempty"` // 0: sends with a key are refused
	RetentionSeconds    *int       `json:"retentionSeconds,omitempty"`
	RecvRateLimit       *RateLimit `json:"recvRateLimit,omitempty"` // zero: none
	Paused              *bool      `json:"paused,omitempty"`        // true: receives find nothing, and all else goes on

	RetryBackoff     *RetryBackoff `json:"retryBackoff,omitempty"`     // zero: none
	DeadLetterQueue  *string       `json:"deadLetterQueue,omitempty"`  // the queue that failed messages move to; "": none
	UnlimitedRetries *bool         `json:"unlimitedRetries,omitempty"` // true: MaxRetries does not apply

	// DeadLetterExpired moves expired messages to the dead-letter queue instead of deleting them.
	DeadLetterExpired *bool `json:"deadLetterExpired,omitempty"`
}

// body returns the settings in the form that the API expects, which removes a setting with null.
func (s Settings) body() any {
	return struct {
		Settings
		RetryBackoff    any `json:"retryBackoff,omitempty"`
		DeadLetterQueue any `json:"deadLetterQueue,omitempty"`
	}{s, nullIfZero(s.RetryBackoff), nullIfZero(s.DeadLetterQueue)}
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

// AppliedSettings are all settings of a queue, as they are.
type AppliedSettings struct {
	LeaseTimeoutSeconds       int        `json:"leaseTimeoutSeconds"`
	MaxRetries                int        `json:"maxRetries"`
	DedupWindowSeconds        int        `json:"dedupWindowSeconds"`
	RetentionSeconds          int        `json:"retentionSeconds"`
	EffectiveRetentionSeconds int        `json:"effectiveRetentionSeconds"` // the spool may allow less
	RecvRateLimit             *RateLimit `json:"recvRateLimit"`             // nil: none
	Paused                    bool       `json:"paused,omitempty"`

	RetryBackoff      RetryBackoff `json:"retryBackoff,omitzero"` // zero: none
	DeadLetterQueue   string       `json:"deadLetterQueue,omitempty"`
	UnlimitedRetries  bool         `json:"unlimitedRetries,omitempty"`
	DeadLetterExpired bool         `json:"deadLetterExpired,omitempty"`
}

// Queue is a queue as it is.
type Queue struct {
	Name      string          `json:"name"`
	UID       string          `json:"uid"` // another one where the queue was made again
	CreatedAt time.Time       `json:"createdAt"`
	State     string          `json:"state"` // active, draining or deleting
	Settings  AppliedSettings `json:"settings"`
}

// QueueCounts is a queue with what it holds at the moment.
type QueueCounts struct {
	Queue
	Stats Counts `json:"stats"`
}

// Counts are stats with the times that they are of. An older server leaves them zero.
type Counts struct {
	Stats
	OldestCreatedAt time.Time `json:"oldestCreatedAt"` // of the oldest message; zero without any
	SampledAt       time.Time `json:"sampledAt"`
	StartedAt       time.Time `json:"startedAt"` // of the totals
	AsOf            string    `json:"asOf"`      // for a [Job] that leaves alone what has come since

	WaitingReceives  int64     `json:"waitingReceives,omitempty"` // long polls that are waiting now
	LastReceiveAt    time.Time `json:"lastReceiveAt,omitzero"`    // zero: none since the current leader took over
	DeliverableSince time.Time `json:"deliverableSince,omitzero"` // when the longest-waiting deliverable message became ready
	FailedExpiresAt  time.Time `json:"failedExpiresAt,omitzero"`  // when the first failed message expires
}

// QueueStats is a queue with what is in it.
type QueueStats struct {
	Queue
	Stats Stats `json:"stats"`
}

// Stats of a queue, or of a spool. The totals count since the queue was made.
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
	Groups            int64 `json:"groups,omitempty"`       // ordered groups that hold messages
	ReadyGroups       int64 `json:"readyGroups,omitempty"`  // groups whose first message is deliverable
	FailedGroups      int64 `json:"failedGroups,omitempty"` // groups that a failed message blocks
}

// SpoolStats is the answer of [Client.Stats]. Its count and its sums are over all
// queues of the spool.
type SpoolStats struct {
	QueueCount int              `json:"queueCount"`
	Stats      Stats            `json:"stats"`
	Queues     Page[QueueStats] `json:"queues"`
}

// Page is a part of a listing.
type Page[T any] struct {
	Items []T    `json:"items"`
	Next  string `json:"next"` // goes into [List.After] for the next page; "": this is the last
}

// List narrows a listing. Zero values are left to the server.
type List struct {
	Match string // an RE2 expression for names
	Limit int    // of a page, 1 to 1,000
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

// CreateQueue makes a queue. One that exists is refused as [QueueExists].
func (c *Client) CreateQueue(ctx context.Context, queue string, s Settings) (Queue, error) {
	return fetch[Queue](ctx, c, call{effect: everyTime, method: http.MethodPut, path: c.queuePath(queue)}.withJSON(s.body()))
}

// UpdateQueue changes the settings that are given, at least one. A changed window
// forgets every key of the queue.
func (c *Client) UpdateQueue(ctx context.Context, queue string, s Settings) (Queue, error) {
	return c.UpdateQueueByUID(ctx, queue, "", s)
}

// UpdateQueueByUID is [Client.UpdateQueue] of the queue that has this uid. One that was
// made since under its name is refused as [QueueReplaced].
func (c *Client) UpdateQueueByUID(ctx context.Context, queue, uid string, s Settings) (Queue, error) {
	q := url.Values{}
	set(q, "uid", uid)
	return fetch[Queue](ctx, c, call{effect: everyTime, method: http.MethodPatch, path: c.queuePath(queue), query: q}.withJSON(s.body()))
}

// Queue looks at a queue.
func (c *Client) Queue(ctx context.Context, queue string) (Queue, error) {
	return fetch[Queue](ctx, c, call{method: http.MethodGet, path: c.queuePath(queue)})
}

// QueueCounts looks at a queue and what it holds, to scale workers by, say.
func (c *Client) QueueCounts(ctx context.Context, queue string) (QueueCounts, error) {
	return fetch[QueueCounts](ctx, c, call{method: http.MethodGet, path: c.queuePath(queue)})
}

// DeleteQueue removes a queue with its messages and keys. Where a uid is given,
// only the queue that has it, so that the call can't hit one made since.
func (c *Client) DeleteQueue(ctx context.Context, queue, uid string) error {
	return c.deleteQueue(ctx, queue, uid, "force")
}

// DrainQueue has a queue take no more sends, and go with its last message. The uid
// is as in [Client.DeleteQueue].
func (c *Client) DrainQueue(ctx context.Context, queue, uid string) error {
	return c.deleteQueue(ctx, queue, uid, "drain")
}

func (c *Client) deleteQueue(ctx context.Context, queue, uid, mode string) error {
	q := url.Values{"mode": {mode}}
	set(q, "uid", uid)
	_, err := c.do(ctx, call{effect: onceWith(uid), method: http.MethodDelete, path: c.queuePath(queue), query: q, read: noBody(http.StatusAccepted)})
	return err
}

// onceWith is the effect of a removal of the one thing that has this name for good.
func onceWith(name string) effect {
	if name == "" {
		return everyTime
	}
	return once
}

// Queues lists queues by name.
func (c *Client) Queues(ctx context.Context, l List) (Page[Queue], error) {
	return fetch[Page[Queue]](ctx, c, call{method: http.MethodGet, path: c.inSpool("/queues"), query: l.query()})
}

// QueuesCounts lists queues by name, with what they hold.
func (c *Client) QueuesCounts(ctx context.Context, l List) (Page[QueueCounts], error) {
	return fetch[Page[QueueCounts]](ctx, c, call{method: http.MethodGet, path: c.inSpool("/queues"), query: l.query()})
}

// Stats counts the messages of the queues that are named, or else of all.
func (c *Client) Stats(ctx context.Context, l List, queues ...string) (SpoolStats, error) {
	q := l.query()
	if len(queues) > 0 {
		q["queue"] = queues
	}
	return fetch[SpoolStats](ctx, c, call{method: http.MethodGet, path: c.inSpool("/stats"), query: q})
}
