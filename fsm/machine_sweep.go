package fsm

// expiry is the next timed event in a queue.
type expiry struct {
	atMs int64
	kind expiryKind
}

type expiryKind uint8

// Expiries with equal times are applied in this order.
const (
	retentionEnds expiryKind = iota
	leaseEnds
	windowEnds
	attemptWindowEnds
	resultEnds
	progressIsPurged
	restartContinues // not an expiry, but likewise work that no result waits for; see [Restart]
)

// nextDue returns the earliest expiry in the queue. If there is no expiry, the returned time is the
// constant [never].
func (q *queue) nextDue() expiry {
	if q.restart.pending() {
		return expiry{q.restart.AtMs, restartContinues}
	}
	next := expiry{atMs: never}
	if _, x, ok := q.firstToExpire(); ok {
		next = expiry{q.expiresAtMs(x), retentionEnds}
	}
	if first, ok := q.leases.Min(); ok && first.atMs < next.atMs {
		next = expiry{first.atMs, leaseEnds}
	}
	if q.claims.len() > 0 {
		if atMs := q.claims.oldestMs + q.windowMs(); atMs < next.atMs {
			next = expiry{atMs, windowEnds}
		}
	}
	if c := &q.invocations.claims; c.len() > 0 {
		if atMs := c.oldestMs + q.attemptWindowMs(); atMs < next.atMs {
			next = expiry{atMs, attemptWindowEnds}
		}
	}
	if q.keepsResults() {
		if atMs := q.archive.firstToExpire().atMs; atMs < next.atMs {
			next = expiry{atMs, resultEnds}
		}
		if atMs := q.firstPurgedProgress().atMs; atMs < next.atMs {
			next = expiry{atMs, progressIsPurged}
		}
	}
	return next
}

// sweep applies at most limit due expiries in time order, and returns how many it applied.
func (q *queue) sweep(nowMs int64, limit int) int {
	done := 0
	for ; done < limit; done++ {
		next := q.nextDue()
		if next.atMs > nowMs {
			break
		}
		switch next.kind {
		case retentionEnds:
			number, x, _ := q.firstToExpire()
			q.expireMessage(number, x, nowMs)
		case leaseEnds:
			first, _ := q.leases.Min()
			if x, _ := q.messages.get(first.number); x.sheltered && q.gone(x, first.atMs) {
				q.expireMessage(first.number, x, nowMs)
			} else {
				q.expireLease(first.number, x)
			}
		case windowEnds:
			done += q.claims.popSimultaneous(limit-done) - 1
		case attemptWindowEnds:
			q.invocations.pop()
		case resultEnds:
			q.archive.forget(q.archive.firstToExpire().number)
		case progressIsPurged:
			q.archive.outputs.remove(q.firstPurgedProgress().number)
		case restartContinues:
			q.continueRestart()
		}
	}
	return done
}

// sweep applies at most limit due expiries, beginning with the most overdue queues and
// channels. It returns what is left of the limit.
func (m *Machine) sweep(limit int) int {
	for limit > 0 {
		queue, channel := m.nextDue()
		switch {
		case min(queue.atMs, channel.atMs) > m.nowMs:
			return limit
		case queue.atMs <= channel.atMs:
			limit -= m.sweepQueue(queue.number, limit)
		default:
			limit -= m.sweepChannel(channel.name, limit)
		}
	}
	return 0
}

// nextDue returns the queue and the channel with the earliest expiry. If there is no such queue or
// channel, its time is the constant [never].
func (m *Machine) nextDue() (timed, dueChannel) {
	queue, some := m.due.Min()
	if !some {
		queue.atMs = never
	}
	channel, some := m.channelsDue.Min()
	if !some {
		channel.atMs = never
	}
	return queue, channel
}

func (m *Machine) sweepChannel(name string, limit int) int {
	ch, _ := m.findChannel(name)
	done := ch.claims.sweep(m.nowMs, limit)
	m.doneChannel(ch)
	return max(done, 1)
}

// sweepQueue sweeps one queue and returns how many expiries it applied. It returns at least 1, so that the
// loop in [Machine.sweep] always uses up some of its limit.
func (m *Machine) sweepQueue(number uint64, limit int) int {
	q, _ := m.queues.Get(number)
	sp, _ := m.spools.Get(q.spool)
	q, sp = m.own(q), m.ownSpool(sp)
	done := q.sweep(m.nowMs, limit)
	m.done(sp, q)
	return max(done, 1)
}

// sweepSpool applies a spool's due expiries, so that expired messages and keys no longer count toward the
// spool's quotas. It stops as soon as enough() returns true. It applies all due expiries if enough is nil,
// or if the cluster has not upgraded to log version [SparingSweeps].
//
// The amortized cost per send is low, because a send calls sweepSpool only if the spool seems full, and
// each expiry is processed only once.
func (m *Machine) sweepSpool(sp *spool, enough func() bool) {
	m.finishDone()
	step := sweepBase
	if enough == nil || m.rules < SparingSweeps {
		step, enough = never, func() bool { return false }
	}
	for _, number := range m.overdueQueues(sp) {
		for q, ok := m.queues.Get(number); ok && q.counted.dueMs <= m.nowMs && !enough(); q, ok = m.queues.Get(number) {
			m.sweepQueue(number, step)
		}
	}
}

// overdueQueues returns the numbers of a spool's queues and topics that have an overdue expiry.
func (m *Machine) overdueQueues(sp *spool) (numbers []uint64) {
	m.due.Scan(func(next timed) bool {
		if q, _ := m.queues.Get(next.number); next.atMs <= m.nowMs && q.spool == sp.name {
			numbers = append(numbers, next.number)
		}
		return next.atMs <= m.nowMs
	})
	return numbers
}

// NextDueMs returns when the next expiry is due. The leader should propose a batch at or after that time,
// even without traffic, because the machine applies expiries only as part of a batch.
func (m *Machine) NextDueMs() (dueMs int64, ok bool) {
	queue, channel := m.nextDue()
	if dueMs = min(queue.atMs, channel.atMs, m.receipts.nextDueMs()); dueMs == never {
		return 0, false
	}
	return dueMs, true
}

// Expired is a number of messages that retention has deleted from a queue.
type Expired struct {
	Spool, Queue string
	Messages     uint64
}

// Expired returns what retention has deleted while the last batch was applied. A queue may appear several times.
func (m *Machine) Expired() []Expired { return m.expired }
