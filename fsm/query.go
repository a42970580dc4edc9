package fsm

// QueueState is the lifecycle state of a queue.
type QueueState uint8

// The queue states. Their numeric values are part of the snapshot format. There is no state for a forced
// deletion, because that removes the whole queue in one log entry.
const (
	QueueActive   QueueState = 1
	QueueDraining QueueState = 2 // accepts no sends, and is deleted after its last message and result
)

// MessageState is the state of a message, as a reader sees it.
type MessageState uint8

// These are the values of [MessageState]. A message whose delay is over counts as visible, and a pending
// message is one that is leased.
const (
	AnyState         MessageState = 0
	StateDelayed     MessageState = 1
	StateVisible     MessageState = 2
	StatePending     MessageState = 3
	StateFailed      MessageState = 4
	StateUnavailable MessageState = 5 // the payload is unreadable; the machine itself never reports this
)

// QueueInfo describes a queue.
type QueueInfo struct {
	Name                      string
	UID                       string
	CreatedAtMs               int64
	State                     QueueState
	Settings                  Settings
	EffectiveRetentionSeconds uint32 // 0 if messages never expire
}

// Totals count what has happened in a queue since its creation.
type Totals struct {
	Added, Acked, Nacked, Released, Failed, Discarded, Expired uint64

	// DeadLettered counts the messages that were moved to the dead-letter queue. Like every message that is
	// moved to another queue, they also count as Discarded.
	DeadLettered uint64 `json:",omitempty"`
	// FailedByExpiry counts the messages that failed at the end of their retention because
	// [Settings.DeadLetterExpired] was set. They also count as Failed, but not as Expired.
	FailedByExpiry uint64 `json:",omitempty"`

	// Replaced counts the messages that [Settings.Coalesce] removed, which also count as Discarded. Ungrouped
	// counts those that reached a coalescing queue without a group.
	Replaced, Ungrouped uint64 `json:",omitempty"`
}

// Stats holds the statistics of a queue, or their sum over a spool's queues.
type Stats struct {
	Total, DataBytes                               uint64
	Delayed, Visible, Pending, Failed, Unavailable uint64
	Totals                                         Totals
	DedupKeys                                      uint64 // the number of deduplication keys that are currently stored
	OldestMs                                       int64  // when the oldest stored message was created, or 0; in a sum over queues, the earliest such time
	SampledAtMs                                    int64  // when the stats were taken
	StartedAtMs                                    int64  // when the queue was created and Totals started; in a sum over queues, the earliest such time
	// AsOf is the moment of these stats in the queue's history, which a bulk job can use as its cutoff (see
	// [Point]). It is not set in a sum over queues.
	AsOf Point `json:",omitzero"`

	// The following fields are set from log version [DeliveryOptions] on. A time is 0 if it does not apply. A
	// sum over several queues has the latest LastReceiveMs, and the earliest value of each other time.
	Groups             uint64 `json:",omitempty"` // groups with a stored message
	ReadyGroups        uint64 `json:",omitempty"` // groups whose first message is visible
	FailedGroups       uint64 `json:",omitempty"` // groups whose first message has failed
	DeliverableSinceMs int64  `json:",omitempty"` // when the next message to deliver became ready
	OldestActiveMs     int64  `json:",omitempty"` // when the oldest visible or leased message became visible
	FailedExpiresAtMs  int64  `json:",omitempty"` // the earliest time at which retention deletes a failed message
	LastReceiveMs      int64  `json:",omitempty"` // when a message was last leased

	// Exhausted counts the messages that failed because their last lease expired. It is set from log version
	// [VisibilityTimeouts] on.
	Exhausted uint64 `json:",omitempty"`

	// Tenants counts the tenants that have a message, not counting the messages without a tenant. QuietSinceMs
	// is when the longest-waiting tenant began to wait for its next lease, among those that have a visible
	// message and are below the limit. Both fields are 0 if no message in the queue has a tenant.
	Tenants      uint64 `json:",omitempty"`
	QuietSinceMs int64  `json:",omitempty"`

	// UnackedMs is how long the queue has kept delivering without an ack or a consumer's discard: from the first
	// such delivery, or the creation of the oldest message if that is later, to the latest. It is 0 if all
	// messages are gone or failed. A sum over queues has the maximum.
	UnackedMs int64 `json:",omitempty"`

	// These are set only for a coalescing queue, and not in a sum over queues.
	Starving Starvation `json:",omitzero"`
	// UngroupedLongAgo says that the queue has had messages without a group, but holds none and has delivered none for a
	// day. It is false before log version [UngroupedTimes].
	UngroupedLongAgo bool `json:",omitempty"`

	// Finished counts the finished messages that are kept, and OutputBytes the bytes of results and progress. Total and
	// DataBytes leave them out, but a spool's usage does not.
	Finished, OutputBytes uint64 `json:",omitempty"`

	// WaitingConsumers counts long polls. Long polls are not replicated, so the leader fills in this field.
	WaitingConsumers uint64 `json:",omitempty"`
}

// QueueStats is a queue with its stats.
type QueueStats struct {
	QueueInfo
	Stats Stats
	// Metadata is set only if the query names the queue, so that listings stay small.
	Metadata Metadata `json:",omitzero"`
}

// MessageInfo describes a message without its payload. Times are Unix milliseconds, and 0 if
// they do not apply.
type MessageInfo struct {
	ID               MessageID
	State            MessageState
	Retries          uint32
	Moves            uint32 // the number of state changes so far; a [Token] with another count is stale
	CreatedAtMs      int64
	VisibleAtMs      int64 // if delayed or visible
	LeaseExpiresAtMs int64 // if pending, unless the lease never expires
	ExpiresAtMs      int64
	FailedAtMs       int64        `json:",omitempty"` // if the message has failed; set from log version [FailureCauses] on
	Failure          Failure      `json:",omitempty"`
	Origin           *Origin      `json:",omitempty"`
	Reason           string       `json:",omitempty"` // the latest failure reason
	Publication      *Publication `json:",omitempty"`
	Tenant           string       `json:",omitempty"`
	StableID         StableID     `json:",omitzero"`  // set from log version [Trails] on
	First            *Birth       `json:",omitempty"` // see [Delivery.First]
	Priority         uint8        `json:",omitempty"`
}

// Failure is why a message has failed. The numeric values are part of the snapshot format.
type Failure uint8

// The causes of a failure. The value is 0 for a message that failed before the cluster upgraded to log
// version [FailureCauses].
const (
	FailedByCall  Failure = 1 // its consumer explicitly marked it as failed
	FailedByNack  Failure = 2 // it was nacked, and had no retry left
	FailedByLease Failure = 3 // its lease ended, and it had no retry left

	FailedByExpiry Failure = 4 // its retention ended: see [Settings.DeadLetterExpired]
)

// QueryKind says what a [Query] asks for.
type QueryKind uint8

// The kinds of query. In each comment, the names before the arrow are the fields of [Query] that the query
// uses besides Kind and Spool. The names after the arrow are the fields of [QueryResult] that it sets.
const (
	QueryQueue    QueryKind = 1 // Queue -> Queues[0] without Stats
	QueryQueues   QueryKind = 2 // Names, Match, Limit, After -> Queues, More
	QueryStats    QueryKind = 3 // Names, Match, Limit, After -> QueueCount, Sum, Queues, More
	QueryMessages QueryKind = 4 // Queue, State, Tenant, Group, ByReason, Limit, AfterMessage -> Messages, More
	QueryInspect  QueryKind = 5 // Token (a [Handle], which names a message without leasing it) -> Messages[0], Payload

	// Queries on documents take no Spool. A document is a stored configuration, such as that of a channel.
	QueryDocument  QueryKind = 6 // Document, Name -> Revision, Documents[0] without Claims
	QueryDocuments QueryKind = 7 // Document, Tenant (only for schedules), Limit, After -> Revision, Documents, More

	// Queries on spools work even while the spool is suspended.
	QuerySpool  QueryKind = 8 // -> Spools[0]
	QuerySpools QueryKind = 9 // no Spool; Match, Limit, After -> Spools, More

	QueryJobs    QueryKind = 10 // Queue, Name ("" for all jobs) -> Jobs
	QueryFind    QueryKind = 11 // Message -> Found
	QueryFindKey QueryKind = 12 // Key (a deduplication key), Limit (how many queues to search), After -> Found, Next, Publishes

	// QueryClaim looks up the deduplication key Key in the channel Name. It sets Claim if the key is known, and
	// Documents to the channel's [KeyStoresDocument], if there is one.
	QueryClaim QueryKind = 13 // no Spool; Name, Key -> Claim, Documents

	QueryFindStable QueryKind = 14 // Message (a StableID) -> Found

	QueryTopic  QueryKind = 15 // Topic -> Topics[0]
	QueryTopics QueryKind = 16 // Queue ("" for all topics), Match, Limit, After -> Topics, More

	QueryTenants QueryKind = 17 // Queue, Name ("" for all tenants), Largest, Limit, After -> Tenants, More

	// QueryTrail lists the places of each message, from the given id to the one where it is stored or has ended.
	// For the id of a publish, it lists the stored copies, and says what became of the others.
	// If that takes a scan of the spool and Scan is not set, it only sets More.
	QueryTrail QueryKind = 18 // IDs, Stable, Scan -> Found, LostCopies, OtherCopiesAcked, More

	// QueryDiagnosis says why the messages of a queue wait. Without a Queue, it covers the named queues or else all, and
	// leaves out the normal waits. It works even while the spool is suspended.
	QueryDiagnosis QueryKind = 19 // Queue, Names -> Spools[0], Diagnosis

	// QueryPayloads is like QueryMessages for the messages whose payloads contain Text. It may stop before it has found any.
	QueryPayloads QueryKind = 20 // Queue, Text, State, Tenant, Group, Limit, AfterMessage -> Messages, More, Search

	// QueryReasons ranks the failure reasons among the first messages. With ByReason, it counts all matches instead.
	QueryReasons QueryKind = 21 // Queue, State, Tenant, ByReason, Limit -> Reasons, More

	// QueryFinished lists the finished messages that a queue keeps, newest first.
	QueryFinished QueryKind = 22 // Queue, Tenant, Group, Stage, Limit, AfterMs, AfterMessage -> Finished, More

	lastQuery = QueryFinished
)

// Query asks for a part of the state.
type Query struct {
	Kind         QueryKind
	Spool        string
	Queue        string
	Names        []string // only these queues; nil: all
	Match        string   // an unanchored RE2 expression; "": all
	Limit        int      // at least 1
	After        string   // the name of the previous page's last item
	AfterMessage uint64   // a message's number in the queue
	State        MessageState
	Token        Token
	Document     DocumentKind
	Name         string // the name of a document or a tenant, or the id of a job

	Message MessageID   `json:",omitzero"`
	Key     Fingerprint `json:",omitzero"`
	Topic   string      `json:",omitempty"`
	Tenant  string      `json:",omitempty"` // only this tenant's messages or schedules; "": all

	// Largest makes QueryTenants list the tenants with the most waiting messages first. After is then ignored.
	Largest bool `json:",omitempty"`

	// Follow makes QueryInspect accept a handle whose message has changed state since.
	Follow bool `json:",omitempty"`

	Group  string      `json:",omitempty"` // only the messages of this group of Tenant; "": all
	IDs    []MessageID `json:",omitempty"`
	Stable bool        `json:",omitempty"` // each of the IDs is a [StableID]
	Scan   bool        `json:",omitempty"`

	// MaxBytes, unless it is 0, ends a page of documents, topics or named queues early, once their documents, filters
	// or metadata are that long.
	MaxBytes int `json:",omitempty"`

	Text string `json:",omitempty"`

	ByReason ReasonFilter `json:",omitzero"`

	Stage   Stage `json:",omitempty"` // 0: all
	AfterMs int64 `json:",omitempty"` // the [Finished.KeptFromMs] of AfterMessage

	// Reach, if set, leaves other queues and topics out of listings, sums, diagnoses and searches.
	Reach *Reach `json:",omitempty"`

	Permit Permit `json:",omitzero"` // see [Permits]

	// Abandoned reports whether the caller has stopped waiting. If it returns true, the query ends early with
	// an incomplete answer. Abandoned may be nil.
	Abandoned func() bool `json:"-"`
}

func (q *Query) abandoned() bool { return q.Abandoned != nil && q.Abandoned() }

// fills reports whether a page with so many items and bytes is complete.
func (q *Query) fills(items, bytes int) bool {
	return items == q.Limit || q.MaxBytes > 0 && bytes >= q.MaxBytes
}

// Needs returns the log version that a node must support to answer the query, or 0 if every node that serves
// can. A node rejects a field that it does not know by itself, so only a new kind or a new value needs a version.
func (q *Query) Needs() Version {
	if q.Kind > lastQuery {
		return LastVersion + 1
	}
	if q.Kind == QueryFinished {
		return Results
	}
	if q.Kind == QueryReasons {
		return ReasonJobs
	}
	if q.Kind == QueryDocuments && q.Tenant != "" {
		return ManySchedules
	}
	if q.Document == DeclarationsDocument {
		return Declarations
	}
	return 0
}

// QueryResult is the result of a [Query]. Code is CodeOK, or the reason why the query failed.
type QueryResult struct {
	Code         Code
	AppliedIndex uint64
	More         bool // there is a next page
	QueueCount   uint64
	Sum          Stats
	Queues       []QueueStats
	QueueNumber  uint64   // the queue's number, as in [MessageID]; set by QueryMessages, and from log version [DeliveryOptions] on also by QueryQueue
	IDs          IDSpace  `json:",omitzero"` // set by QueryQueue
	StableID     StableID `json:",omitzero"` // set by QueryInspect, from log version [StableIDs] on
	Messages     []MessageInfo
	Trace        TraceContext `json:",omitzero"` // loaded together with Payload
	Envelope     Envelope     `json:",omitzero"` // loaded together with Payload
	Payload      string       // see [QueryResult.Load]
	Revision     uint64       // see [Machine.Revision]
	Documents    []DocumentInfo
	Spools       []SpoolInfo
	Jobs         []Job          `json:",omitempty"`
	Found        []Found        `json:",omitempty"`
	Next         string         `json:",omitempty"` // the last queue that was searched, if more remain
	Claim        *ClaimInfo     `json:",omitempty"` // the state of a channel's deduplication key; nil if the key is unknown
	Topics       []TopicStats   `json:",omitempty"`
	Tenants      []TenantInfo   `json:",omitempty"`
	Publishes    []FoundPublish `json:",omitempty"` // on the first page, from log version [Trails] on
	Rules        Version        `json:",omitempty"` // the adopted log version; set by QuerySpool, from log version [WholeSpools] on

	// These are set from log version [WiderSearches] on.
	FromChannels     []Found `json:",omitempty"` // on the first page of QueryFindKey: what channels have stored under the key
	LostCopies       []Found `json:",omitempty"` // the copies of the publishes that were discarded, expired or replaced
	OtherCopiesAcked bool    `json:",omitempty"` // Found and LostCopies have every copy of the publishes that was not acked

	Diagnosis *Diagnosis    `json:",omitempty"`
	Search    PayloadSearch `json:",omitzero"`
	Reasons   Reasons       `json:",omitzero"`

	Finished []ListedFinished `json:",omitempty"`

	placed *Placed // the payload's location, if it is not loaded
}

// DocumentInfo describes a document. For a channel, it also describes the claims that deliveries hold on
// the channel's deduplication keys.
type DocumentInfo struct {
	Name        string
	Version     uint64
	ChangedAtMs int64
	Document    string
	Claims      ClaimStats // set only for a channel
	LastTick    int64      `json:",omitempty"` // for a schedule, the tick of its last stored message, in Unix seconds
}

// ClaimInfo describes one of a channel's deduplication keys: which delivery to the channel has claimed the
// key (Owner), and whether the key is marked as processed (Settled).
type ClaimInfo struct {
	Owner      Owner
	Settled    bool
	LapsesInMs int64 // the time until the owner's hold on the key expires; 0 if it has expired or the key is marked as processed
}

// Light reports whether the query is cheap enough to run while the machine is locked. Other queries must
// run on a point-in-time copy of the machine (an [Image]).
func (q Query) Light() bool {
	switch q.Kind {
	case QueryQueue, QueryInspect, QueryDocument, QueryJobs, QueryFind, QueryFindKey, QueryClaim, QueryTopic:
		return true
	}
	return q.Kind == QueryDocuments && q.Document == ScheduleDocument
}
