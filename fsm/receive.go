package fsm

import "cmp"

// receiveWork limits how many expired messages and leases the receives in one log entry (a [Batch]) clean
// up while they search for a message, so that receives cannot stall all other commands. Once the limit is
// reached, the receives in that entry return no further messages. Before log version [SparingSweeps], the
// limit applies to each receive separately.
const receiveWork = 10_000

func (m *Machine) workOfReceive() *int {
	if m.rules < SparingSweeps {
		m.receiveWork = m.receiveLimit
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
		m.discardPurgedLeases(sp, q, c.ReceiveKey)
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
	terms := response{
		nowMs: m.nowMs, count: count, forever: m.retriesForever(q, c), described: !m.omitsDeliveries, work: m.workOfReceive(),
		discards: &m.purgeWork, guard: c.Guard,
	}
	all = q.deliver(all, c, &terms)
	if len(all) > 0 && c.ReceiveKey != (Fingerprint{}) {
		m.recordGrant(q, c.ReceiveKey, all)
	}
	m.done(sp, q)
	r := Result{Code: CodeEmpty}
	if len(all) > 0 {
		r = q.granted(m.nowMs)
		r.Suspect = c.Guard && terms.hasSuspect
	}
	r.ID.Queue = gained
	return all, r
}

// granted returns the result of a successful receive, without its messages.
func (q *queue) granted(nowMs int64) Result {
	if q.rules < DeliveryOptions {
		return Result{}
	}
	return Result{AtMs: nowMs, Backoff: q.settings.RetryBackoff != Backoff{}, Keeps: q.keepsResults()}
}

// response holds the terms of one receive while [queue.deliver] collects its messages.
type response struct {
	nowMs     int64
	count     int  // the most messages that it may have; a suspect lowers it
	forever   bool // whether its leases have unlimited retries
	guard     bool // see [Command.Guard]
	described bool // whether its deliveries have more than their ids
	work      *int // what is left of [receiveWork]
	discards  *int // what is left of [purgeWork]

	// [queue.open] sets these fields.
	untilMs    int64 // the deadline of its leases, or 0 for none
	instant    bool  // whether its leases last 0 seconds
	takesTurns bool  // whether the tenant scheduler chooses its messages
	wary       bool  // whether the scheduler's rules for hanging jobs apply
	prompt     bool  // whether the rule [PromptRetries] applies
	consumers  Consumers

	hasSuspect bool
}

// choice is the message that a receive considers next.
type choice struct {
	number  uint64
	x       message
	found   bool    // whether there is such a message, and it can be delivered
	suspect bool    // whether the rules of receive_suspect.go apply to it
	why     grounds // why its tenant is served
	run     uint32  // how many messages of its group directly precede it in the response
}

// deliver leases at most r.count messages, within the queue's rate limit. It delivers the first message
// regardless of its size, and further messages only while the total fits into c.MaxBytes.
//
// Each message takes three steps. A rule about order belongs in [queue.chooseNext], one about which messages may
// share a response in [queue.isolate], and one about what a delivery records in [queue.leaseChoice].
func (q *queue) deliver(all []Delivery, c *Command, r *response) []Delivery {
	slots := cmp.Or(int(c.Slots), r.count)
	if !q.allowsAhead() {
		r.count = min(r.count, slots)
	}
	if !q.open(r, c) {
		return all
	}
	var next choice
	for bytesLeft := int64(c.MaxBytes); len(all) < r.count; {
		nextMicros, waitMicros := q.allowance(r.nowMs)
		if waitMicros > 0 {
			break
		}
		q.chooseNext(&next, c, r, len(all)+1 == r.count)

		if next.found && q.isPurged(next.number, next.x) {
			if *r.discards == 0 {
				break
			}
			*r.discards--
			q.discardIfPurged(next.number, next.x, r.nowMs)
			next = choice{} // No run of its group follows.
			continue
		}
		limit, postponed := q.isolate(&next, r)
		if postponed {
			if *r.work--; *r.work <= 0 {
				break
			}
			next = choice{} // No run of its group follows.
			continue
		}
		bytesLeft -= int64(next.x.payload.size())
		fits := len(all) < limit && (bytesLeft >= 0 || len(all) == 0)
		isAhead := len(all) >= slots
		if !next.found || !fits || isAhead && !q.mayWaitUnstarted(&next.x, r) {
			break
		}

		r.count = limit
		all = q.leaseChoice(all, &next, r)
		q.rateMicros = nextMicros
	}
	if r.instant {
		q.endLeases(all, r.nowMs)
	}
	return all
}

// allowsAhead reports whether q may lease messages that cannot start yet. The tenant scheduler takes each lease for a
// running job, and messages that have waited could start together, faster than a rate limit allows.
func (q *queue) allowsAhead() bool { return !q.takesTurns() && q.settings.RecvRateLimit.Burst == 0 }

// mayWaitUnstarted reports whether x may be fetched ahead. If its consumer crashes, x must come back with a retry to
// spare. Otherwise one crash would put hundreds of messages on their last attempts, more than can be kept apart.
func (q *queue) mayWaitUnstarted(x *message, r *response) bool {
	comesBack := r.untilMs != 0 && (q.settings.UnlimitedRetries || q.settings.MaxRetries > 1)
	return comesBack && x.retries == 0
}

// open applies the overdue expiries that could change the order of delivery, and completes the terms of r. It
// reports false if r has too little work left for that.
func (q *queue) open(r *response, c *Command) bool {
	takesTurns := q.takesTurns()
	if (takesTurns || q.prioritized > 0) && !q.applyOverdue(r.nowMs, r.work) {
		return false
	}
	// A lease of 0 seconds expires at once, so the same receive could deliver its message again. Such leases have no
	// deadline until [queue.endLeases] sets it.
	if r.instant = c.HasLease && c.LeaseSeconds == 0; !r.instant {
		r.untilMs = q.leaseEndMs(c, r.nowMs)
	}
	unlimited := r.forever || q.settings.UnlimitedRetries
	r.prompt = q.rules >= PromptRetries && c.options()&optNoFailedState != 0 && unlimited
	r.takesTurns, r.consumers = takesTurns, q.consumersAfter(c, r.count, r.nowMs)
	r.wary = c.fromWorker() || !r.consumers.lone(r.nowMs)
	return true
}

// chooseNext advances next to the following message. That is its successor in its group, if the receive asks for
// runs. Otherwise it is the most urgent message of the tenant whose turn it is. The caller sets last if the message
// would fill the response.
func (q *queue) chooseNext(next *choice, c *Command, r *response, last bool) {
	next.why, next.run = byGroup, next.run+1
	if wantsRun := next.x.group != nil && next.run < c.PerGroup; wantsRun && !q.coalesces() && !q.limited(q.load(next.x.tenant)) {
		next.number, next.x, next.found = q.visibleSuccessor(next.x.group, next.number, r.nowMs, r.work)
		if next.found && (next.x.suspicion == 0 || r.instant) {
			return
		}
	}
	if next.run = 0; r.takesTurns {
		next.number, next.why, next.found = q.nextInTurn(r.nowMs, r.wary, last)
		next.x, _ = q.messages.get(next.number)
		if *r.discards == 0 && next.found && q.isPurged(next.number, next.x) {
			next.number, next.found = q.nextBesidePurges(r.nowMs)
			next.x, _ = q.messages.get(next.number)
			next.why = byPurge
		}
	} else {
		next.number, next.x, next.found = q.nextVisible(r.nowMs, r.work)
	}
	if next.found && q.prioritized > 0 {
		next.number, next.x = q.mostUrgent(next.number, next.x, r.nowMs)
	}
}

// isolate decides whether next is a suspect that must go alone. It returns the most messages in a response that
// has next, or postpones next because another suspect is leased.
func (q *queue) isolate(next *choice, r *response) (limit int, postponed bool) {
	considered := next.found || q.rules < DeliverableSuspects
	next.suspect = considered && next.x.suspicion > 0 && !r.instant
	if !next.suspect {
		return r.count, false
	}
	followsSuspect := r.hasSuspect && q.rules >= Probations // It joins this response, or waits for the next.
	mayPostpone := !followsSuspect && !r.prompt
	if mayPostpone && q.postponeSuspect(next.number, next.x, r.nowMs) {
		return 0, true
	}
	return min(r.count, q.responseLimit(&next.x, r.forever)), false
}

// leaseChoice leases next, charges its tenant, and appends the delivery to all.
func (q *queue) leaseChoice(all []Delivery, next *choice, r *response) []Delivery {
	if next.suspect {
		q.noteSuspect(next.number, &next.x, r.nowMs)
		r.hasSuspect = true
	}
	if q.sharesService() {
		q.schedule.Consumers = r.consumers
		q.chargeGrant(next.x.tenant, next.number, next.why, r.wary, r.nowMs)
	}
	if all == nil {
		all = make([]Delivery, 0, min(r.count, q.deliverable(r.nowMs)))
	}
	guarded := r.guard && q.mayGuard(&next.x)
	leased := q.lease(next.number, next.x, r.nowMs, r.untilMs, r.forever || guarded)
	if !r.described {
		return append(all, Delivery{ID: MessageID{q.number, next.number}})
	}
	return append(all, q.delivery(next.number, &leased))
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
	return q.deliverableUnnamed(nowMs) + q.messages.visibleNamed(nowMs) + q.groups.named.dueBy(nowMs)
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
