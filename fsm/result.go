package fsm

import (
	"errors"
	"fmt"
	"strings"
)

// The outcomes of a proposal that never became a [Result]. Every failure of
// agreement is exactly one of them.
var (
	// ErrNotApplied: the command did not enter a log and never will.
	ErrNotApplied = errors.New("not applied")
	// ErrUnknown: the command may have been applied, or may yet be.
	ErrUnknown = errors.New("outcome unknown")
	// ErrClosed: this node is shutting down and the command entered no log.
	ErrClosed = errors.New("closed")
)

// NotAppliedError is an [ErrNotApplied] with a cause that may be shown to clients. The cause is a
// clause that can follow "because".
type NotAppliedError string

func (e NotAppliedError) Error() string { return ErrNotApplied.Error() + ": " + string(e) }

// Unwrap returns [ErrNotApplied].
func (e NotAppliedError) Unwrap() error { return ErrNotApplied }

// Causes that both the cluster and the APIs report.
const (
	ErrNoLeader     NotAppliedError = "no leader is known to this node"
	ErrNoState      NotAppliedError = "this node has not received the cluster's state yet"
	ErrShuttingDown NotAppliedError = "this node is shutting down"
)

// CauseOf returns what a client may be told about a request that was not applied.
func CauseOf(err error) string {
	if cause, ok := errors.AsType[NotAppliedError](err); ok {
		return string(cause)
	}
	if behind, ok := errors.AsType[*BehindError](err); ok && len(behind.Nodes) > 0 {
		return "an earlier version runs on " + strings.Join(behind.Nodes, ", ")
	} else if ok {
		return "it has not finished an upgrade that this request needs"
	}
	if errors.Is(err, ErrClosed) {
		return string(ErrShuttingDown)
	}
	return "this node cannot process the request right now"
}

// BehindError is an [ErrNotApplied] of a command, or of a query, that some nodes do not
// know: they run an earlier version. Without any, the cluster is about to adopt the
// version that it needs.
type BehindError struct{ Nodes []string }

func (e *BehindError) Error() string {
	if len(e.Nodes) == 0 {
		return fmt.Sprintf("%v: the cluster has not adopted its version yet", ErrNotApplied)
	}
	return fmt.Sprintf("%v: an earlier version runs on %s", ErrNotApplied, strings.Join(e.Nodes, ", "))
}

// Unwrap returns [ErrNotApplied].
func (e *BehindError) Unwrap() error { return ErrNotApplied }

// Code says what the machine decided. Numbers are part of the peer protocol.
type Code uint8

// The codes. Everything from CodeQueueNotFound on is a refusal: the command
// changed nothing, apart from the items that [Result.Sent] lists and a collision of attempts.
const (
	CodeOK             Code = 0
	CodeDuplicate      Code = 1 // a keyed send whose key is remembered; ID is the original's. Or a claim of a settled key, a job that is open, or a repeated settlement
	CodeEmpty          Code = 2 // a receive that found nothing visible, or no job that runs
	CodeQueueNotFound  Code = 10
	CodeSpoolNotFound  Code = 11
	CodeSpoolSuspended Code = 12
	CodeQueueExists    Code = 13
	CodeQueueDeleting  Code = 14
	CodeQueueReplaced  Code = 15
	CodeNotFailed      Code = 16
	CodeDedupDisabled  Code = 17
	CodeDedupInFlight  Code = 18 // from the leader's batcher, never from the machine
	CodeDedupClaimed   Code = 19 // an ack-and-send whose key is remembered; ID is the holder's. Or a settled channel key with a different body
	CodeStaleToken     Code = 20
	CodeInvalidToken   Code = 21
	CodeRateLimited    Code = 22 // RetryAfterMs is set
	CodeSpoolFull      Code = 23 // Cap and Max are set
	CodeRetentionLimit Code = 24 // Max is set
	CodeQueueLimit     Code = 25 // Max is set
	CodeInvalidCommand Code = 26 // out of bounds; handlers refuse such before they propose
	CodeNotInitialised Code = 27 // no OpInit yet

	CodeDocumentNotFound Code = 28 // of claims: there is no such channel
	CodeVersionConflict  Code = 29 // Version is the document's or the metadata's, 0 where there is none. Of marks: it is elsewhere
	CodeDocumentLimit    Code = 30 // Max is set
	CodeClaimInFlight    Code = 31 // another owner's claim; RetryAfterMs is when it lapses
	CodeClaimLost        Code = 32 // the owner has no claim of the key, or none that can be released. Of marks: another one reads the source
	CodeChannelFull      Code = 33 // the channel remembers as many keys as it may; Max is set

	CodeSpoolExists   Code = 34
	CodeSpoolNotEmpty Code = 35 // it has queues, and is not deleted
	CodeSpoolLimit    Code = 36 // Max is set

	CodeJobNotFound    Code = 41
	CodeJobExists      Code = 42 // another one has the id
	CodeJobLimit       Code = 43 // all that the queue remembers run; Max is set
	CodeTargetNotFound Code = 44 // there is no queue to move to

	CodeReceiveKeySpent   Code = 45 // the receive key was granted messages, and all their leases have ended
	CodePredecessorFailed Code = 46 // from [Result.Item]: an earlier send of the command was refused
	CodeNoDeadLetterQueue Code = 47 // the settings would have DeadLetterExpired without a DeadLetterQueue
)

// Changed reports whether the command changed anything. A duplicate did not.
func (c Code) Changed() bool { return c == CodeOK }

// CapKind names a cap of a spool, for [CodeSpoolFull].
type CapKind uint8

// The caps that can be reached by a send.
const (
	CapMessages  CapKind = 1
	CapDataBytes CapKind = 2
	CapDedupKeys CapKind = 3
)

// MessageID is the queue's number in the cluster and the message's in the
// queue, both from 1.
type MessageID struct {
	Queue   uint64
	Message uint64
}

// Result is the machine's answer to one command. Only the fields that the
// code and the command call for are set.
type Result struct {
	Code             Code
	Cap              CapKind
	Stored           bool      // CodeStaleToken, since [DeliveryOptions]: the message is still in its queue
	Collision        bool      // a send was stored although its key is remembered; see [Command.Attempt]
	ID               MessageID // OpMarkAndSend: none where the record was done before
	Moves            uint32    // of the message, for its handle (sends) or its lease (receives)
	Retries          uint32
	LeaseExpiresAtMs int64 // 0: never. Of OpClaim: when the claim lapses
	CreatedAtMs      int64 // of a message that was received; 0: by the rules before [MessageTimes]
	RetryAfterMs     int64
	Max              uint64       // of a refusal. OpMoveMark that takes a source over: where the mark is
	Version          uint64       // OpPutDocument: of what was put. OpMoveMark that takes a source over: the generation
	Trace            TraceContext // of a message that was received, as Payload
	Payload          string       // see [Result.Load]
	Queue            *QueueInfo   // OpCreateQueue, OpUpdateQueue; CodeQueueReplaced: the one that is there
	Deliveries       []Delivery   // OpReceiveMany, at least one with CodeOK
	Spool            *SpoolInfo   // OpCreateSpool, OpUpdateSpool

	// These are set since [DeliveryOptions].
	AtMs     int64    // log time of a successful receive, replay or renewal
	Backoff  bool     // a successful receive or replay: the queue has a RetryBackoff
	Envelope Envelope // OpReceive: see [Delivery]
	Reason   string
	Origin   *Origin
	Sent     []Sent // OpSendInOrder: the accepted items; Code is that of the first refused one
	Holder   Owner  // OpClaim, OpClaimAndSend: the owner of the key that is settled or in flight

	placed *Placed // where the payload is, if not here
}

// Delivery is one message of several that a command leased.
type Delivery struct {
	ID                MessageID
	StableID          StableID // since [StableIDs]
	Moves             uint32   // for its lease
	Retries           uint32
	LeaseExpiresAtMs  int64 // 0: never
	CreatedAtMs       int64 // see [Result]
	FirstReceivedAtMs int64 // in this queue, since [DeliveryOptions]
	Trace             TraceContext
	Payload           string
	Envelope          Envelope // like Payload, it may need [Result.Load]
	Reason            string   // the latest failure reason
	Origin            *Origin  // where the message failed before it was moved, or nil

	placed *Placed
}

// Outcome is what became of one command among several: its result, or an error
// that is exactly one of [ErrNotApplied], [ErrUnknown] and [ErrClosed], wrapped.
type Outcome struct {
	Result Result
	Err    error
}
