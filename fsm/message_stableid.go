package fsm

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/binary"
	"iter"

	"github.com/spoolraft/spoolraft/fsm/internal/table"
)

// StableID identifies a message uniquely across clusters, and does not change when the message is moved to
// another queue. It is the id that the message got when it was sent (see [Birth]), plus an offset that is
// specific to the cluster. Its Queue field fits into 60 bits, and its Message field into 62 bits.
//
// A message that was stored before the cluster upgraded to log version [StableIDs] keeps its [EarlierID]
// instead.
type StableID MessageID

// IDSpace determines the [StableID] of each message that is sent to a queue. A stable id stays the same
// when the message moves to another queue. The IDSpace is zero before log version [StableIDs], and never
// changes once it is set.
type IDSpace struct {
	Offset StableID
	From   uint64 // messages with a lower number were sent before log version [StableIDs], and get no offset
}

// Of returns a message's [StableID]. The caller must pass the id that the message got when it was sent,
// even if the message has moved since.
func (s IDSpace) Of(id MessageID) StableID {
	if id.Message < s.From {
		return StableID(id)
	}
	return StableID{id.Queue + s.Offset.Queue, id.Message + s.Offset.Message}
}

// IDOffset returns the offset that a cluster adds to its ids from log version [StableIDs] on. The offset
// is derived from the cluster's secret. It is larger than any queue's number, so no new id equals an
// [EarlierID].
func (s Secret) IDOffset() StableID {
	h := hmac.New(sha256.New, s[:])
	h.Write([]byte("message ids"))
	sum := h.Sum(nil)
	return StableID{1<<58 | binary.BigEndian.Uint64(sum)>>6, binary.BigEndian.Uint64(sum[8:]) >> 3}
}

// stableID returns a message's [StableID], or the zero value before log version [StableIDs].
func (q *queue) stableID(number uint64, x *message) StableID {
	switch kept := q.keptID(number); {
	case kept != StableID{}, q.rules < StableIDs:
		return kept
	case number < q.ids.From:
		return EarlierID(MessageID{q.number, number}, q.origin(number))
	}
	return IDSpace{Offset: q.ids.Offset}.Of(q.birth(number, x).ID)
}

// keptIDs maps a message's number to the id that clients saw for the message before the cluster upgraded
// to log version [StableIDs] (its [EarlierID]). It holds only the messages that were stored before that
// upgrade and moved to another queue afterwards.
type keptIDs = table.Table[[4]uint64, struct{}]

func (q *queue) keptID(number uint64) StableID {
	var r [4]uint64
	q.keptIDs.Get(table.Key{First: number}, &r)
	return StableID{r[1], r[2]}
}

func (id StableID) digest(number uint64) uint64 {
	return uint64(digest(29).word(number).word(id.Queue).word(id.Message))
}

// keepID records the [StableID] of a message that was moved to q, if that id predates log version
// [StableIDs] (see [EarlierID]). Any other stable id needs no record, because it can be derived from the
// id that the message got when it was first sent (see [Birth]).
func (q *queue) keepID(number uint64, id StableID) {
	if id != (StableID{}) && id.Queue < q.ids.Offset.Queue {
		q.keptIDs.Set(&[4]uint64{number, id.Queue, id.Message}, struct{}{})
		q.content += id.digest(number)
	}
}

func (q *queue) removeKeptID(number uint64) {
	if id := q.keptID(number); id != (StableID{}) {
		q.keptIDs.Remove(table.Key{First: number})
		q.content -= id.digest(number)
	}
}

// sentAs returns the id from which a [StableID] is derived.
func (m *Machine) sentAs(id StableID) MessageID {
	if offset := m.idOffset; id.Queue > offset.Queue {
		return MessageID{id.Queue - offset.Queue, id.Message - offset.Message}
	}
	return MessageID(id)
}

// findStable finds a message by its [StableID], an id that stays the same when the message moves to
// another queue. If the message is no longer in the queue that it was sent to, findStable scans every
// moved message of the spool.
func (m *Machine) findStable(nowMs int64, query *Query, a *QueryResult) {
	want := StableID(query.Message)
	sent := m.sentAs(want)
	take := func(q *queue, number uint64) bool {
		x, ok := q.messages.get(number)
		if ok = ok && q.stableID(number, &x) == want; ok {
			a.Found = []Found{q.found(number, nowMs)}
		}
		return ok
	}
	if q, ok := m.queues.Get(sent.Queue); ok && q.ids.Of(sent) == want {
		// The wanted message was originally sent to q. If it is no longer there, findMessage sets an answer that
		// reports it as gone. The loop over all queues below replaces that answer if the message has moved to
		// another queue.
		m.findMessage(nowMs, &Query{Spool: query.Spool, Message: sent}, a)
		if len(a.Found) > 0 && a.Found[0].State != AnyState {
			a.Found = nil
			if take(q, sent.Message) {
				return
			}
		}
	}
	sp, _ := m.spools.Get(query.Spool)
	for _, number := range sp.queues.Values() {
		q, _ := m.queues.Get(number)
		for _, moved := range [...]iter.Seq[uint64]{q.origins.FirstColumn, q.births.FirstColumn} {
			for number := range moved {
				if take(q, number) || query.abandoned() {
					return
				}
			}
		}
	}
}
