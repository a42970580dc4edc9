package fsm

// A saved machine consists of the records in this file. Package snapshot encodes and decodes them. The
// machine derives the rest of its state from them.

// HeaderRecord is the state that belongs to no spool.
type HeaderRecord struct {
	Index     uint64 // the index of the last applied log entry
	NowMs     int64  // log time, which is the machine's clock
	NextQueue uint64 // the number of the next queue to be created
	Secret    Secret
	ClusterID string   // empty until OpInit has been applied
	Hash      uint64   // the hash of the whole machine; see [Machine.Hash]
	Revision  uint64   // see [Machine.Revision]
	Rules     Version  // the cluster's log version; see [Machine.Rules]
	Defaults  Settings // the default settings of a new queue, if Rules is not 0
	IDOffset  StableID // see [IDSpace]
	Calls     CallCounts
}

// SpoolRecord is a spool without its queues.
type SpoolRecord struct {
	Name      string
	Quotas    Quotas
	Suspended bool
}

// QueueRecord is the saved state of a queue, without its messages and deduplication keys.
type QueueRecord struct {
	Number      uint64
	Spool       string
	Name        string
	CreatedAtMs int64
	State       QueueState
	Settings    Settings
	NextMessage uint64 // the number of the next message
	RateMicros  int64  // when the rate limit's bucket is full again, in Unix microseconds
	Totals      Totals
	Jobs        []Job // in the order in which they were opened

	Changes       uint64 // the count of changes to the queue's messages; see [Point]
	LastReceiveMs int64
	Gaps          []Gap
	Metadata      Metadata
	OffsetFrom    uint64 // see [IDSpace]

	UnnamedGrantMs int64 // when a message without a tenant was last leased; set from log version [Tenants] on

	Schedule       Schedule
	UnackedSinceMs int64  // see [Stats.UnackedMs]
	LastSuspect    uint64 // the number of the suspect that was leased last; see [Suspects]
	Probation      Probation
	Restart        Restart
	Raise          Raise
	Watch          Watch

	UngroupedGrantMs int64 // when a coalescing queue last delivered a message without a group, or 0

	OutputCount    uint64 // the number of the latest [OutputRecord]
	ResultsSinceMs int64  // its last receive before it began to keep results

	Trail      TrailRecord
	LostCopies []TrailRow // the copies of publishes that were discarded, expired or replaced
}

// MessageRecord is one stored message.
type MessageRecord struct {
	Number          uint64
	State           MessageState // StateVisible (also while delayed), StatePending or StateFailed
	CreatedAtMs     int64
	FirstVisibleMs  int64 // the start of retention; 0 if the message was stored before log version [VisibleFirst]
	DueMs           int64 // depending on State: when the message becomes visible, when its lease expires (0: never), or when it failed (0: unknown)
	Moves           uint32
	Retries         uint32
	LeaseMaxRetries uint32  // if pending, the retry limit that applies if the lease expires; if failed, the cause as a [Failure] value
	Traced          bool    // the payload begins with a [TraceContext], in binary
	Payload         string  // at most [MaxTextBytes] long
	Placed          *Placed // the payload's location, if it is not in memory
	Origin          *Origin // where and why the message failed; nil unless it was then moved to another queue

	// The following fields are set from log version [DeliveryOptions] on.
	Enveloped         bool   // an [Envelope] follows the trace context
	UnlimitedRetries  bool   // if leased, LeaseMaxRetries does not apply when the lease expires
	BackoffMs         uint32 // if pending, the backoff to apply if the lease expires; if waiting, the backoff included in DueMs
	Change            uint64 // the value of [QueueRecord.Changes] when this message last changed
	FirstReceivedAtMs int64
	Reason            string
	Group             Fingerprint // of [Envelope.GroupKey]; zero if ungrouped
	UnblockedAtMs     int64       // when an earlier message of this message's group was last removed, or 0
	ReceiveKey        Fingerprint // if leased, the idempotency key of the receive that leased the message, or zero
	Position          uint32      // the message's index among those that were leased under ReceiveKey

	// Birth is the id and creation time that the message had when it was first sent, before any move to
	// another queue. It is set only from log version [PayloadIdentity] on, and only if the other fields do not
	// imply it. [MessageRecord.BirthIn] returns the id and time whether or not Birth is set.
	Birth Birth
	// KeptID is the id that SQS clients saw for the message before the cluster upgraded to log version
	// [StableIDs] (see [EarlierID]). It is set only if the message was stored before that upgrade and was
	// moved to another queue after it.
	KeptID StableID
	// Publication is nil unless the message is a copy from a topic.
	Publication *Publication
	// Shares says that the payload is saved under Publication.ID, so Payload and Placed are empty.
	Shares bool
	// Saved is how many bytes compression has taken off the payload, or 0 if it is not compressed.
	Saved uint32

	// Tenant is a copy of the tenant in the message's envelope, because the envelope is stored with the
	// payload and may not be in memory.
	//
	// TurnMs is when that tenant last got a lease, which determines its position in the tenants' delivery
	// order. It is set only in the tenant's next message, and only if that message was already
	// ready when the lease was granted.
	Tenant string
	TurnMs int64
	// Share is set in the tenant's next message, or in all of its messages if it has no next one.
	Share Share

	Sheltered bool // see [ShelteredLeases]
	Priority  uint8
	Spared    bool  // see [SparedMessages]
	Suspicion uint8 // 0, or one more than the postponements that remain; see [Suspects]
}

// ReceiptRecord is the saved form of a receipt, by which the machine recognizes the retry of a request
// that it has already applied. The request either ended a lease, as an ack does, or was a receive with an
// idempotency key. Receipts are saved in the order in which they were made.
type ReceiptRecord struct {
	Key  Fingerprint
	AtMs int64
	Sent MessageID // the message that was sent, if the remembered request was an ack-and-send
}

// ClaimRecord is one stored deduplication key. A snapshot lists a queue's ordinary keys first, and then
// the keys of sends that carried an attempt number (see [Command.Attempt]), whose Attempts field is not 0.
// Each list is in the order in which the keys were stored.
type ClaimRecord struct {
	Key         Fingerprint
	Message     uint64
	ClaimedAtMs int64
	// Attempts is a bit set that distinguishes a retry from a different send with the same key. It is 0 for
	// an ordinary key. Bit n−1 is set if a send with attempt number n was applied. Bit 16 is set once two
	// different requests have used the key.
	Attempts uint32
	// Group is a hash of the message's group if the send had a [KeyScope], and otherwise 0.
	Group uint32
}

// DocumentRecord is a saved document, such as a connector, an API key or a channel's
// configuration.
type DocumentRecord struct {
	Name        string
	Version     uint64
	ChangedAtMs int64
	Document    string
}

// ChannelRecord is a channel without its deduplication keys ([ChannelClaimRecord]) and its stored read
// positions ([MarkRecord]).
type ChannelRecord struct {
	DocumentRecord
	Totals ClaimTotals
}

// MarkRecord is a channel's position in a source, such as a Kafka partition.
type MarkRecord struct {
	Source     Fingerprint
	Generation uint64
	Next       uint64
}

// ChannelClaimRecord is a channel's claim on a deduplication key. The claim is settled once its delivery
// has succeeded.
type ChannelClaimRecord struct {
	Key          Fingerprint
	Owner        Owner
	ClaimedAtMs  int64
	LapsesAtMs   int64 // when the claim on the key expires unless its delivery succeeds; 0 once it has succeeded
	WindowEndsMs int64
	Settled      bool
	Stored       MessageID // the message or publish that the command which settled the claim has stored, or zero
}
