package fsm

import (
	"cmp"
	"math"

	"github.com/spoolraft/spoolraft/fsm/internal/table"
)

// Origin records where and why a message failed before it was moved to its current queue. If the message
// fails there too and is moved again, it normally gets a new origin. From log version [FirstOrigins] on
// there is one exception: a message that reached its current queue by an [OpDeadLetter] keeps the record
// of its earlier failure. An Origin is never modified.
type Origin struct {
	Queue      string // the queue's name
	FailedAtMs int64  // 0 if unknown
	Retries    uint32
	Failure    Failure

	// These are set only if the message was moved after the cluster upgraded to log version [DeliveryOptions].
	Reason      string    `json:",omitempty"`
	ID          MessageID `json:",omitzero"`  // the id in the queue where it failed
	CreatedAtMs int64     `json:",omitempty"` // the creation time in that queue

	// DeadLettered says that the message's last move was an [OpDeadLetter]. Receives and FirstReceivedAtMs are
	// set only in that case. If the message is dead-lettered several times in a row, Receives adds up its
	// deliveries in all of the queues that it left, and FirstReceivedAtMs is the time of the earliest one.
	DeadLettered      bool   `json:",omitempty"`
	Receives          uint32 `json:",omitempty"` // the number of deliveries before the move
	FirstReceivedAtMs int64  `json:",omitempty"` // 0 if unknown
}

// valid reports whether the origin is nil or within bounds.
func (o *Origin) valid() bool {
	return o == nil || ValidName(o.Queue) && o.FailedAtMs >= 0 && o.Retries <= MaxMaxRetries && validReason(o.Reason)
}

func (o *Origin) digest(number uint64) uint64 {
	h := digest(9).word(number).text(o.Queue).word(uint64(o.FailedAtMs)).word(uint64(o.Retries)<<8 | uint64(o.Failure))
	if o.ID != (MessageID{}) || o.Reason != "" {
		h = h.word(o.ID.Queue).word(o.ID.Message).word(uint64(o.CreatedAtMs)).text(o.Reason)
	}
	if o.DeadLettered {
		h = h.word(uint64(o.Receives)).word(uint64(o.FirstReceivedAtMs))
	}
	return uint64(h)
}

// originAfterMove returns the [Origin] that the message x gets when it is moved from q to another queue.
// An Origin records where and why a message failed.
func (q *queue) originAfterMove(number uint64, x *message, deadLetter bool) *Origin {
	was := q.origin(number)
	letter := was != nil && was.DeadLettered
	if x.state != StateFailed && !letter {
		return was
	}
	var o *Origin
	if letter && (x.state != StateFailed || q.rules >= FirstOrigins) {
		first := *was
		first.DeadLettered, first.Receives, first.FirstReceivedAtMs = false, 0, 0
		o = &first
	} else {
		o = &Origin{Queue: q.name, FailedAtMs: x.dueMs, Retries: uint32(x.retries), Failure: x.failure()}
		if q.rules >= DeliveryOptions {
			o.Reason, o.ID, o.CreatedAtMs = q.reason(number), MessageID{q.number, number}, x.createdAtMs
		}
	}
	if deadLetter {
		o.DeadLettered, o.Receives, o.FirstReceivedAtMs = true, uint32(x.retries)+1, x.firstReceivedMs
		if x.failure() == FailedByExpiry {
			o.Receives-- // The message failed because its retention ended, so there is no final delivery to count.
		}
		if was != nil {
			o.Receives += min(was.Receives, math.MaxUint32-o.Receives)
			o.FirstReceivedAtMs = cmp.Or(was.FirstReceivedAtMs, o.FirstReceivedAtMs)
		}
	}
	return o
}

// origins records, for each message of a queue that was moved there after failing, where it failed (its
// [Origin]). It is keyed by message number.
type origins = table.Table[[8]uint64, *originText]

// originText is the part of an [Origin] that consecutive messages share: the name of the queue in which
// they failed, and the reason.
type originText struct{ queue, reason string }

// origin returns where and why a message failed before it was moved to this queue, or nil if the queue has
// no such record for the message.
func (q *queue) origin(number uint64) *Origin {
	var r [8]uint64
	text, ok := q.origins.Get(table.Key{First: number}, &r)
	if !ok {
		return nil
	}
	failedAtMs := int64(r[1])
	return &Origin{
		Queue: text.queue, Reason: text.reason, FailedAtMs: failedAtMs, ID: MessageID{r[2], r[3]}, CreatedAtMs: timeSince(failedAtMs, r[4]),
		FirstReceivedAtMs: timeSince(failedAtMs, r[5]), Receives: uint32(r[6]), Retries: uint32(r[7] >> 9), Failure: originFailure(&r), DeadLettered: r[7]&1 != 0,
	}
}

func originFailure(row *[8]uint64) Failure { return Failure(row[7] >> 1) }

func (q *queue) addOrigin(number uint64, o *Origin) {
	if o == nil {
		return
	}
	var previous [8]uint64
	last, _ := q.origins.MaxKey()
	text, _ := q.origins.Get(last, &previous)
	if text == nil || *text != (originText{o.Queue, o.Reason}) {
		text = &originText{o.Queue, o.Reason}
	}
	how := uint64(o.Retries)<<9 | uint64(o.Failure)<<1
	if o.DeadLettered {
		how++
	}
	q.origins.Set(&[8]uint64{
		number, uint64(o.FailedAtMs), o.ID.Queue, o.ID.Message, since(o.FailedAtMs, o.CreatedAtMs),
		since(o.FailedAtMs, o.FirstReceivedAtMs), uint64(o.Receives), how,
	}, text)
	q.content += o.digest(number)
}

func (q *queue) removeOrigin(number uint64) {
	if o := q.origin(number); o != nil {
		q.origins.Remove(table.Key{First: number})
		q.content -= o.digest(number)
	}
}
