package fsm

// QueueState is where a queue is in its life.
type QueueState uint8

// The states. Numbers are part of the snapshot format. A forced removal drops
// the whole queue in its own log entry, so that no state of its own is needed.
const (
	QueueActive   QueueState = 1
	QueueDraining QueueState = 2 // no sends; goes with its last message
)

// MessageState is where a message is in its life, as a reader sees it.
type MessageState uint8

// The states. A message whose delay is over is visible.
const (
	AnyState         MessageState = 0
	StateDelayed     MessageState = 1
	StateVisible     MessageState = 2
	StatePending     MessageState = 3
	StateFailed      MessageState = 4
	StateUnavailable MessageState = 5 // payload unreadable: never, while payloads are in memory
)

// QueueInfo describes a queue.
type QueueInfo struct {
	Name                      string
	UID                       string
	CreatedAtMs               int64
	State                     QueueState
	Settings                  Settings
	EffectiveRetentionSeconds uint32
}

// Totals count what has happened in a queue since its creation.
type Totals struct {
	Added, Acked, Nacked, Released, Failed, Discarded, Expired uint64

	// DeadLettered counts moves to the dead-letter queue. Like every move, they also count as Discarded.
	DeadLettered uint64 `json:",omitempty"`
	// FailedByExpiry counts the messages that [Settings.DeadLetterExpired] kept from deletion.
	// They also count as Failed, but not as Expired.
	FailedByExpiry uint64 `json:",omitempty"`
}

// Stats of a queue, or the sum over a spool's queues.
type Stats struct {
	Total, DataBytes                               uint64
	Delayed, Visible, Pending, Failed, Unavailable uint64
	Totals                                         Totals
	DedupKeys                                      uint64 // keys remembered now
	OldestMs                                       int64  // creation of the oldest stored message, 0: none; in a sum the earliest
	SampledAtMs                                    int64  // when all this was so; 0: a leader of an earlier version did not tell
	StartedAtMs                                    int64  // what Totals count from: the queue's creation; in a sum the earliest
	AsOf                                           Point  `json:",omitzero"` // of a queue: what all this was so at, for jobs

	// These are set since [DeliveryOptions]. A time is 0 if there is none. A sum has the earliest
	// of each time, but the latest LastReceiveMs.
	Groups             uint64 `json:",omitempty"` // groups with a stored message
	ReadyGroups        uint64 `json:",omitempty"` // groups whose head is visible
	FailedGroups       uint64 `json:",omitempty"` // groups whose head has failed
	DeliverableSinceMs int64  `json:",omitempty"` // when the next message to deliver became ready
	OldestActiveMs     int64  `json:",omitempty"` // the earliest time at which a visible message became visible, or a leased one first did
	FailedExpiresAtMs  int64  `json:",omitempty"` // when retention deletes the first failed message
	LastReceiveMs      int64  `json:",omitempty"` // when a message was last granted

	// Exhausted counts the failed messages whose last lease expired, since [VisibilityTimeouts].
	Exhausted uint64 `json:",omitempty"`

	// WaitingConsumers counts long polls. They are not replicated, so the leader fills it in.
	WaitingConsumers uint64 `json:",omitempty"`
}

// QueueStats is a queue with its stats.
type QueueStats struct {
	QueueInfo
	Stats Stats
	// Metadata is set only if the query names the queue, so that listings stay small.
	Metadata Metadata `json:",omitzero"`
}

// MessageInfo describes a message without its payload. Times are Unix
// milliseconds, 0 where they do not apply; ExpiresAtMs always does.
type MessageInfo struct {
	ID               MessageID
	State            MessageState
	Retries          uint32
	Moves            uint32 // for a handle
	CreatedAtMs      int64
	VisibleAtMs      int64 // delayed, visible
	LeaseExpiresAtMs int64 // pending, unless the lease never expires
	ExpiresAtMs      int64
	FailedAtMs       int64   `json:",omitempty"` // failed, by the rules of [FailureCauses]
	Failure          Failure `json:",omitempty"`
	Origin           *Origin `json:",omitempty"`
	Reason           string  `json:",omitempty"` // the latest failure reason
}

// Failure is why a message has failed. Numbers are part of the snapshot format.
type Failure uint8

// The reasons. A message that failed by the rules before [FailureCauses] has none.
const (
	FailedByCall  Failure = 1 // its receiver said so
	FailedByNack  Failure = 2 // it was given back, and had no retry left
	FailedByLease Failure = 3 // its lease ended, and it had no retry left

	FailedByExpiry Failure = 4 // its retention ended: see [Settings.DeadLetterExpired]
)

// QueryKind says what a [Query] asks for.
type QueryKind uint8

// The queries. The comment names the fields of [Query] that each takes beside
// Kind and Spool, and the field of [Answer] that holds what it found.
const (
	QueryQueue    QueryKind = 1 // Queue -> Queues[0] without Stats
	QueryQueues   QueryKind = 2 // Names, Match, Limit, After -> Queues, More
	QueryStats    QueryKind = 3 // Names, Match, Limit, After -> QueueCount, Sum, Queues, More
	QueryMessages QueryKind = 4 // Queue, State, Limit, AfterMessage -> Messages, More
	QueryInspect  QueryKind = 5 // Token (handle) -> Messages[0], Payload

	// Those of documents take no Spool.
	QueryDocument  QueryKind = 6 // Document, Name -> Revision, Documents[0] without Claims
	QueryDocuments QueryKind = 7 // Document, Limit, After -> Revision, Documents, More

	// Those of spools are answered while a spool is suspended.
	QuerySpool  QueryKind = 8 // -> Spools[0]
	QuerySpools QueryKind = 9 // no Spool; Match, Limit, After -> Spools, More

	QueryJobs    QueryKind = 10 // Queue, Name ("": all) -> Jobs
	QueryFind    QueryKind = 11 // Message -> Found
	QueryFindKey QueryKind = 12 // Key, Limit (queues to look into), After -> Found, Next

	QueryClaim QueryKind = 13 // no Spool; Name, Key -> Claim, Documents (the channel's KeyStoresDocument, if any)

	QueryFindStable QueryKind = 14 // Message (a StableID) -> Found

	lastQuery = QueryFindStable
)

// Query asks for a part of the state.
type Query struct {
	Kind         QueryKind
	Spool        string
	Queue        string
	Names        []string // only these queues; nil: all
	Match        string   // an unanchored RE2 expression; "": all
	Limit        int      // at least 1
	After        string   // a queue's, document's or spool's name
	AfterMessage uint64   // a message's number in the queue
	State        MessageState
	Token        Token
	Document     DocumentKind
	Name         string // of a document, or the id of a job

	Message MessageID   `json:",omitzero"`
	Key     Fingerprint `json:",omitzero"`

	// Abandoned says that nobody waits for the answer any more, which then lacks
	// something. nil: somebody does.
	Abandoned func() bool `json:"-"`
}

func (q *Query) abandoned() bool { return q.Abandoned != nil && q.Abandoned() }

// Needs is the lowest version whose nodes know the query with all that it asks for.
// One of an earlier version would pass over a field, and answer what nobody asked.
func (q *Query) Needs() Version {
	switch {
	case q.Kind > lastQuery:
		return LastVersion + 1
	case q.Kind == QueryClaim, q.Document == KeyStoresDocument:
		return KeyStores
	case q.Kind == QueryFindStable:
		return StableIDs
	case q.Kind >= QueryJobs, q.Message != MessageID{}, q.Key != Fingerprint{}:
		return Jobs
	case q.Kind >= QuerySpool:
		return Version(OpCreateSpool)
	}
	return 0
}

// Answer is what a [Query] found. Code is CodeOK, or why nothing is here.
type Answer struct {
	Code         Code
	AppliedIndex uint64
	More         bool // there is a next page
	QueueCount   uint64
	Sum          Stats
	Queues       []QueueStats
	QueueNumber  uint64   // QueryMessages, and QueryQueue since [DeliveryOptions]
	IDs          IDSpace  `json:",omitzero"` // QueryQueue
	StableID     StableID `json:",omitzero"` // QueryInspect, since [StableIDs]
	Messages     []MessageInfo
	Trace        TraceContext `json:",omitzero"` // as Payload
	Envelope     Envelope     `json:",omitzero"` // as Payload
	Payload      string       // see [Answer.Load]
	Revision     uint64       // see [Machine.Revision]
	Documents    []DocumentInfo
	Spools       []SpoolInfo
	Jobs         []Job      `json:",omitempty"`
	Found        []Found    `json:",omitempty"`
	Next         string     `json:",omitempty"` // where there are more queues: the last that was looked into
	Claim        *ClaimInfo `json:",omitempty"` // nil if the key is unknown

	placed *Placed // where the payload is, if not here
}

// DocumentInfo is a document, and what a channel remembers.
type DocumentInfo struct {
	Name        string
	Version     uint64
	ChangedAtMs int64
	Document    string
	Claims      ClaimStats // of a channel
}

// ClaimInfo describes the claim on one of a channel's keys.
type ClaimInfo struct {
	Owner      Owner
	Settled    bool
	LapsesInMs int64 // 0 if the claim is settled or has lapsed
}

// Light reports whether the query costs little enough to be answered while the
// machine is held. The others are for an [Image].
func (q Query) Light() bool {
	switch q.Kind {
	case QueryQueue, QueryInspect, QueryDocument, QueryJobs, QueryFind, QueryFindKey, QueryClaim:
		return true
	}
	return false
}
