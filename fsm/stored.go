package fsm

import (
	"iter"
	"strconv"
)

// This file finds payloads by message id and by [Place] (the file that holds them), so that a node can
// verify them, repair them and send them to peers.

// String returns the id as the API shows it.
func (id MessageID) String() string {
	return strconv.FormatUint(id.Queue, 10) + "-" + strconv.FormatUint(id.Message, 10)
}

// Stored identifies a message and the location of its payload, which was moved out of memory to a [Place]
// such as a file.
type Stored struct {
	ID MessageID
	Placed
}

// Extent describes consecutive payloads of one queue that were moved out of memory to a [Place], such as a
// file.
type Extent struct {
	First MessageID // the id of the extent's first message, which may have been removed since
	Bytes int64     // the size of the payloads whose messages still exist
	End   int64     // the offset at which the extent ends
}

// Extents yields each [Extent] together with the [Place] that holds it. The running time depends on the
// number of extents, not on the number of messages.
func (i *Image) Extents() iter.Seq2[Place, Extent] {
	return func(yield func(Place, Extent) bool) {
		i.m.placedRuns(MessageID{}, func(q *queue, r *run) bool {
			return yield(r.place, Extent{MessageID{q.number, r.first}, int64(r.bytes), r.at + int64(r.ends[len(r.ends)-1])})
		})
	}
}

// Stored yields the payloads that are stored outside memory, in a [Place] such as a file, in the order of
// their messages' ids.
func (i *Image) Stored() iter.Seq[Stored] {
	return func(yield func(Stored) bool) {
		i.m.placedRuns(MessageID{}, func(q *queue, r *run) bool { return q.storedIn(r, yield) })
	}
}

// StoredIn is like [Image.Stored], but yields only the payloads that the given [Place] holds.
func (i *Image) StoredIn(place Place) iter.Seq[Stored] {
	return func(yield func(Stored) bool) {
		i.m.placedRuns(MessageID{}, func(q *queue, r *run) bool { return r.place != place || q.storedIn(r, yield) })
	}
}

// StoredInEach returns, for each of the places, an iterator over the payloads stored there. It is like
// calling [Image.StoredIn] for each place, but scans the queues only once.
func (i *Image) StoredInEach(places []Place) []iter.Seq[Stored] {
	type extent struct {
		q *queue
		r *run
	}
	extents, all := make(map[Place][]extent), make([]iter.Seq[Stored], len(places))
	for n, place := range places {
		extents[place] = nil
		all[n] = func(yield func(Stored) bool) {
			for _, e := range extents[place] {
				if !e.q.storedIn(e.r, yield) {
					return
				}
			}
		}
	}
	i.m.placedRuns(MessageID{}, func(q *queue, r *run) bool {
		if found, wanted := extents[r.place]; wanted {
			extents[r.place] = append(found, extent{q, r})
		}
		return true
	})
	return all
}

// StoredBetween is like [Image.Stored], but yields only the on-disk payloads of messages that were first
// sent between fromMs and toMs (see [Birth]). It also yields the time at which each message was first
// sent.
func (i *Image) StoredBetween(fromMs, toMs int64) iter.Seq2[Stored, int64] {
	return func(yield func(Stored, int64) bool) {
		i.m.placedRuns(MessageID{}, func(q *queue, r *run) bool {
			// r is a sequence of consecutive payloads. Skip r if its last message was created in this queue before
			// fromMs, because its other messages were created no later. A message was first sent (its birth time) when
			// it was created, or earlier if it was moved from another queue. All messages of r were therefore first
			// sent before fromMs.
			older := false
			q.messages.ascend(r.first+uint64(r.after[len(r.after)-1]), func(_ uint64, x message) bool {
				older = x.createdAtMs < fromMs
				return false
			})
			return older || q.storedIn(r, func(s Stored) bool {
				x, _ := q.messages.get(s.ID.Message)
				bornMs := q.birth(s.ID.Message, &x).AtMs
				return bornMs < fromMs || bornMs > toMs || yield(s, bornMs)
			})
		})
	}
}

// NextStored appends to dst the payloads of the first [Extent] that starts at or after the message id
// from. An extent is a sequence of consecutive payloads of one queue in one file. NextStored appends
// nothing if there is no such extent.
func (m *Machine) NextStored(dst []Stored, from MessageID) []Stored {
	m.placedRuns(from, func(q *queue, r *run) bool {
		q.storedIn(r, func(s Stored) bool {
			dst = append(dst, s)
			return true
		})
		return false
	})
	return dst
}

func (m *Machine) placedRuns(from MessageID, yield func(*queue, *run) bool) {
	m.queues.Ascend(from.Queue, func(number uint64, q *queue) bool {
		if number != from.Queue {
			from.Message = 0
		}
		for _, e := range q.payloads.full.from(from.Message) {
			if e.value.place != nil && !yield(q, e.value) {
				return false
			}
		}
		return true
	})
}

func (q *queue) storedIn(r *run, yield func(Stored) bool) bool {
	for i, after := range r.after {
		number := r.first + uint64(after)
		if x, ok := q.messages.get(number); ok && !yield(Stored{MessageID{q.number, number}, r.placed(i, x.payload)}) {
			return false
		}
	}
	return true
}

// Payload returns the stored text of a message, which is its payload with any trace context and envelope.
// If the text is not in memory, Payload returns its location instead. It reports false if the message does
// not exist, or if the text's length or checksum differs from want.Bytes or want.Sum.
func (m *Machine) Payload(want *Stored) (text string, placed *Placed, ok bool) {
	q, ok := m.queues.Get(want.ID.Queue)
	if !ok {
		return "", nil, false
	}
	x, ok := q.messages.get(want.ID.Message)
	if !ok || x.payload.text() != want.Bytes || x.payload.sum != want.Sum {
		return "", nil, false
	}
	text, placed = q.payloads.get(want.ID.Message, x.payload)
	return text, placed, true
}

// Payload is like [Machine.Payload].
func (i *Image) Payload(want *Stored) (text string, placed *Placed, ok bool) {
	return i.m.Payload(want)
}

// QueueOf returns the names of a message's spool and queue, which are empty if the queue does
// not exist.
func (m *Machine) QueueOf(id MessageID) (spool, queue string) {
	if q, ok := m.queues.Get(id.Queue); ok {
		return q.spool, q.name
	}
	return "", ""
}

// Drop discards a message whose payload is lost. It changes the state without a log entry, so it may be
// used only to prepare the initial state of a new cluster.
func (m *Machine) Drop(id MessageID) {
	q, ok := m.queues.Get(id.Queue)
	if !ok {
		return
	}
	if x, ok := q.messages.get(id.Message); ok {
		sp, _ := m.spools.Get(q.spool)
		q = m.own(q)
		q.remove(id.Message, x, m.nowMs)
		q.totals.Discarded++
		m.done(m.ownSpool(sp), q)
	}
}
