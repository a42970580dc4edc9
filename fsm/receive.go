package fsm

import "cmp"

// receiveWork limits how many expired messages and leases the receives in one log entry (a [Batch]) clean
// up while they search for a message, so that receives cannot stall all other commands. Once the limit is
// reached, the receives in that entry return no further messages. Before log version [SparingSweeps], the
// limit applies to each receive separately.
const receiveWork = 10_000

func (m *Machine) workOfReceive() *int {
	if m.rules < SparingSweeps {
		m.receiveWork = receiveWork
	}
	return &m.receiveWork
}

// OmitDeliveries sets whether the results of receives may leave out everything about a message except its id.
// Every node applies a receive, but only the one that responds needs the rest. The state is the same either way.
func (m *Machine) OmitDeliveries(omit bool) { m.omitsDeliveries = omit }

// receive leases the next message.
func (m *Machine) receive(sp *spool, c *Command) Result {
	all, r := m.grant(sp, c, make([]Delivery, 0, 1), 1)
	if r.Code == CodeOK {
		d := &all[0]
		r.ID, r.Moves, r.Retries, r.LeaseExpiresAtMs, r.CreatedAtMs = d.ID, d.Moves, d.Retries, d.LeaseExpiresAtMs, d.CreatedAtMs
		r.Trace, r.Envelope, r.Payload, r.placed, r.Reason, r.Origin = d.Trace, d.Envelope, d.Payload, d.placed, d.Reason, d.Origin
		r.Publication, r.Priority = d.Publication, d.Priority
		if m.rules >= Trails {
			r.StableID, r.First = d.StableID, d.First
		}
	}
	return r
}

// receiveMany leases the next messages.
func (m *Machine) receiveMany(sp *spool, c *Command) Result {
	all, r := m.grant(sp, c, nil, int(c.Count))
	if r.Code == CodeOK {
		r.Deliveries = all
	}
	return r
}

// grant leases at most count messages and appends the deliveries to the slice all, which must be empty. If
// the command repeats an earlier receive (it has the same [Command.ReceiveKey]), grant instead appends the
// leases from that receive that are still active. If grant appends nothing, the result says why.
func (m *Machine) grant(sp *spool, c *Command, all []Delivery, count int) ([]Delivery, Result) {
	q, ok := m.find(sp, c.Queue)
	if !ok {
		return nil, Result{Code: CodeQueueNotFound}
	}
	if m.knowsReceiveKey(q, c.ReceiveKey, m.nowMs) {
		if all = q.replay(all, c.ReceiveKey, m.nowMs); len(all) == 0 {
			return nil, Result{Code: CodeReceiveKeySpent}
		}
		return all, q.granted(m.nowMs)
	}
	if q.settings.Paused {
		return nil, Result{Code: CodeEmpty}
	}
	if _, waitMicros := q.allowance(m.nowMs); waitMicros > 0 {
		return nil, Result{Code: CodeRateLimited, RetryAfterMs: wholeMs(waitMicros)}
	}
	var gained uint64
	if c.options()&optNoFailedState != 0 {
		gained = m.clearFailures(sp, q)
	}
	all = q.deliver(all, c, count, m.nowMs, m.retriesForever(q, c), !m.omitsDeliveries, m.workOfReceive())
	if len(all) > 0 && c.ReceiveKey != (Fingerprint{}) {
		m.recordGrant(q, c.ReceiveKey, all)
	}
	m.done(sp, q)
	r := Result{Code: CodeEmpty}
	if len(all) > 0 {
		r = q.granted(m.nowMs)
	}
	r.ID.Queue = gained
	return all, r
}

// granted returns the result of a successful receive, without its messages.
func (q *queue) granted(nowMs int64) Result {
	if q.rules < DeliveryOptions {
		return Result{}
	}
	return Result{AtMs: nowMs, Backoff: q.settings.RetryBackoff != Backoff{}}
}

// deliver leases at most count messages, within the queue's rate limit. It delivers the first message
// regardless of its size. It delivers further messages only while the total fits into c.MaxBytes. A suspect
// (see receive_suspect.go) may have to be delivered alone. Unless described is set, the deliveries have only their ids.
func (q *queue) deliver(all []Delivery, c *Command, count int, nowMs int64, forever, described bool, work *int) []Delivery {
	takesTurns := q.takesTurns()
	if (takesTurns || q.prioritized > 0) && !q.applyOverdue(nowMs, work) {
		return all
	}
	untilMs, bytesLeft := q.leaseEndMs(c, nowMs), int64(c.MaxBytes)
	instant := c.HasLease && c.LeaseSeconds == 0
	if instant {
		// A lease of 0 seconds expires at once, so the loop below could deliver its message again. Grant the leases
		// without a deadline (0), and set their deadlines after the loop.
		untilMs = 0
	}
	var number uint64
	var x message
	consumers := q.consumersAfter(c, count, nowMs)
	hasSuspect, wary := false, c.fromWorker() || !consumers.lone(nowMs)
	for run := uint32(0); len(all) < count; run++ {
		nextMicros, waitMicros := q.allowance(nowMs)
		if waitMicros > 0 {
			break
		}
		ok, why := false, byGroup
		if wantsRun := x.group != nil && run < c.PerGroup; wantsRun && !q.coalesces() && !q.limited(q.load(0)) {
			number, x, ok = q.visibleSuccessor(x.group, number, nowMs, work)
			ok = ok && (x.suspicion == 0 || instant)
		}
		if !ok {
			if run = 0; takesTurns {
				number, why, ok = q.nextInTurn(nowMs, wary, len(all)+1 == count)
				x, _ = q.messages.get(number)
			} else {
				number, x, ok = q.nextVisible(nowMs, work)
			}
			if ok && q.prioritized > 0 {
				number, x = q.mostUrgent(number, x, nowMs)
			}
		}
		considered := ok || q.rules < DeliverableSuspects
		suspect := considered && x.suspicion > 0 && !instant
		limit := count
		if suspect {
			limit = min(count, q.responseLimit(&x, forever))
		}
		followsSuspect := hasSuspect && q.rules >= Probations // It joins this response, or waits for the next.
		if suspect && !followsSuspect && q.postponeSuspect(number, x, nowMs) {
			if *work--; *work <= 0 {
				break
			}
			x = message{} // No run of its group follows.
			continue
		}
		if bytesLeft -= int64(x.payload.size()); !ok || bytesLeft < 0 && len(all) > 0 || len(all) >= limit {
			break
		}
		if suspect {
			q.noteSuspect(number, &x, nowMs)
			count, hasSuspect = limit, true
		}
		if q.sharesService() {
			q.schedule.Consumers = consumers
			q.chargeGrant(x.tenant, number, why, wary, nowMs)
		}
		if all == nil {
			all = make([]Delivery, 0, min(count, q.deliverable(nowMs)))
		}
		if leased := q.lease(number, x, nowMs, untilMs, forever); described {
			all = append(all, q.delivery(number, &leased))
		} else {
			all = append(all, Delivery{ID: MessageID{q.number, number}})
		}
		q.rateMicros = nextMicros
	}
	if instant {
		q.endLeases(all, nowMs)
	}
	return all
}

func (q *queue) lease(number uint64, x message, nowMs, untilMs int64, forever bool) message {
	after := x.delivered(untilMs)
	q.captureTerms(number, &after, nowMs, forever)
	if q.rules >= DeliveryOptions {
		q.lastReceiveMs, after.firstReceivedMs = nowMs, cmp.Or(x.firstReceivedMs, nowMs)
	}
	if q.unackedSinceMs == 0 && q.rules >= UnackedTimes {
		q.unackedSinceMs = nowMs
	}
	if x.tenant == 0 && q.rules >= Tenants {
		q.unnamedGrantMs = nowMs
	}
	q.noteUngroupedGrant(&x, nowMs)
	q.countChange(&after)
	q.replaceGranted(number, x, after, nowMs)
	return after
}

// endLeases makes the leases that were just granted expire at nowMs.
func (q *queue) endLeases(all []Delivery, nowMs int64) {
	for i := range all {
		x, _ := q.messages.get(all[i].ID.Message)
		after := x
		after.dueMs, after.suspicion, all[i].LeaseExpiresAtMs = nowMs, 0, nowMs
		q.replace(all[i].ID.Message, x, after)
	}
}

// leaseEndMs returns the deadline of a lease that the command grants or renews, or 0 for never.
func (q *queue) leaseEndMs(c *Command, nowMs int64) int64 {
	switch {
	case c.HasLease:
		return nowMs + int64(c.LeaseSeconds)*1000
	case q.settings.LeaseTimeoutSeconds > 0:
		return nowMs + int64(q.settings.LeaseTimeoutSeconds)*1000
	}
	return 0
}

// delivery describes a leased message to its consumer.
func (q *queue) delivery(number uint64, x *message) Delivery {
	d := Delivery{ID: MessageID{q.number, number}, Moves: x.moves, Retries: uint32(x.retries), Priority: x.priority, LeaseExpiresAtMs: x.dueMs}
	d.Trace, d.Envelope, d.Payload, d.placed = q.shared.read(q, number, x.payload)
	if q.rules >= MessageTimes {
		d.CreatedAtMs = x.createdAtMs
	}
	if q.rules >= DeliveryOptions {
		d.Reason, d.Origin, d.FirstReceivedAtMs = q.reason(number), q.origin(number), x.firstReceivedMs
	}
	d.StableID, d.First, d.Publication = q.stableID(number, x), q.first(number, x), q.publication(number, x)
	return d
}

// deliverable counts the visible messages that are first in their group or have no group. The count
// includes messages whose tenant has reached its limit of concurrent leases.
func (q *queue) deliverable(nowMs int64) int {
	return q.deliverableUnnamed(nowMs) + q.messages.visibleNamed(nowMs)
}

func (q *queue) deliverableUnnamed(nowMs int64) int {
	return q.messages.visiblePlain(nowMs) + q.groups.ready.dueBy(nowMs)
}

// nextVisible returns the message that has been ready longest in a queue whose messages have no tenants.
// While it searches, it ends expired leases and removes messages whose retention has ended. It subtracts
// one from *work for each, and gives up when *work reaches 0.
func (q *queue) nextVisible(nowMs int64, work *int) (uint64, message, bool) {
	for ; *work > 0; *work-- {
		if q.groups.len() > 0 { // Remove expired messages first, because an expired message at the head of a group may block the message that is next in line.
			if number, x, ok := q.firstToExpire(); ok && q.gone(x, nowMs) {
				q.expireMessage(number, x, nowMs)
				continue
			}
		}
		first, waiting := q.firstUnnamed()
		lease, leased := q.leases.Min()
		switch {
		case leased && lease.atMs <= nowMs && (!waiting || lease.atMs <= first.atMs):
			x, _ := q.messages.get(lease.number)
			if q.gone(x, nowMs) {
				q.expireMessage(lease.number, x, nowMs)
			} else {
				q.expireLease(lease.number, x)
			}
		case waiting && first.atMs <= nowMs:
			x, _ := q.messages.get(first.number)
			if !q.gone(x, nowMs) {
				return first.number, x, true
			}
			q.expireMessage(first.number, x, nowMs)
		default:
			return 0, message{}, false
		}
	}
	return 0, message{}, false
}
