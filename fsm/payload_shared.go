package fsm

import (
	"fmt"
	"iter"
	"math"
	"slices"

	"github.com/spoolraft/spoolraft/fsm/internal/ascending"
	"github.com/spoolraft/spoolraft/fsm/internal/table"
)

// shared holds the payloads that were published to several queues, from log version [SharedPayloads] on.
// Each is stored once under its publish id, for as long as any message is a copy of that publish. Like all
// locations of payloads, none of this is hashed.
type shared struct {
	epoch uint64
	pools ascending.List[pool] // by topic number; none is empty
	size  PayloadSizes
	// dropped lists the copies of purged and deleted queues that still count as users of their payloads.
	// Releasing them all at once would stall the machine.
	dropped []droppedCopies
}

// pool holds the shared payloads of one topic, which may have been deleted, or the [outputs] of one queue.
type pool struct {
	payloads payloadStore
	rows     table.Table[poolRow, struct{}]
}

// poolRow holds a publish's number, its payload's length and checksum, its time, and its number of users.
type poolRow [4]uint64

const poolTime, poolUsers = 2, 3

func newPoolRow(number uint64, x payloadLayout, atMs int64) poolRow {
	return poolRow{number, uint64(x.text())<<32 | uint64(x.sum), uint64(atMs)}
}

func (r *poolRow) stored() payloadLayout {
	return payloadLayout{bytes: uint32(r[1] >> 32), sum: uint32(r[1])}
}

type droppedCopies struct {
	copies
	next uint64 // the first message number that is not released yet
}

// releaseStep is how many dropped copies are released at a time.
const releaseStep = 4096

// fork returns a copy that can change while s stays as it is.
func (s *shared) fork(epoch uint64) shared {
	return shared{epoch, s.pools.Fork(), s.size, slices.Clone(s.dropped)}
}

// pool returns a topic's pool for reading, or nil.
func (s *shared) pool(topic uint64) *pool {
	return s.pools.Get(topic)
}

// change calls f with a version of a topic's pool that no [Image] shares.
func (s *shared) change(topic uint64, f func(*pool)) {
	p := s.pool(topic)
	if p == nil {
		p = &pool{payloads: newPayloadStore(0)}
	}
	if p.payloads.epoch != s.epoch {
		p = &pool{p.payloads.fork(s.epoch), p.rows.Fork(s.epoch)}
		s.pools.Set(topic, p)
	}
	was := p.payloads.size
	f(p)
	s.size.InMemory += p.payloads.size.InMemory - was.InMemory
	s.size.Placed += p.payloads.size.Placed - was.Placed
	if p.rows.Len() == 0 {
		s.pools.Remove(topic)
	}
}

// add stores a payload without users. Its number must be the highest of its topic.
func (s *shared) add(id MessageID, atMs int64, x payloadLayout, text string, placed *Placed) {
	s.change(id.Queue, func(p *pool) {
		p.rows.Set(new(newPoolRow(id.Message, x, atMs)), struct{}{})
		p.payloads.add(id.Message, atMs, text, placed)
	})
}

// use changes the number of a payload's users, and removes the payload with the last of them.
func (s *shared) use(id MessageID, users int) {
	s.change(id.Queue, func(p *pool) {
		r, _ := p.row(id.Message)
		if r[poolUsers] += uint64(users); r[poolUsers] > 0 {
			p.rows.Set(&r, struct{}{})
			return
		}
		p.remove(&r)
	})
}

func (p *pool) remove(r *poolRow) {
	p.rows.Remove(table.Key{First: r[0]})
	p.payloads.remove(r[0], r.stored(), func(number uint64) bool {
		_, ok := p.row(number)
		return ok
	})
}

// release handles at most limit dropped copies.
func (s *shared) release(limit int) {
	for ; len(s.dropped) > 0 && limit > 0; limit-- {
		last := len(s.dropped) - 1
		d := &s.dropped[last]
		var r [4]uint64
		rest := d.Seek(table.Key{First: d.next})
		if topic, ok := rest.Next(&r); !ok {
			s.dropped = slices.Delete(s.dropped, last, last+1)
		} else if d.next = r[0] + 1; r[3]&copyShares != 0 {
			s.use(copyIn(&r, topic).id, -1)
		}
	}
}

// Releasing reports whether the machine may hold published payloads that only a purged or deleted queue
// needed. Each batch frees some of them, and so does [Machine.Release].
func (m *Machine) Releasing() bool { return len(m.shared.dropped) > 0 }

// Release does a bounded part of the work that [Machine.Releasing] reports. It needs the same lock as Apply,
// and changes neither the result of any command nor [Machine.Hash].
func (m *Machine) Release() { m.shared.release(releaseStep) }

func (p *pool) row(number uint64) (r poolRow, ok bool) {
	_, ok = p.rows.Get(table.Key{First: number}, &r)
	return r, ok
}

// all yields the rows of all pools in the order of their publish ids.
func (s *shared) all(yield func(MessageID, poolRow) bool) {
	for _, e := range s.pools.From(0) {
		var r poolRow
		for rows := e.Value.rows.Seek(table.Key{}); ; {
			if _, ok := rows.Next(&r); !ok {
				break
			}
			if !yield(MessageID{e.Number, r[0]}, r) {
				return
			}
		}
	}
}

// locate returns where the payload of a queue's message is, and its number there.
func (s *shared) locate(q *queue, number uint64) (*payloadStore, uint64) {
	if c, _ := q.copyOf(number); c.shares {
		return &s.pool(c.id.Queue).payloads, c.id.Message
	}
	return &q.payloads, number
}

// get is like [payloadStore.get], for any message of a queue.
func (s *shared) get(q *queue, number uint64, x payloadLayout) (string, *Placed) {
	p, number := s.locate(q, number)
	return p.get(number, x)
}

// read is like [payloadStore.read], for any message of a queue.
func (s *shared) read(q *queue, number uint64, x payloadLayout) (TraceContext, Envelope, string, *Placed) {
	p, number := s.locate(q, number)
	return p.read(number, x)
}

// spareStepBytes is how much a queue may hold and still take ack-and-sends that free no payload, although
// the cluster is full. Without this allowance, subscribers that only pass messages on could never drain.
const spareStepBytes = 1 << 20

// multiplies reports whether an ack-and-send from a message to a queue must count as growth, because other
// messages keep the payload that it replaces.
func (s *shared) multiplies(from *queue, number uint64, to *queue) bool {
	c, _ := from.copyOf(number)
	if !c.shares || to.payloads.size.InMemory+to.payloads.size.Placed < spareStepBytes {
		return false
	}
	r, _ := s.pool(c.id.Queue).row(c.id.Message)
	return r[poolUsers] > 1
}

// SharedPayloads yields the payloads that [SavedQueue.Messages] leaves out, in the order of their publish
// ids. Each is described as a message of its topic, whose number comes with it. Only Number, CreatedAtMs and
// Payload or Placed are set.
func (i *Image) SharedPayloads() iter.Seq2[uint64, MessageRecord] {
	return func(yield func(uint64, MessageRecord) bool) {
		s := i.m.shared.fork(imageEpoch - 1)
		s.release(math.MaxInt)
		for id, row := range s.all {
			r := MessageRecord{Number: id.Message, CreatedAtMs: int64(row[poolTime])}
			if r.Payload, r.Placed = s.pool(id.Queue).payloads.get(id.Message, row.stored()); !yield(id.Queue, r) {
				return
			}
		}
	}
}

// IsShared reports whether id names a shared payload of a topic, and not a message.
func (m *Machine) IsShared(id MessageID) bool { return m.shared.pool(id.Queue) != nil }

// AddSharedPayload adds one of [Image.SharedPayloads], before any message that uses it.
func (b *Builder) AddSharedPayload(topic uint64, r MessageRecord) error {
	id, x := MessageID{topic, r.Number}, b.storedOf(&r)
	if b.m.rules < SharedPayloads || id.Compare(b.lastShared) <= 0 || topic >= b.m.nextQueue || r.CreatedAtMs > b.m.nowMs || r.Saved > 0 {
		return fmt.Errorf("the payload of publish %s is invalid or out of order", id)
	}
	b.lastShared = id
	b.m.shared.add(id, r.CreatedAtMs, x, r.Payload, r.Placed)
	return nil
}

// sharedBy returns the length and checksum of a message's shared payload, or nil if that is missing.
func (b *Builder) sharedBy(r *MessageRecord) *Placed {
	if r.Publication == nil || !b.m.IsShared(r.Publication.ID) {
		return nil
	}
	x, ok := b.m.shared.pool(r.Publication.ID.Queue).storedAt(r.Publication.ID.Message)
	if !ok {
		return nil
	}
	return &Placed{Bytes: x.bytes, Sum: x.sum}
}

func (b *Builder) checkShared() error {
	for id, row := range b.m.shared.all {
		if q, ok := b.m.queues.Get(id.Queue); row[poolUsers] == 0 || ok && id.Message >= q.nextMessage {
			return fmt.Errorf("the payload of publish %s belongs to no message, or was never published", id)
		}
	}
	return nil
}
