package history

import "time"

// Outcome is what a client knows about the effect of a request once the request has ended.
type Outcome string

// These are the three outcomes. They depend on the status of a response, never on its text.
const (
	OK      Outcome = "ok"      // 2xx: the request took effect
	Refused Outcome = "refused" // 4xx, 503, 507 or never sent: the request will never take effect
	Unknown Outcome = "unknown" // any other status or a lost connection: the request may take effect
)

// Kind is the type of an operation.
type Kind string

// These are the kinds of operation.
const (
	Send        Kind = "send"
	Recv        Kind = "recv"
	KeyedRecv   Kind = "keyed_recv"
	OpenJob     Kind = "open_job"
	Ack         Kind = "ack" // its Payload is the result, if it has one
	Nack        Kind = "nack"
	Release     Kind = "release"
	Fail        Kind = "fail"
	Discard     Kind = "discard"
	Renew       Kind = "renew"
	Inspect     Kind = "inspect"
	Recover     Kind = "recover"
	AckAndSend  Kind = "ack_and_send"
	Report      Kind = "progress"
	Wait        Kind = "wait"
	SendAndWait Kind = "send_and_wait"
	Cancel      Kind = "cancel"
	QueueCreate Kind = "queue_create"
	QueueUpdate Kind = "queue_update"
	QueueDelete Kind = "queue_delete"
	QueueGet    Kind = "queue_get"
	ReadStats   Kind = "stats"
	ReadItems   Kind = "messages"
	KeyPut      Kind = "key_put"
	KeyRevoke   Kind = "key_revoke"
	ChannelPut  Kind = "channel_put"
	Deliver     Kind = "deliver" // a delivery to a channel
	Step        Kind = "step"    // a channel's request to the harness's backend; OK if the backend reported success
)

// Op is one request and its outcome. Fields that do not apply to its kind are empty.
type Op struct {
	ID     int64  `json:"id"`
	Client int    `json:"client"` // the client's number, or -1 for the runner
	Kind   Kind   `json:"kind"`
	Node   string `json:"node"`
	Start  int64  `json:"start"` // nanoseconds since the run began
	End    int64  `json:"end"`

	Queue        string    `json:"queue,omitempty"`
	Key          string    `json:"key,omitempty"`
	Payload      string    `json:"payload,omitempty"` // the payload that was sent or received
	DelaySeconds int       `json:"delaySeconds,omitempty"`
	WaitSeconds  int       `json:"waitSeconds,omitempty"`
	TokenOp      int64     `json:"tokenOp,omitempty"` // the id of the operation that issued this request's token, which is a lease or a handle
	TokenMessage string    `json:"tokenMessage,omitempty"`
	ByHandle     bool      `json:"byHandle,omitempty"`   // whether the token is a handle, which identifies a message in any state, instead of a lease
	Expect       string    `json:"expect,omitempty"`     // the error kind that the client provoked on purpose, or [ExpectDelivery] for a long poll that must return a message
	Settings     *Settings `json:"settings,omitempty"`   // the settings in the request or the response
	StaleRead    bool      `json:"staleRead,omitempty"`  // whether the request asked for the node's local state
	DeleteMode   string    `json:"deleteMode,omitempty"` // force or drain

	Envelope            // what a sent message carries besides its payload
	Batch        int64  `json:"batch,omitempty"` // the id of the first operation in the same batch request
	LeaseSeconds int    `json:"leaseSeconds,omitempty"`
	PerGroup     int    `json:"perGroup,omitempty"`
	Settles      string `json:"settles,omitempty"` // the lease that this request ends, if the request (such as an ack) is marked as safe to repeat
	Reason       string `json:"reason,omitempty"`

	Caller string `json:"caller,omitempty"` // the API key that the request used, unless that is the harness's own
	APIKey string `json:"apiKey,omitempty"` // the API key that the request creates or revokes

	Call bool `json:"call,omitempty"` // whether Key is the id of a named call instead of a deduplication key

	Invocation string `json:"invocation,omitempty"` // the id of the SDK call that an SQS request belongs to
	Attempt    int    `json:"attempt,omitempty"`    // the attempt within that SDK call, starting at 1

	Deliveries     []Delivery `json:"deliveries,omitempty"`
	Statuses       []Status   `json:"statuses,omitempty"`
	Outcome        Outcome    `json:"outcome"`
	Status         int        `json:"status,omitempty"` // 0 if there was no response
	ErrorKind      string     `json:"errorKind,omitempty"`
	Error          string     `json:"error,omitempty"`
	MessageID      string     `json:"messageId,omitempty"`
	Retries        int        `json:"retries,omitempty"`
	State          string     `json:"state,omitempty"`
	LeaseExpiresAt time.Time  `json:"leaseExpiresAt,omitzero"`
	QueueUID       string     `json:"queueUid,omitempty"`
	AppliedIndex   uint64     `json:"appliedIndex,omitempty"`
	Stats          *Stats     `json:"stats,omitempty"`
	Items          []Item     `json:"items,omitempty"`
	After          string     `json:"after,omitempty"` // the id after which the listing starts
	More           bool       `json:"more,omitempty"`  // whether the listing has another page

	Lease  string `json:"-"` // the lease from the response; kept in memory only
	Handle string `json:"-"`

	RetryAfter time.Duration `json:"-"` // the delay that an SQS response asks for
}

// These are error kinds of SQS requests.
const (
	Throttled        = "RequestThrottled"
	InvalidParameter = "InvalidParameterValue"
	InvalidHandle    = "ReceiptHandleIsInvalid"
	Malformed        = "malformed_response" // set by the harness if an SDK would reject the response
)

// Applied reports whether the operation may have taken effect.
func (o *Op) Applied() bool { return o.Outcome != Refused }

// Settings holds the settings of a queue. A nil field is unspecified.
type Settings struct {
	LeaseTimeoutSeconds *int `json:"leaseTimeoutSeconds,omitempty"`
	MaxRetries          *int `json:"maxRetries,omitempty"`
	DedupWindowSeconds  *int `json:"dedupWindowSeconds,omitempty"`
	RetentionSeconds    *int `json:"retentionSeconds,omitempty"`

	RecvRateLimit    *RateLimit `json:"recvRateLimit,omitempty"`
	Paused           *bool      `json:"paused,omitempty"`
	RetryBackoff     *Backoff   `json:"retryBackoff,omitempty"`
	DeadLetterQueue  string     `json:"deadLetterQueue,omitempty"`
	UnlimitedRetries bool       `json:"unlimitedRetries,omitempty"`

	ResultRetentionSeconds int `json:"resultRetentionSeconds,omitempty"`
}

// RateLimit is a token bucket for deliveries. The zero value means no limit.
type RateLimit struct {
	IntervalMicros int `json:"intervalMicros"`
	Burst          int `json:"burst"`
}

// Stats holds the counts of a queue, as returned by the API.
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
}

// Item is one message of a listing.
type Item struct {
	ID      string `json:"id"`
	State   string `json:"state"`
	Retries int    `json:"retries"`
	Handle  string `json:"-"`
}
