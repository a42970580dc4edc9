package fsm

// Code says what the machine decided. The numeric values are part of the peer protocol.
type Code uint8

// The result codes. CodeQueueNotFound and all later codes are rejections. A rejected command changes
// nothing, with two exceptions:
//
//   - A rejected OpSendInOrder has stored the items that [Result.Sent] lists.
//   - A send that repeats both the key and the attempt number of an earlier send is a different message
//     with the same key (see [Command.Attempt]). The machine records this collision even if it rejects the
//     send.
const (
	CodeOK Code = 0
	// CodeDuplicate means that the command repeats an earlier one: a send with a deduplication key or a call, an
	// OpOpenJob, or a command that ended a lease. It is also returned for a claim on a key that a channel has
	// already processed. For a send, ID is the original message.
	CodeDuplicate      Code = 1
	CodeEmpty          Code = 2 // a receive found no visible message, or no bulk job is running
	CodeQueueNotFound  Code = 10
	CodeSpoolNotFound  Code = 11
	CodeSpoolSuspended Code = 12
	CodeQueueExists    Code = 13
	CodeQueueDeleting  Code = 14
	CodeQueueReplaced  Code = 15
	CodeNotFailed      Code = 16
	CodeDedupDisabled  Code = 17
	CodeDedupInFlight  Code = 18 // another send with the same key has no outcome yet; the leader returns this without proposing the command
	// CodeDedupClaimed has two causes. The first is an ack-and-send with a deduplication key that is already
	// in use; ID is then that key's message. The second is a delivery to a channel that has already processed
	// a different body with the same key.
	CodeDedupClaimed   Code = 19
	CodeStaleToken     Code = 20
	CodeInvalidToken   Code = 21
	CodeRateLimited    Code = 22 // RetryAfterMs is set
	CodeSpoolFull      Code = 23 // Quota and Max are set
	CodeRetentionLimit Code = 24 // Max is set
	CodeQueueLimit     Code = 25 // Max is set
	CodeInvalidCommand Code = 26 // a field is out of bounds; handlers normally reject this before they propose
	CodeNotInitialised Code = 27 // no OpInit has been applied yet

	CodeDocumentNotFound Code = 28 // the stored configuration does not exist, such as the channel that a command names
	// CodeVersionConflict means that a document or metadata does not have the expected version.
	// [Result.Version] is then the current version, or 0 if none exists. For a command on a mark (a stored
	// read position), the code means that the mark is not at the expected position.
	CodeVersionConflict Code = 29
	CodeDocumentLimit   Code = 30 // Max is set
	CodeClaimInFlight   Code = 31 // another owner holds the channel's deduplication key; RetryAfterMs is the time until that hold times out
	// CodeClaimLost means that the delivery named by [Command.Owner] does not hold the channel's deduplication
	// key, or cannot release that key. For a command on a channel's stored read position, it means that
	// another reader has taken over the source, such as a Kafka partition.
	CodeClaimLost   Code = 32
	CodeChannelFull Code = 33 // the channel has reached its limit of keys; Max is set

	CodeSpoolExists   Code = 34
	CodeSpoolNotEmpty Code = 35 // the spool still has queues or topics, so it cannot be deleted
	CodeSpoolLimit    Code = 36 // Max is set

	CodeJobNotFound    Code = 41
	CodeJobExists      Code = 42 // a different job has the same id
	CodeJobLimit       Code = 43 // the queue has the maximum number of running jobs; Max is set
	CodeTargetNotFound Code = 44 // the target queue does not exist

	CodeReceiveKeySpent   Code = 45 // the receive repeats the [Command.ReceiveKey] of an earlier receive whose leases have all ended
	CodePredecessorFailed Code = 46 // [Result.Item] returns this for a send of an OpSendInOrder that follows a refused send
	CodeNoDeadLetterQueue Code = 47 // the settings would have DeadLetterExpired without a DeadLetterQueue

	CodeTopicNotFound        Code = 48
	CodeTopicExists          Code = 49 // the existing topic has other settings; with equal settings, the code is CodeDuplicate
	CodeTopicReplaced        Code = 50
	CodeTopicLimit           Code = 51 // Max is set
	CodeSubscriptionNotFound Code = 52
	CodeSubscriptionLimit    Code = 53 // Max is set
	CodeNoSubscription       Code = 54 // a native topic has no active subscription, or no queue would get a copy and the topic has RequireMatch set
	CodeCopiesTooLarge       Code = 55 // Max is set
	CodeStaleRoute           Code = 56 // the topic's filters have changed since the [Route] was computed

	CodeCoalescingFixed       Code = 57 // the update would change [Settings.Coalesce]
	CodeCoalescingNeedsTarget Code = 58 // the settings would have Coalesce without a DeadLetterQueue

	CodeStalePermit Code = 59 // a document has changed since a node allowed the request; see [Permit]
	CodeCatchingUp  Code = 60 // overdue expiries must be applied first; the command changed nothing, and should be proposed again
	CodeNotDelayed  Code = 61 // the message to run now is leased or has failed

	CodeCallForgotten Code = 62 // the machine cannot tell whether an earlier attempt of the [Call] was stored; this one was not

	CodeJobRunning Code = 63 // a purge for all tenants would overtake a running move or recovery

	CodeResultsDisabled Code = 64 // the queue has no [Settings.ResultRetentionSeconds]
	CodeMessageNotFound Code = 65 // for a [Status]: the spool has never had the message, or does not remember its key

	CodeGroupNeedsTenant Code = 66 // the next stage of a tenant's message names a group but no tenant, and one of the two queues keeps results

	CodeUnreadablePayload Code = 67 // the filter of the subscription of Queue cannot read the payload; the accepting node returns this without proposing the publish
)

// Changed reports whether the command changed anything. It is false for a duplicate.
func (c Code) Changed() bool { return c == CodeOK }

// QuotaKind identifies a quota of a spool, for [CodeSpoolFull] and [CodeDocumentLimit].
type QuotaKind uint8

// The quotas that a send or a new schedule can exceed.
const (
	QuotaMessages  QuotaKind = 1
	QuotaDataBytes QuotaKind = 2
	QuotaDedupKeys QuotaKind = 3
	QuotaSchedules QuotaKind = 4
)

// Result is the machine's response to one command. Only the fields that apply to the command
// and the code are set.
type Result struct {
	Code             Code
	Quota            QuotaKind
	Stored           bool      // for CodeStaleToken: the message is still in its queue; set from log version [DeliveryOptions] on
	Collision        bool      // the send was stored although its key was in use, because it is a different message and not a retry; see [Command.Attempt]
	Ungrouped        bool      // the send was stored in a coalescing queue, but has no group
	Priority         uint8     // of a received message
	ID               MessageID // the message's id; zero if OpMarkAndSend skipped a source record (such as a Kafka record) that was already handled
	Moves            uint32    // the message's count of state changes, needed to build its handle after a send or its lease after a receive
	Retries          uint32    // the message's retry count; for OpSendMany, the number of sends that were duplicates
	LeaseExpiresAtMs int64     // 0 if the lease never expires; for OpClaim, when the claim lapses
	CreatedAtMs      int64     // when a received message was created; 0 before log version [MessageTimes]
	RetryAfterMs     int64
	Max              uint64       // the limit that caused a rejection; if OpMoveMark assigns a source (such as a Kafka partition) to a new reader, the position at which to resume reading
	Version          uint64       // OpPutDocument, OpSubscribe: the new version; if OpMoveMark assigns a source to a new reader, the [Command.Generation] that this reader must use
	Trace            TraceContext // the trace context of a received message; loaded together with Payload
	Payload          string       // a message's payload, which may be empty until [Result.Load]; for a bundle, the encoded results of its commands (see [Result.Unbundle])
	Queue            *QueueInfo   // set by OpCreateQueue and OpUpdateQueue; for CodeQueueReplaced, the current queue
	Deliveries       []Delivery   // OpReceiveMany: at least one if Code is CodeOK
	Spool            *SpoolInfo   // OpCreateSpool, OpUpdateSpool

	// These fields are set from log version [DeliveryOptions] on.
	AtMs     int64    // the log time of a successful receive or lease renewal, or of a repeat with the same [Command.ReceiveKey]
	Backoff  bool     // for a successful receive, or a repeat of it: whether the queue has a RetryBackoff
	Suspect  bool     // for a receive with [Command.Guard], but not a repeat of it: whether it has leased a suspect
	Keeps    bool     // for a successful send or receive, or a repeat of it: whether the queue keeps results
	Envelope Envelope // OpReceive: see [Delivery]
	Reason   string
	Origin   *Origin
	Sent     []Sent // OpSendInOrder: the accepted sends; Code belongs to the first refused send, if any
	Holder   Owner  // OpClaim, OpClaimAndSend: the owner that has processed the key, or is processing it

	// These fields are set from log version [Topics] on.
	Topic       *TopicInfo   // OpCreateTopic, OpUpdateTopic; for CodeTopicReplaced, the current topic
	Targets     []uint64     // for a publish: the number of each copy's queue; only a dead-letter queue can appear twice
	Publication *Publication // OpReceive: see [Delivery]

	// These fields are set for OpReceive from log version [Trails] on; see [Delivery].
	StableID StableID
	First    *Birth

	placed *Placed // the payload's location, if it is not loaded
}

// Delivery is one of the messages that a command leased.
type Delivery struct {
	ID                MessageID
	StableID          StableID // stays the same when the message moves to another queue; set from log version [StableIDs] on
	Moves             uint32   // the message's count of state changes, needed to build its lease token
	Retries           uint32
	Priority          uint8
	LeaseExpiresAtMs  int64 // 0 if the lease never expires
	CreatedAtMs       int64 // when the message was created; 0 before log version [MessageTimes]
	FirstReceivedAtMs int64 // when the message was first received from this queue; set from log version [DeliveryOptions] on
	Trace             TraceContext
	Payload           string
	Envelope          Envelope     // like Payload, empty until [Result.Load] is called if the payload is on disk
	Reason            string       // the latest failure reason
	Origin            *Origin      // where the message failed before it was moved, or nil
	Publication       *Publication // nil unless the message is a copy from a topic
	First             *Birth       // nil unless the message has moved under log version [Trails] or later

	placed *Placed
}

// Outcome is the outcome of one command among several. It holds either a result, or an error
// that wraps exactly one of [ErrNotApplied], [ErrUnknown] and [ErrClosed].
type Outcome struct {
	Result Result
	Err    error
}
