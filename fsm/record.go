package fsm

// The records are what a saved machine consists of. Package snapshot turns
// them into bytes and back; everything else the machine can derive.

// HeaderRecord is the state that belongs to no spool.
type HeaderRecord struct {
	Index     uint64 // of the last applied log entry
	NowMs     int64  // log time
	NextQueue uint64 // the number of the next queue made
	Secret    Secret
	ClusterID string   // "": OpInit has not been applied
	Hash      uint64   // of the whole machine, see [Machine.Hash]
	Revision  uint64   // see [Machine.Revision]
	Rules     Version  // see [Machine.Rules]
	Defaults  Settings // of a queue that is created without any, where Rules isn't 0
	IDOffset  StableID // see [IDSpace]
}

// SpoolRecord is a spool without its queues.
type SpoolRecord struct {
	Name      string
	Caps      Caps
	Suspended bool
}

// QueueRecord is a queue without its messages and remembered keys.
type QueueRecord struct {
	Number      uint64
	Spool       string
	Name        string
	CreatedAtMs int64
	State       QueueState
	Settings    Settings
	NextMessage uint64 // the number of the next message
	RateMicros  int64  // when the delivery limit is next at rest, Unix microseconds
	Totals      Totals
	Jobs        []Job // in the order in which they were opened

	Changes       uint64 // see [Point]
	LastReceiveMs int64
	Gaps          []Gap
	Metadata      Metadata
	OffsetFrom    uint64 // see [IDSpace]
}

// MessageRecord is one stored message.
type MessageRecord struct {
	Number          uint64
	State           MessageState // StateVisible (also while delayed), StatePending or StateFailed
	CreatedAtMs     int64
	FirstVisibleMs  int64 // or from when retention counts since; 0: stored by the rules before [VisibleFirst]
	DueMs           int64 // waiting: visible from; pending: the lease's expiry, 0 never; failed: since when, 0 not known
	Moves           uint32
	Retries         uint32
	LeaseMaxRetries uint32  // pending: the retries at which an expiry fails the message; failed: its [Failure]
	Traced          bool    // the payload begins with a [TraceContext], in binary
	Payload         string  // of [MaxTextBytes] at most
	Placed          *Placed // where the payload is, if not here
	Origin          *Origin // nil for most

	// These are set since [DeliveryOptions].
	Enveloped         bool   // an [Envelope] follows the trace context
	UnlimitedRetries  bool   // pending: an expiry ignores LeaseMaxRetries
	BackoffMs         uint32 // pending: the wait if the lease expires; waiting: the backoff that DueMs includes
	Change            uint64 // the queue's count of changes after the message's last one
	FirstReceivedAtMs int64
	Reason            string
	Group             Fingerprint // zero: none
	UnblockedAtMs     int64       // the latest removal of a predecessor in its group, or 0
	ReceiveKey        Fingerprint // pending: the key that it was granted under, or zero
	Position          uint32      // its index in that grant

	// Birth is set since [PayloadIdentity], and only if the other fields do not imply it. See
	// [MessageRecord.BirthIn].
	Birth Birth
	// KeptID is the [EarlierID] of a message that was stored before [StableIDs] and moved since.
	KeptID StableID
}

// ReceiptRecord is a remembered settlement or receive key. Receipts are recorded in the
// order in which they were made.
type ReceiptRecord struct {
	Key  Fingerprint
	AtMs int64
	Sent MessageID // what an ack-and-send appended
}

// ClaimRecord is one remembered key. A queue's claims are recorded in the
// order in which they were made, first those without attempts and then those with.
type ClaimRecord struct {
	Key         Fingerprint
	Message     uint64
	ClaimedAtMs int64
	// Attempts is 0 for an ordinary key. Otherwise it has bit n−1 for each [Command.Attempt] n that
	// was applied, and bit 16 after a collision.
	Attempts uint32
}

// DocumentRecord is a connector, a key of the API, or what a channel is configured by.
type DocumentRecord struct {
	Name        string
	Version     uint64
	ChangedAtMs int64
	Document    string
}

// ChannelRecord is a channel without its claims and marks.
type ChannelRecord struct {
	DocumentRecord
	Totals ClaimTotals
}

// MarkRecord is how far a channel has read a source.
type MarkRecord struct {
	Source     Fingerprint
	Generation uint64
	Next       uint64
}

// ChannelClaimRecord is a claim that was made in a channel's name.
type ChannelClaimRecord struct {
	Key          Fingerprint
	Owner        Owner
	ClaimedAtMs  int64
	LapsesAtMs   int64 // 0 once it is settled
	WindowEndsMs int64
	Settled      bool
}
