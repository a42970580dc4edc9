package model

import (
	"cmp"
	"iter"
	"math"
	"slices"

	"github.com/spoolraft/spoolraft/fsm"
)

// receive applies OpReceive and OpReceiveMany.
func (m *Model) receive(c *fsm.Command) fsm.Result {
	q := m.queueNamed(c.Queue)
	if q == nil {
		return refuse(fsm.CodeQueueNotFound)
	}
	if i := slices.IndexFunc(q.grants, func(g grant) bool { return g.key == c.ReceiveKey }); i >= 0 {
		for _, msg := range q.liveLeases(q.grants[i]) {
			m.purged(q, msg)
		}
		live := q.liveLeases(q.grants[i])
		if len(live) == 0 {
			return refuse(fsm.CodeReceiveKeySpent)
		}
		return m.deliver(q, c, live)
	}
	if q.settings.Paused {
		return refuse(fsm.CodeEmpty)
	}
	if waitMs := m.rateWaitMs(q); waitMs > 0 {
		return fsm.Result{Code: fsm.CodeRateLimited, RetryAfterMs: waitMs}
	}
	var gained fsm.MessageID
	if c.NoFailedState {
		gained = m.clearFailed(q)
	}
	var granted []*message
	out := response{room: int(c.Count)}
	if c.Op == fsm.OpReceive {
		out.room = 1
	}
	if c.Slots > 0 && q.countsLeases() {
		out.room = min(out.room, int(c.Slots))
	}
	seen := m.seenAtReceive(q, c, out.room)
	out.wary = m.wary(c, seen)
	g, bytes := grant{key: c.ReceiveKey, atMs: m.nowMs}, 0
	for msg, waited := range m.deliveryOrder(q, c, &out) {
		bytes += msg.size()
		companions := m.companions(q, c, msg)
		if len(granted) > companions || len(granted) > 0 && bytes > int(c.MaxBytes) {
			break
		}
		if c.Slots > 0 && len(granted) >= int(c.Slots) && !q.survivesCrash(c, msg) {
			break
		}
		out.room = min(out.room-1, companions-len(granted))
		if msg.suspectFor(c) {
			q.lastSuspect, out.hasSuspect = msg.number, true
			if m.rules >= 31 && msg.retriedAtMs > q.probationMs {
				q.probationMs, q.acquitted = m.nowMs, 0
			}
		}
		q.schedule.Consumers = seen
		m.chargeGrant(q, msg, waited, out.wary)
		if limit := q.settings.RecvRateLimit; limit.Burst > 0 {
			q.fullAtMicros = max(q.fullAtMicros, m.nowMs*1000) + int64(limit.IntervalMicros)
		}
		msg.state = fsm.StatePending
		msg.moves++
		msg.firstReceivedAtMs = earliest(msg.firstReceivedAtMs, m.since27(m.nowMs))
		m.lease(q, msg, c)
		m.changed(q, msg)
		m.noteGrant(q, msg)
		if m.rules >= 31 && msg.group == "" {
			q.ungroupedRecentUntilMs = m.nowMs + 24*3_600_000
		}
		granted = append(granted, msg)
		g.leases = append(g.leases, fsm.Token{Message: msg.number, Moves: msg.moves})
		if out.room == 0 || m.rateWaitMs(q) > 0 {
			break
		}
	}
	if len(granted) == 0 {
		return fsm.Result{Code: fsm.CodeEmpty, ID: gained}
	}
	q.lastReceiveMs = m.since27(m.nowMs)
	if m.rules >= 30 {
		q.unacked = append(slices.Clip(q.unacked), m.nowMs)
	}
	if c.ReceiveKey != (fsm.Fingerprint{}) {
		q.grants = append(q.grants, g)
	}
	r := m.deliver(q, c, granted)
	r.ID = cmp.Or(gained, r.ID)
	r.Suspect = c.Guard && out.hasSuspect
	return r
}

// countsLeases reports whether a rule of the queue takes each lease for a job that has started.
func (q *queue) countsLeases() bool {
	return q.settings.RecvRateLimit != fsm.RateLimit{} || q.servesTenants()
}

func (q *queue) servesTenants() bool {
	return q.settings.TenantConcurrency > 0 || len(q.tenantNames()) > 0
}

// survivesCrash reports whether a message would keep two attempts, having lost only its first, if its lease from c were never settled.
func (q *queue) survivesCrash(c *fsm.Command, msg *message) bool {
	seconds := q.settings.LeaseTimeoutSeconds
	if c.HasLease {
		seconds = c.LeaseSeconds
	}
	return seconds > 0 && msg.retries == 0 && (q.settings.MaxRetries >= 2 || q.settings.UnlimitedRetries)
}

// response describes a receive that is being filled.
type response struct {
	room       int // for how many more messages
	hasSuspect bool
	wary       bool
}

// companions returns how many other messages may share a response with a message.
func (m *Model) companions(q *queue, c *fsm.Command, msg *message) int {
	hasSpareRetry := msg.retries < q.settings.MaxRetries || q.settings.UnlimitedRetries || c.NoFailedState && !m.canDeadLetter(q)
	switch {
	case !msg.suspectFor(c), hasSpareRetry && msg.postponements == 0:
		return math.MaxInt
	case hasSpareRetry && msg.postponements == 1 && msg.retriedAtMs <= q.probationMs:
		return q.acquitted
	}
	return 0
}

// clearFailed moves the failed messages to the dead-letter queue. If there is no dead-letter queue that
// accepts messages, it instead retries the messages that failed because their lease expired. The result's
// Queue field is the number of the queue in which messages became visible. The result does not identify a
// message.
func (m *Model) clearFailed(q *queue) (gained fsm.MessageID) {
	if m.canDeadLetter(q) {
		return m.deadLetter(&fsm.Command{Queue: q.name, Count: 1_000}).ID
	}
	byFailure := slices.Clone(q.messages)
	slices.SortStableFunc(byFailure, func(a, b *message) int { return cmp.Compare(a.failedAtMs, b.failedAtMs) })
	for _, msg := range byFailure {
		retried := msg.exhausted() && !m.purged(q, msg)
		if retried {
			m.changed(q, msg)
			msg.retries = min(msg.retries+1, 65_535)
			msg.comeBack(m.nowMs)
			gained.Queue = q.number
		}
	}
	return gained
}

func (m *Model) canDeadLetter(q *queue) bool {
	to := m.queueNamed(q.settings.DeadLetterQueue)
	return to != nil && !to.draining
}

func (msg *message) exhausted() bool {
	return msg.state == fsm.StateFailed && msg.failure == fsm.FailedByLease
}

// deliver builds the result of a receive that has leased the given messages.
func (m *Model) deliver(q *queue, c *fsm.Command, leased []*message) fsm.Result {
	r := fsm.Result{AtMs: m.since27(m.nowMs), Backoff: q.settings.RetryBackoff != fsm.Backoff{}, Keeps: q.keepsResults()}
	for _, msg := range leased {
		d := fsm.Delivery{
			ID: q.id(msg), StableID: msg.stableID, Moves: msg.moves, Retries: msg.retries, LeaseExpiresAtMs: msg.leaseEndMs,
			Trace: msg.trace, Payload: msg.payload, Envelope: msg.envelope, Reason: msg.reason, FirstReceivedAtMs: msg.firstReceivedAtMs,
			Publication: msg.publication, First: m.first(q, msg), Priority: msg.priority,
		}
		if m.rules >= 26 {
			d.CreatedAtMs = msg.createdAtMs
		}
		if m.rules >= 27 {
			d.Origin = msg.origin
		}
		r.Deliveries = append(r.Deliveries, d)
	}
	if c.Op == fsm.OpReceiveMany {
		return r
	}
	d := r.Deliveries[0]
	if m.rules < 30 {
		d.StableID = fsm.StableID{}
	}
	return fsm.Result{
		ID: d.ID, Moves: d.Moves, Retries: d.Retries, LeaseExpiresAtMs: d.LeaseExpiresAtMs, CreatedAtMs: d.CreatedAtMs,
		Trace: d.Trace, Payload: d.Payload, Envelope: d.Envelope, Reason: d.Reason, Origin: d.Origin, AtMs: r.AtMs, Backoff: r.Backoff, Keeps: r.Keeps,
		Publication: d.Publication, StableID: d.StableID, First: d.First, Priority: d.Priority,
	}
}

// deliveryOrder yields the messages that a receive delivers. The caller must lease each message before it
// asks for the next. After the head of a group, it yields the group's next visible messages, as far as
// c.PerGroup and the tenant's lease limit allow.
func (m *Model) deliveryOrder(q *queue, c *fsm.Command, out *response) iter.Seq2[*message, bool] {
	next := func() (*message, bool) {
		for {
			head, waited := m.selected(q, out.wary, out.room == 1)
			if head != nil || !m.postponeUndeliverable(q, c) {
				return m.mostUrgent(q, head), waited
			}
		}
	}
	return func(yield func(*message, bool) bool) {
		for head, waited := next(); head != nil; head, waited = next() {
			purged := m.purged(q, head)
			if purged {
				continue
			}
			mayWait := (m.rules < 31 || !out.hasSuspect) && !m.neverWaits(q, c)
			if head.suspectFor(c) && mayWait && m.postpone(q, head) {
				continue
			}
			if !yield(head, waited) {
				return
			}
			for i, next := range q.successors(head) {
				runIsOver := i+2 > int(c.PerGroup) || q.settings.Coalesce != 0
				if runIsOver || !m.visible(next) || q.limited(next.tenant()) || next.suspectFor(c) {
					break
				}
				purged := m.purged(q, next)
				if purged {
					break
				}
				if !yield(next, false) {
					return
				}
			}
		}
	}
}

// mostUrgent returns the message that passes head in its tenant's turn, or head itself.
func (m *Model) mostUrgent(q *queue, head *message) *message {
	for _, msg := range m.deliverable(q) {
		if head != nil && msg.tenant() == head.tenant() && msg.priority > head.priority {
			head = msg
		}
	}
	return head
}

func instant(c *fsm.Command) bool { return c.HasLease && c.LeaseSeconds == 0 }

// neverWaits reports whether c is an SQS receive that can use up no message's retries.
func (m *Model) neverWaits(q *queue, c *fsm.Command) bool {
	return m.rules >= 33 && c.NoFailedState && (q.settings.UnlimitedRetries || !m.canDeadLetter(q))
}

func (msg *message) suspectFor(c *fsm.Command) bool { return msg.suspect && !instant(c) }

// postpone delays a suspect while the previous one is leased, unless it could expire as a result.
func (m *Model) postpone(q *queue, msg *message) bool {
	busy := slices.ContainsFunc(q.messages, func(x *message) bool { return x.number == q.lastSuspect && x.state == fsm.StatePending })
	attemptMs := min((msg.retriedAtMs-msg.firstReceivedAtMs)/int64(msg.retries), 900_000)
	untilMs := m.nowMs + 1 + attemptMs*int64(q.changes*618%1000)/1000
	noSpare := msg.postponements > 1 || msg.retries >= q.settings.MaxRetries && !q.settings.UnlimitedRetries
	if m.rules >= 30 && noSpare {
		// Twelve steps make two leases, and only the first is irregular.
		stepMs := earliest(attemptMs, int64(q.settings.LeaseTimeoutSeconds)*1000) / 6
		if attemptMs == 0 {
			stepMs = 0
		}
		if untilMs = m.nowMs + 1 + stepMs; msg.postponements == 12 {
			untilMs = m.nowMs + 1 + stepMs*int64(q.changes*618%1000)/1000
		}
	}
	if !busy || msg.postponements == 0 || untilMs+attemptMs+m.nowMs-msg.visibleAtMs >= m.expiresAtMs(q, msg) {
		return false
	}
	q.changes++
	msg.change, msg.visibleAtMs = q.changes, untilMs
	msg.postponements--
	return true
}

// postponeUndeliverable is a fault of log version 29, which its logs must repeat. In a queue with a lease limit
// and no named tenant, a receive that can deliver nothing still postpones the next message if that is a suspect.
func (m *Model) postponeUndeliverable(q *queue, c *fsm.Command) bool {
	if affected := m.rules == 29 && q.settings.TenantConcurrency > 0 && len(q.tenantNames()) == 0; !affected {
		return false
	}
	waiting := slices.DeleteFunc(q.heads(), func(msg *message) bool { return msg.state != fsm.StateVisible })
	if len(waiting) == 0 {
		return false
	}
	next := slices.MinFunc(waiting, func(a, b *message) int { return cmp.Compare(a.readyAtMs(), b.readyAtMs()) })
	return next.suspectFor(c) && m.postpone(q, next)
}

// deliverable lists the visible messages that are first in their group or have no group. They are sorted
// by the time at which they became ready, and then by number.
func (m *Model) deliverable(q *queue) (ready []*message) {
	for _, msg := range q.heads() {
		if m.visible(msg) {
			ready = append(ready, msg)
		}
	}
	slices.SortStableFunc(ready, func(a, b *message) int { return cmp.Compare(a.readyAtMs(), b.readyAtMs()) })
	return ready
}

func (m *Model) visible(msg *message) bool {
	return msg.state == fsm.StateVisible && msg.visibleAtMs <= m.nowMs
}

func (msg *message) readyAtMs() int64 { return max(msg.visibleAtMs, msg.unblockedAtMs) }

// heads lists the first message of each group and all ungrouped messages, by number.
func (q *queue) heads() (heads []*message) {
	seen := map[string]bool{}
	for _, msg := range q.messages {
		if !seen[msg.group] {
			heads = append(heads, msg)
		}
		if msg.group != "" {
			seen[msg.group] = true
		}
	}
	return heads
}

func (q *queue) blocked(msg *message) bool { return !slices.Contains(q.heads(), msg) }

// successors lists the later messages of a message's group in order.
func (q *queue) successors(msg *message) (later []*message) {
	if msg.group == "" {
		return nil
	}
	for _, other := range q.messages {
		if other.number > msg.number && other.group == msg.group {
			later = append(later, other)
		}
	}
	return later
}

// rateWaitMs returns the time until the queue's rate limit has a token, rounded up to
// milliseconds, or 0 if it has one now.
func (m *Model) rateWaitMs(q *queue) int64 {
	limit := q.settings.RecvRateLimit
	if limit.Burst == 0 {
		return 0
	}
	interval, nowMicros := int64(limit.IntervalMicros), m.nowMs*1000
	// The bucket gains one token per interval, so the time until it is full shows how many tokens are missing.
	// A token is available if at most Burst-1 tokens are missing.
	lackMicros := max(q.fullAtMicros, nowMicros) - nowMicros
	waitMicros := lackMicros - interval*(int64(limit.Burst)-1)
	if waitMicros <= 0 {
		return 0
	}
	return (waitMicros + 999) / 1000
}

// lease starts or renews the lease of a pending message under the current settings. A guarded lease cannot fail it.
func (m *Model) lease(q *queue, msg *message, c *fsm.Command) {
	msg.leasedUnder = q.settings
	limit := q.settings.MaxRetries
	isLastAttempt := limit > 0 && msg.retries >= limit
	hasGuardsLeft := msg.retries < limit+20
	guarded := c.Guard && isLastAttempt && hasGuardsLeft
	if guarded || c.NoFailedState && !m.canDeadLetter(q) {
		msg.leasedUnder.UnlimitedRetries = true
	}
	switch {
	case c.HasLease:
		msg.leaseEndMs = m.nowMs + int64(c.LeaseSeconds)*1000
	case q.settings.LeaseTimeoutSeconds > 0:
		msg.leaseEndMs = m.nowMs + int64(q.settings.LeaseTimeoutSeconds)*1000
	default:
		msg.leaseEndMs = 0
	}
	if m.rules < 29 {
		return
	}
	msg.sheltered = msg.sheltered || msg.group != "" || q.settings.TenantConcurrency > 0 || q.keepsExpired(msg)
	if msg.sheltered && msg.leaseEndMs == 0 {
		msg.leaseEndMs = m.nowMs + int64(cmp.Or(m.effectiveRetentionSeconds(q), 31_536_000))*1000
	}
	switch msg.postponements = 0; {
	case instant(c):
	case !msg.leasedUnder.UnlimitedRetries && msg.retries+1 == msg.leasedUnder.MaxRetries:
		msg.postponements = 12
	case msg.retries > 0:
		msg.postponements = 1
	}
}
