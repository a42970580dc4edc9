package fsm

import "iter"

// This file finds payloads by message id and by [Place] (the file that holds them), so that a node can
// verify them, repair them and send them to peers.

// Stored identifies a message and the location of its payload, which was moved out of memory to a [Place]
// such as a file. A shared payload is listed once, under its publish id (see [Machine.IsShared]). Lookups
// accept both that and the id of any message that shares it.
type Stored struct {
	ID MessageID
	Placed
}

// Extent describes consecutive payloads of one queue that were moved out of memory to a [Place], such as a
// file.
type Extent struct {
	First MessageID // the id of the extent's first message, which may have been removed since
	Bytes int64     // the stored size of the payloads whose messages still exist
	End   int64     // the offset at which the extent ends
}

// Extents yields each [Extent] together with the [Place] that holds it. The running time depends on the
// number of extents, not on the number of messages.
func (i *Image) Extents() iter.Seq2[Place, Extent] {
	return func(yield func(Place, Extent) bool) {
		i.m.placedRuns(MessageID{}, func(r heldRun) bool {
			e := Extent{MessageID{r.number, r.first}, int64(r.bytes), r.at + int64(r.ends[len(r.ends)-1])}
			return yield(r.place, e)
		})
	}
}

// Stored yields the payloads that are stored outside memory, in a [Place] such as a file, in the order of
// their messages' ids.
func (i *Image) Stored() iter.Seq[Stored] { return i.storedIf(func(*run) bool { return true }) }

// StoredIn is like [Image.Stored], but yields only the payloads that the given [Place] holds.
func (i *Image) StoredIn(place Place) iter.Seq[Stored] {
	return i.storedIf(func(r *run) bool { return r.place == place })
}

func (i *Image) storedIf(wanted func(*run) bool) iter.Seq[Stored] {
	return func(yield func(Stored) bool) {
		i.m.placedRuns(MessageID{}, func(r heldRun) bool { return !wanted(r.run) || r.each(yield) })
	}
}

// StoredInEach returns, for each of the places, an iterator over the payloads stored there. It is like
// calling [Image.StoredIn] for each place, but scans the queues only once.
func (i *Image) StoredInEach(places []Place) []iter.Seq[Stored] {
	extents, all := make(map[Place][]heldRun), make([]iter.Seq[Stored], len(places))
	for n, place := range places {
		extents[place] = nil
		all[n] = func(yield func(Stored) bool) {
			for _, e := range extents[place] {
				if !e.each(yield) {
					return
				}
			}
		}
	}
	i.m.placedRuns(MessageID{}, func(r heldRun) bool {
		if found, wanted := extents[r.place]; wanted {
			extents[r.place] = append(found, r)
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
		i.m.placedRuns(MessageID{}, func(r heldRun) bool {
			// r is a sequence of consecutive payloads. Skip r if its last message was created in this queue before
			// fromMs, because its other messages were created no later. A message was first sent (its birth time) when
			// it was created, or earlier if it was moved from another queue. All messages of r were therefore first
			// sent before fromMs.
			if r.addedBefore(r.first+uint64(r.after[len(r.after)-1]), fromMs) {
				return true
			}
			bornHere := r.bornHere()
			return r.walk(r.run, func(n int, x payloadLayout, bornMs int64) bool {
				s := r.stored(n, x)
				if !bornHere {
					bornMs = r.birthAt(s.ID).AtMs
				}
				return bornMs < fromMs || bornMs > toMs || yield(s, bornMs)
			})
		})
	}
}

// NextStored appends to dst the payloads of the first [Extent] that starts at or after the message id
// from. It appends nothing if there is no such extent.
func (m *Machine) NextStored(dst []Stored, from MessageID) []Stored {
	m.placedRuns(from, func(r heldRun) bool {
		r.each(func(s Stored) bool {
			dst = append(dst, s)
			return true
		})
		return false
	})
	return dst
}

// heldRun is a run with its holder, and the holder's number.
type heldRun struct {
	*run
	holder
	number uint64
}

func (m *Machine) placedRuns(from MessageID, yield func(heldRun) bool) {
	m.holders(from.Queue, func(number uint64, h holder) bool {
		if number != from.Queue {
			from.Message = 0
		}
		for _, e := range h.held().full.From(from.Message) {
			if e.Value.place != nil && !yield(heldRun{e.Value, h, number}) {
				return false
			}
		}
		return true
	})
}

func (r heldRun) each(yield func(Stored) bool) bool {
	return r.walk(r.run, func(i int, x payloadLayout, _ int64) bool { return yield(r.stored(i, x)) })
}

func (r heldRun) stored(i int, x payloadLayout) Stored {
	return Stored{MessageID{r.number, r.first + uint64(r.after[i])}, r.placed(i, x)}
}

// Payload returns the stored text of a message, which is its payload with any trace context and envelope.
// If the text is not in memory, Payload returns its location instead. It reports false if the message does
// not exist, or if the text's length or checksum differs from want.Bytes or want.Sum.
func (m *Machine) Payload(want *Stored) (text string, placed *Placed, ok bool) {
	h, x, ok := m.findPayload(want.ID)
	if !ok || want.Bytes != x.text() || want.Sum != x.sum {
		return "", nil, false
	}
	if q, ok := h.(*queue); ok {
		text, placed = m.shared.get(q, want.ID.Message, x)
	} else {
		text, placed = h.held().get(want.ID.Message, x)
	}
	return text, placed, true
}

// Payload is like [Machine.Payload].
func (i *Image) Payload(want *Stored) (text string, placed *Placed, ok bool) {
	return i.m.Payload(want)
}

// QueueOf returns the names of a message's spool and queue, which are empty if the queue does
// not exist.
func (m *Machine) QueueOf(id MessageID) (spool, queue string) {
	if q, ok := m.queues.Get(id.Queue % outputHolder); ok {
		return q.spool, q.name
	}
	return "", ""
}

// Drop discards a message whose payload is lost. It changes the state without a log entry, so it may be
// used only to prepare the initial state of a new cluster.
func (m *Machine) Drop(id MessageID) {
	if id.IsOutput() {
		m.dropOutput(id)
		return
	}
	q, ok := m.queues.Get(id.Queue)
	if !ok {
		return
	}
	if x, ok := q.messages.get(id.Message); ok {
		sp, _ := m.spools.Get(q.spool)
		q = m.own(q)
		q.remove(id.Message, x, m.ends(EndedDiscarded))
		q.totals.Discarded++
		m.done(m.ownSpool(sp), q)
	}
}
