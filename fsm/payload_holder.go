package fsm

import "github.com/spoolraft/spoolraft/fsm/internal/table"

// holder is what payloads are stored under: a [queue], by message number, a topic's [pool], by publish
// number, or the pool of a queue's [outputs]. Each has a number of its own, so a [MessageID] can name a payload of
// any, and the code that spills, checks, repairs and compacts payloads need not tell them apart.
type holder interface {
	held() *payloadStore
	storedAt(number uint64) (payloadLayout, bool)
	// walk yields each payload of r that exists, with its index in r and the time at which it was added.
	walk(r *run, yield func(i int, x payloadLayout, addedMs int64) bool) bool
	// bornHere reports whether every payload was first sent when it was added.
	bornHere() bool
	// birthAt returns the birth of a payload that exists.
	birthAt(id MessageID) Birth
	// addedBefore reports whether the first payload from the given number on was added before a time.
	addedBefore(number uint64, ms int64) bool
}

// holder returns the holder with the given number, for reading.
func (m *Machine) holder(number uint64) (holder, bool) {
	if p := m.shared.pool(number); p != nil {
		return p, true
	}
	if q, ok := m.outputsOf(number); ok {
		return &q.archive.outputs.pool, true
	}
	return m.queues.Get(number)
}

// findPayload returns the holder, length and checksum of the payload of a message or a publish.
func (m *Machine) findPayload(id MessageID) (h holder, x payloadLayout, ok bool) {
	if h, ok = m.holder(id.Queue); ok {
		x, ok = h.storedAt(id.Message)
	}
	return h, x, ok
}

// holders yields the holders whose numbers are at least from, in order.
func (m *Machine) holders(from uint64, yield func(uint64, holder) bool) {
	pools, more := m.shared.pools.From(from), true
	poolsBefore := func(number uint64) bool {
		for ; more && len(pools) > 0 && pools[0].Number < number; pools = pools[1:] {
			more = yield(pools[0].Number, pools[0].Value)
		}
		return more
	}
	m.queues.Ascend(from, func(number uint64, q *queue) bool {
		more = poolsBefore(number) && (q.topic != nil || yield(number, q))
		return more
	})
	if !poolsBefore(m.nextQueue) {
		return
	}
	m.queues.Ascend(max(from, outputHolder)-outputHolder, func(number uint64, q *queue) bool {
		return !q.keepsResults() || yield(number+outputHolder, &q.archive.outputs.pool)
	})
}

// changePayloads calls change with the payloads of a holder, if that exists.
func (m *Machine) changePayloads(number uint64, change func(*payloadStore)) {
	if m.shared.pool(number) != nil {
		m.shared.change(number, func(p *pool) { change(&p.payloads) })
		return
	}
	if _, ok := m.holder(number); !ok {
		return
	}
	q, _ := m.queues.Get(number % outputHolder)
	q = m.own(q)
	owned, _ := m.holder(number)
	change(owned.held())
	sp, _ := m.spools.Get(q.spool)
	m.count(m.ownSpool(sp), q, q.counts())
}

func (q *queue) held() *payloadStore { return &q.payloads }

func (q *queue) storedAt(number uint64) (payloadLayout, bool) {
	x, ok := q.messages.get(number)
	return x.payload, ok
}

func (q *queue) walk(r *run, yield func(int, payloadLayout, int64) bool) bool {
	near := noChunk // In a backlog, the chunk of one message usually holds the next one too.
	for i, after := range r.after {
		number := r.first + uint64(after)
		var x message
		at, ok := near.find(number)
		if ok {
			_, x = near.at(at)
		} else {
			x, ok = q.messages.get(number)
			near = q.messages.untouched.chunk(number)
		}
		if ok && !yield(i, x.payload, x.createdAtMs) {
			return false
		}
	}
	return true
}

func (q *queue) bornHere() bool { return q.origins.Len() == 0 && q.births.Len() == 0 }

func (q *queue) birthAt(id MessageID) Birth {
	x, _ := q.messages.get(id.Message)
	return q.birth(id.Message, &x)
}

func (q *queue) addedBefore(number uint64, ms int64) (before bool) {
	q.messages.ascend(number, func(_ uint64, x message) bool {
		before = x.createdAtMs < ms
		return false
	})
	return before
}

func (p *pool) held() *payloadStore { return &p.payloads }

func (p *pool) storedAt(number uint64) (payloadLayout, bool) {
	r, ok := p.row(number)
	return r.stored(), ok
}

func (p *pool) walk(r *run, yield func(int, payloadLayout, int64) bool) bool {
	for i, after := range r.after {
		if row, ok := p.row(r.first + uint64(after)); ok && !yield(i, row.stored(), int64(row[poolTime])) {
			return false
		}
	}
	return true
}

func (p *pool) bornHere() bool { return true }

func (p *pool) birthAt(id MessageID) Birth {
	r, _ := p.row(id.Message)
	return Birth{id, int64(r[poolTime])}
}

func (p *pool) addedBefore(number uint64, ms int64) bool {
	var r poolRow
	rest := p.rows.Seek(table.Key{First: number})
	_, ok := rest.Next(&r)
	return ok && int64(r[poolTime]) < ms
}
