package fsm

import "github.com/spoolraft/spoolraft/fsm/internal/table"

// Birth is the id and creation time that a message had when it was first sent. A move to another queue
// gives the message a new id but keeps its birth. The birth therefore identifies the message's payload for
// its whole life.
//
// Before the log version [PayloadIdentity], a move recorded only the [Origin]. The birth of a message that
// was moved in that way is its id and creation time in the queue where it last failed. If no such queue is
// recorded, the birth is its id and creation time in the queue that it was moved to.
type Birth struct {
	ID   MessageID
	AtMs int64
}

// impliedBirth derives the [Birth] of a message that has none recorded. It takes the id and creation time
// from the [Origin], which describes the message in the queue where it failed, or else from the current
// message. The result is correct for messages that were never moved and for most dead letters, so these
// messages need no memory for a recorded Birth.
func impliedBirth(id MessageID, createdAtMs int64, o *Origin) Birth {
	if o != nil && o.ID != (MessageID{}) {
		return Birth{o.ID, o.CreatedAtMs}
	}
	return Birth{id, createdAtMs}
}

// BirthIn returns the id and creation time that the message r had when it was first sent, before any move
// to another queue (see [Birth]). queue is the number of the queue that now holds the message.
func (r *MessageRecord) BirthIn(queue uint64) Birth {
	if r.Birth != (Birth{}) {
		return r.Birth
	}
	return impliedBirth(MessageID{queue, r.Number}, r.CreatedAtMs, r.Origin)
}

// births records the [Birth] of moved messages. Each row holds a message's current number, which is the
// key, followed by its original queue number, message number and creation time. A message has no row if
// [impliedBirth] can derive these values.
type births = table.Table[[4]uint64, struct{}]

// recordedBirth returns a message's [Birth] if the queue stores it. Otherwise it returns the zero value,
// and [impliedBirth] derives the birth.
func (q *queue) recordedBirth(number uint64) Birth {
	var r [4]uint64
	q.births.Get(table.Key{First: number}, &r)
	return Birth{MessageID{r[1], r[2]}, int64(r[3])}
}

func (q *queue) birth(number uint64, x *message) Birth {
	r := MessageRecord{Number: number, CreatedAtMs: x.createdAtMs, Origin: q.origin(number), Birth: q.recordedBirth(number)}
	return r.BirthIn(q.number)
}

// first returns the [Birth] that consumers see, or nil if the message has not moved since the cluster adopted
// log version [Trails]. A consumer may already know a message that moved earlier by its current id.
func (q *queue) first(number uint64, x *message) *Birth {
	hasMoved := q.origins.Len()+q.births.Len() > 0
	if !hasMoved || q.rules < Trails || number < q.trail.since {
		return nil
	}
	if b := q.birth(number, x); b.ID != (MessageID{q.number, number}) {
		return new(b)
	}
	return nil
}

func (b Birth) digest(number uint64) uint64 {
	return uint64(digest(28).word(number).word(b.ID.Queue).word(b.ID.Message).word(uint64(b.AtMs)))
}

func (q *queue) addBirth(number uint64, b Birth) {
	if b != (Birth{}) {
		q.births.Set(&[4]uint64{number, b.ID.Queue, b.ID.Message, uint64(b.AtMs)}, struct{}{})
		q.content += b.digest(number)
	}
}

func (q *queue) removeBirth(number uint64) {
	if q.births.Len() == 0 {
		return
	}
	if b := q.recordedBirth(number); b != (Birth{}) {
		q.births.Remove(table.Key{First: number})
		q.content -= b.digest(number)
	}
}

// BirthOf returns the id and creation time that a message had when it was first sent, before any move to
// another queue. It reports false if the message does not exist in this copy of the state.
func (i *Image) BirthOf(id MessageID) (Birth, bool) {
	h, _, ok := i.m.findPayload(id)
	if !ok {
		return Birth{}, false
	}
	return h.birthAt(id), true
}
