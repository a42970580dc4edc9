package fsm

import "github.com/spoolraft/spoolraft/fsm/internal/table"

// Listed takes a payload of the [Image.Raw] view, and returns the first item that [Image.Stored] has for it.
func (i *Image) Listed(raw Stored) Stored {
	if i.raw {
		return raw
	}
	if x, users := i.usersOf(raw.ID); len(users) > 0 {
		raw.ID, raw.layout = users[0], x
	}
	return Stored{raw.ID, raw.asSent()}
}

// listedPlace returns a run's place as the image's callers know it.
func (i *Image) listedPlace(r *run) Place {
	if i.raw {
		return r.place
	}
	return callersPlace(r.place)
}

// usersOf returns the messages that have the payload of a message or a publish, and its layout.
func (i *Image) usersOf(id MessageID) (payloadLayout, []MessageID) {
	users := []MessageID{id}
	if i.m.IsShared(id) {
		if i.sharers == nil {
			i.sharers = new(i.m.sharers())
		}
		users = (*i.sharers)[id]
	}
	if len(users) > 0 {
		if _, x, ok := i.m.findPayload(users[0]); ok {
			return x, users
		}
	}
	return payloadLayout{}, nil
}

// sharers returns the messages that share a payload, by publish id.
func (m *Machine) sharers() map[MessageID][]MessageID {
	all := make(map[MessageID][]MessageID)
	m.queues.Scan(func(_ uint64, q *queue) bool {
		var r [4]uint64
		rows := q.copies.Seek(table.Key{})
		for topic, ok := rows.Next(&r); ok; topic, ok = rows.Next(&r) {
			if c := copyIn(&r, topic); c.shares {
				all[c.id] = append(all[c.id], MessageID{q.number, r[0]})
			}
		}
		return true
	})
	return all
}

// placedMessages yields each message from the given id on whose payload is not in memory, as it was sent,
// with the run that holds it.
func (m *Machine) placedMessages(from MessageID, yield func(Stored, *run) bool) {
	more := true
	m.queues.Ascend(from.Queue, func(_ uint64, q *queue) bool {
		if q.number != from.Queue {
			from.Message = 0
		}
		q.messages.ascend(from.Message, func(number uint64, x message) bool {
			p, held := m.shared.locate(q, number)
			if r := p.run(held); r.place != nil {
				more = yield(Stored{MessageID{q.number, number}, r.placed(r.index(held), x.payload).asSent()}, r)
			}
			return more
		})
		return more
	})
}

// shares reports whether any payload is shared. If none is, the runs list every message in order.
func (m *Machine) shares() bool { return m.shared.pools.First() != nil }

// byMessage reports whether the image must list payloads with [Machine.placedMessages].
func (i *Image) byMessage() bool { return !i.raw && i.m.shares() }

// each yields the payloads of a run in the form in which the image lists them.
func (i *Image) each(r heldRun, yield func(Stored) bool) bool {
	return r.each(func(s Stored) bool { return yield(i.Listed(s)) })
}

// NextStored appends to dst the payloads of the first [Extent] that starts at or after the message id
// from. An extent is a sequence of consecutive payloads of one queue in one file. NextStored appends
// nothing if there is no such extent. While any payload is shared, each message counts as an extent of its own.
func (m *Machine) NextStored(dst []Stored, from MessageID) []Stored {
	start := len(dst)
	if !m.shares() {
		dst = m.NextRaw(dst, from)
		for i := start; i < len(dst); i++ {
			dst[i].Placed = dst[i].asSent()
		}
		return dst
	}
	m.placedMessages(from, func(s Stored, _ *run) bool {
		dst = append(dst, s)
		return false
	})
	return dst
}
