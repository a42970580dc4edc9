package fsm

import "time"

// receiveWork bounds how many overdue messages the receives of a batch step over.
// Beyond it they find nothing more for now, rather than stall everybody else. By the
// rules before [SparingSweeps] each receive had as many.
const receiveWork = 10_000

func (m *Machine) workOfReceive() *int {
	if m.rules < SparingSweeps {
		m.receiveWork = receiveWork
	}
	return &m.receiveWork
}

// receive leases the message that has been visible longest.
func (m *Machine) receive(sp *spool, c *Command) Result {
	q, ok := m.find(sp, c.Queue)
	if !ok {
		return Result{Code: CodeQueueNotFound}
	}
	d, r := q.deliver(m.nowMs, never, m.workOfReceive())
	if r.Code == CodeRateLimited {
		return r
	}
	m.done(sp, q)
	r.ID, r.Moves, r.Retries, r.LeaseExpiresAtMs, r.CreatedAtMs = d.ID, d.Moves, d.Retries, d.LeaseExpiresAtMs, d.CreatedAtMs
	r.Trace, r.Payload, r.placed = d.Trace, d.Payload, d.placed
	return r
}

// receiveMany leases the messages that have been visible longest, as many as
// asked for, visible, and within the queue's delivery limit. The first is
// delivered whatever its size, the others as long as they fit.
func (m *Machine) receiveMany(sp *spool, c *Command) Result {
	q, ok := m.find(sp, c.Queue)
	if !ok {
		return Result{Code: CodeQueueNotFound}
	}
	var all []Delivery
	work, left := m.workOfReceive(), int64(never)
	for uint32(len(all)) < c.Count {
		d, r := q.deliver(m.nowMs, left, work)
		if r.Code != CodeOK && len(all) == 0 {
			m.done(sp, q)
			return r
		}
		if r.Code != CodeOK {
			break
		}
		if len(all) == 0 {
			left = int64(c.MaxBytes)
			all = make([]Delivery, 0, min(int(c.Count), q.messages.visible(m.nowMs)+1))
		}
		left -= d.bytes()
		all = append(all, d)
	}
	m.done(sp, q)
	return Result{Deliveries: all}
}

// deliver leases the message that has been visible longest, if it has no more
// than maxBytes. The result's code says why there was none.
func (q *queue) deliver(nowMs, maxBytes int64, work *int) (Delivery, Result) {
	if q.settings.Paused {
		return Delivery{}, Result{Code: CodeEmpty}
	}
	nextMicros, waitMicros := q.allowance(nowMs)
	if waitMicros > 0 {
		return Delivery{}, Result{Code: CodeRateLimited, RetryAfterMs: wholeMs(waitMicros)}
	}
	number, x, ok := q.nextVisible(nowMs, work)
	if !ok || int64(x.payload.size()) > maxBytes {
		return Delivery{}, Result{Code: CodeEmpty}
	}
	after := x.delivered(&q.settings, nowMs)
	q.replace(number, x, after)
	q.rateMicros = nextMicros
	d := Delivery{
		ID: MessageID{q.number, number}, Moves: after.moves, Retries: uint32(after.retries),
		LeaseExpiresAtMs: after.dueMs,
	}
	d.Trace, d.Payload, d.placed = q.payloads.read(number, after.payload)
	if q.rules >= MessageTimes {
		d.CreatedAtMs = after.createdAtMs
	}
	return d, Result{}
}

// bytes is the length of the payload, wherever it is.
func (d *Delivery) bytes() int64 {
	if d.placed != nil {
		return int64(d.placed.Bytes - d.placed.front)
	}
	return int64(len(d.Payload))
}

// nextVisible returns the message that has been visible longest. What is
// overdue on the way takes place, in the order of its time, and takes from work.
func (q *queue) nextVisible(nowMs int64, work *int) (uint64, message, bool) {
	for ; *work > 0; *work-- {
		first, waiting := q.messages.firstWaiting()
		lease, leased := q.leases.Min()
		switch {
		case leased && lease.atMs <= nowMs && (!waiting || lease.atMs <= first.atMs):
			x, _ := q.messages.get(lease.number)
			if q.gone(x, nowMs) {
				q.expireMessage(lease.number, x)
			} else {
				q.expireLease(lease.number, x)
			}
		case waiting && first.atMs <= nowMs:
			x, _ := q.messages.get(first.number)
			if !q.gone(x, nowMs) {
				return first.number, x, true
			}
			q.expireMessage(first.number, x)
		default:
			return 0, message{}, false
		}
	}
	return 0, message{}, false
}

// allowance is the queue's delivery limit as a generic cell rate (GCRA), which
// is a token bucket without a timer: rateMicros is when the bucket is full
// again. It returns what a delivery now would make of it, and how long until
// there is a token.
func (q *queue) allowance(nowMs int64) (nextMicros, waitMicros int64) {
	limit := q.settings.RecvRateLimit
	if limit.Burst == 0 {
		return 0, 0
	}
	nowMicros := nowMs * int64(time.Millisecond/time.Microsecond)
	nextMicros = max(q.rateMicros, nowMicros) + int64(limit.IntervalMicros)
	return nextMicros, max(0, nextMicros-nowMicros-int64(limit.IntervalMicros*limit.Burst))
}

func wholeMs(micros int64) int64 { return (micros + 999) / 1000 }

// Prospect is what a receive would find.
type Prospect struct {
	Code     Code   // CodeOK where something is visible, CodeEmpty where nothing is, or the refusal
	Visible  int    // about how many receives could succeed; it may count what has expired unnoticed
	WakeAtMs int64  // CodeEmpty: when that changes without another command, 0 for never
	Queue    uint64 // the queue's number, 0 where there is none

	RetryAfterMs int64 // CodeRateLimited: for how long
}

// Receivable says what a receive would find at nowMs, without changing anything.
func (m *Machine) Receivable(spoolName, queueName string, nowMs int64) Prospect {
	nowMs = max(nowMs, m.nowMs)
	if code := m.SpoolState(spoolName); code != CodeOK {
		return Prospect{Code: code}
	}
	q, ok := m.peek(spoolName, queueName, nowMs)
	if !ok {
		return Prospect{Code: CodeQueueNotFound}
	}
	if q.settings.Paused {
		return q.emptyUntil(q.drainsAtMs())
	}
	if _, waitMicros := q.allowance(nowMs); waitMicros > 0 {
		return Prospect{Code: CodeRateLimited, RetryAfterMs: wholeMs(waitMicros), Queue: q.number}
	}
	if visible := q.messages.visible(nowMs) + dueBy(q.leases, nowMs); visible > 0 {
		return Prospect{Code: CodeOK, Visible: visible, Queue: q.number}
	}
	wakeAtMs := q.drainsAtMs()
	for _, next := range [...]func() (timed, bool){q.messages.firstWaiting, q.leases.Min} {
		if first, ok := next(); ok {
			wakeAtMs = min(wakeAtMs, first.atMs)
		}
	}
	return q.emptyUntil(wakeAtMs)
}

func (q *queue) emptyUntil(wakeAtMs int64) Prospect {
	if wakeAtMs == never {
		wakeAtMs = 0
	}
	return Prospect{Code: CodeEmpty, WakeAtMs: wakeAtMs, Queue: q.number}
}

// peek returns the queue of that name to look at, not to change.
func (m *Machine) peek(spoolName, queueName string, nowMs int64) (*queue, bool) {
	sp, ok := m.spools.Get(spoolName)
	if !ok {
		return nil, false
	}
	number, ok := sp.queues.Get(queueName)
	if !ok {
		return nil, false
	}
	q, ok := m.queues.Get(number)
	return q, ok && !q.drained(nowMs)
}
