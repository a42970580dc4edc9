package fsm

import (
	"github.com/spoolraft/spoolraft/fsm/internal/table"
	"github.com/spoolraft/spoolraft/fsm/internal/tree"
)

// queue holds a queue's settings, messages and indexes. Taking an [Image], a point-in-time copy of the
// machine, starts a new epoch. A queue from an earlier epoch may be shared with an image, so the machine
// copies it before changing it (see Machine.own). A [topic] is also stored as a queue.
type queue struct {
	epoch       uint64
	number      uint64
	spool       string
	name        string
	uid         string
	createdAtMs int64
	identity    digest // the digest of the fields above
	rules       Version
	state       QueueState
	settings    Settings
	nextMessage uint64
	ids         IDSpace
	rateMicros  int64 // the time at which the token bucket of the receive rate limit is full again; see [queue.allowance]
	retentionMs int64 // the effective retention: the setting or the spool's limit, whichever is lower, or never

	untoldExpiries uint64 // deletions that [Machine.count] has yet to pass on to [Machine.Expired]; not part of the replicated state
	totals         Totals

	archive       *archive    // nil unless the queue keeps results
	outputCount   uint64      // the number of the latest output, which outlasts the archive
	untoldEndings []MessageID // like untoldExpiries, for [Machine.JustEnded]

	messages  messageStore
	payloads  payloadStore
	leases    timeline // pending messages whose lease can expire, ordered by that expiry
	late      timeline // waiting messages whose retention does not start when they are due, ordered by that start
	lateCount int      // the number of messages in any state that may expire late
	restart   Restart
	raise     Raise
	spared    int // the number of messages with [message.spared]
	// soonest is the message number at which [queue.firstKeptFromCreation] resumes its search. No
	// lower-numbered message in messages.others has a retention that starts at its creation.
	soonest     uint64
	claims      dedupClaims
	invocations invocations
	jobs        jobs
	pending     timeline // leased messages that are not sheltered, ordered by the start of their retention
	sheltered   timeline // the other leased messages, in the same order
	dataBytes   uint64
	content     uint64 // sum of the messages' digests

	origins origins
	births  births
	keptIDs keptIDs
	copies  copies
	reasons tree.Map[uint64, string] // failure reasons by message number
	groups  groups
	tenants tenants
	keyed   keyedLeases
	trail   trail

	lostCopies trail // see topic_losses.go
	watch      Watch

	ungroupedGrantMs int64 // when a coalescing queue last delivered a message without a group, or 0

	ranked      ranking // the waiting messages with a priority that have no group, or are the head of a named tenant's group
	prioritized int     // the number of messages in any state that have a priority

	exhausted  timeline // messages that failed because a lease expired, ordered by failure time
	failures   timeline // the other failed messages that can be dead-lettered now, ordered by failure time
	failedKept timeline // failed messages, ordered by the start of their retention

	// changes counts the queue's message changes, such as leases and nacks, so that a bulk job can skip
	// messages that changed after a given [Point].
	changes        uint64
	lastReceiveMs  int64
	unackedSinceMs int64 // the first grant since a consumer acked or discarded a message, or 0
	unnamedGrantMs int64 // when a message without a tenant was last leased; always 0 before log version [Tenants]
	gaps           []Gap // message numbers skipped by [Machine.Succeed]; the slice is replaced, never modified

	schedule    Schedule
	lastSuspect uint64 // the number of the suspect that was leased last; see receive_suspect.go
	probation   Probation

	metadata       Metadata
	metadataDigest uint64

	// shared belongs to the machine that last owned the queue. Code that only reads a queue must use its own
	// machine's instead, because it may be reading an [Image].
	shared         *shared
	topicNameBytes int64 // the total length of the topic names in copies

	topic *topic // nil unless this is a topic

	counted queueCounts
}

// queueCounts holds the values that a queue last contributed to the totals and indexes of its spool and of
// the machine.
type queueCounts struct {
	usage
	digest    uint64
	dueMs     int64
	payloads  PayloadSizes
	reserve   int64
	copyBytes int64
	records   int64 // see [queue.recordBytes]
	works     bool  // whether the queue has a running job, or failed messages to move to its dead-letter queue
	expiresMs int64 // when retention next ends for a message, which may unblock its group or free a lease for its tenant; tracked only if the queue has groups or a TenantConcurrency
}

// newQueue returns an empty queue. The queue has the machine's current copy-on-write epoch, so the machine
// can change it without copying it first.
func (m *Machine) newQueue(number uint64, spool, name string, createdAtMs int64) *queue {
	q := &queue{
		epoch:       m.epoch,
		number:      number,
		spool:       spool,
		name:        name,
		uid:         m.newUID(number),
		createdAtMs: createdAtMs,
		identity:    digest(3).word(number).text(spool).text(name).word(uint64(createdAtMs)),
		rules:       m.rules,
		shared:      m.shared,
		state:       QueueActive,
		nextMessage: 1,
		ids:         IDSpace{Offset: m.idOffset},
		trail:       newTrail(m.epoch),
		lostCopies:  newTrail(m.epoch),
		counted:     queueCounts{dueMs: never},
	}
	q.clearMessages()
	q.clearKeys()
	return q
}

// clearMessages leaves the queue without messages, in constant time. None of them may have progress.
func (q *queue) clearMessages() {
	q.messages, q.payloads = newMessageStore(q.epoch), newPayloadStore(q.epoch)
	q.leases, q.late, q.pending = newTimeline(q.epoch), newTimeline(q.epoch), newTimeline(q.epoch)
	q.exhausted, q.failures, q.failedKept = newTimeline(q.epoch), newTimeline(q.epoch), newTimeline(q.epoch)
	q.keptIDs = table.New[[4]uint64, struct{}](q.epoch)
	q.dropCopies()
	q.origins, q.births, q.reasons = table.New[[8]uint64, *originText](q.epoch), table.New[[4]uint64, struct{}](q.epoch), tree.NewMap[uint64, string]()
	q.groups, q.tenants, q.keyed = newGroups(q.epoch), newTenants(q.epoch, q.rules), newKeyedLeases()
	q.sheltered, q.restart = newTimeline(q.epoch), Restart{}
	q.ranked, q.prioritized = newRanking(q.epoch), 0
	q.dataBytes, q.content, q.lateCount, q.spared = 0, 0, 0, 0
}

func (q *queue) clearKeys() { q.claims, q.invocations = newDedupClaims(), newInvocations() }

func (q *queue) keyCount() uint64 { return uint64(q.claims.len() + q.invocations.claims.len()) }

// fork returns a copy that can change while q stays as it is.
func (q *queue) fork(epoch uint64) *queue {
	c := *q
	c.epoch = epoch
	c.messages = q.messages.fork(epoch)
	c.payloads = q.payloads.fork(epoch)
	c.leases, c.ranked = q.leases.fork(epoch), q.ranked.fork(epoch)
	c.late, c.sheltered = q.late.fork(epoch), q.sheltered.fork(epoch)
	c.origins, c.births, c.reasons = q.origins.Fork(epoch), q.births.Fork(epoch), q.reasons.Copy()
	c.pending, c.failures, c.failedKept = q.pending.fork(epoch), q.failures.fork(epoch), q.failedKept.fork(epoch)
	c.exhausted, c.keptIDs = q.exhausted.fork(epoch), q.keptIDs.Fork(epoch)
	c.copies, c.topic, c.trail = q.copies.Fork(epoch), q.topic.fork(), q.trail.fork(epoch)
	c.lostCopies = q.lostCopies.fork(epoch)
	c.jobs = q.jobs.fork()
	c.archive = q.archive.fork(epoch)
	c.groups, c.tenants, c.keyed = q.groups.fork(epoch), q.tenants.fork(epoch), q.keyed.fork()
	c.claims, c.invocations = q.claims.fork(epoch == imageEpoch), q.invocations.fork(epoch == imageEpoch)
	return &c
}

func (q *queue) digest() uint64 {
	t := &q.totals
	h := q.identity.word(uint64(q.state)).settings(&q.settings).
		word(q.nextMessage).word(uint64(q.rateMicros)).word(q.content).word(q.claims.content)
	for _, n := range [...]uint64{t.Added, t.Acked, t.Nacked, t.Released, t.Failed, t.Discarded, t.Expired} {
		h = h.word(n)
	}
	if len(q.jobs.all) > 0 {
		h = h.word(q.jobs.content)
	}
	if q.rules >= DeliveryOptions {
		h = h.word(q.groups.content + q.tenants.content + q.keyed.content + q.invocations.digest() + q.metadataDigest).
			word(q.changes).word(uint64(q.lastReceiveMs)).word(t.DeadLettered)
	}
	if t.FailedByExpiry > 0 {
		h = h.word(t.FailedByExpiry)
	}
	if q.unnamedGrantMs != 0 {
		h = h.word(uint64(q.unnamedGrantMs))
	}
	if q.schedule != (Schedule{}) || q.lastSuspect != 0 {
		h = h.word(q.schedule.digest()).word(q.lastSuspect)
	}
	if q.probation != (Probation{}) {
		h = h.word(uint64(q.probation.SinceMs)).word(uint64(q.probation.Acks))
	}
	if q.restart.pending() {
		h = h.word(q.restart.digest())
	}
	if q.raise.pending() {
		h = h.word(q.raise.digest())
	}
	if q.unackedSinceMs != 0 {
		h = h.word(uint64(q.unackedSinceMs))
	}
	if q.rules >= Trails {
		h = h.word(q.trail.content).word(q.trail.since).word(q.trail.completeFrom).word(t.Replaced).word(t.Ungrouped)
	}
	if q.ungroupedGrantMs != 0 {
		h = h.word(uint64(q.ungroupedGrantMs))
	}
	if q.watch != (Watch{}) {
		h = h.text(q.watch.Group).word(q.watch.Message).word(uint64(q.watch.FirstDueMs))
	}
	if q.lostCopies.rows.Len() > 0 {
		h = h.word(q.lostCopies.content)
	}
	if q.outputCount > 0 {
		h = h.word(q.outputCount)
	}
	if q.keepsResults() {
		h = h.word(q.archive.content + q.archive.outputs.content).word(uint64(q.archive.sinceMs))
	}
	if q.ids.From > 0 {
		h = h.word(q.ids.From)
	}
	if q.topic != nil {
		h = h.word(q.topic.digest())
	}
	for _, gap := range q.gaps {
		h = h.word(gap.From).word(gap.To)
	}
	return uint64(h)
}

// Every change of a message goes through [queue.insert], [queue.replace] or [queue.remove]. These methods
// maintain the indexes, the counts and the content digest.

// insert adds a message. The parameter text is the message's trace context, envelope and payload,
// concatenated. If placed is not nil, those bytes are already on disk, and insert records only their
// location. The tenant is empty for a message without a tenant. For a copy of a publish, call
// [queue.addCopy] first.
func (q *queue) insert(number uint64, x message, tenant, text string, placed *Placed, origin *Origin) {
	q.addToTenant(number, &x, tenant)
	if x.group != nil {
		q.addToGroup(number, &x)
	}
	q.insertOutsideGroups(number, x, text, placed, origin)
}

// addToTenant counts a new message for its tenant, if it has one, and sets x.tenant.
func (q *queue) addToTenant(number uint64, x *message, tenant string) {
	if tenant != "" {
		x.tenant = q.tenants.add(tenant, number, x)
	}
}

// insertOutsideGroups is like [queue.insert], but leaves q.groups and q.tenants to the caller.
func (q *queue) insertOutsideGroups(number uint64, x message, text string, placed *Placed, origin *Origin) {
	q.messages.add(number, x)
	q.addOrigin(number, origin)
	if c, _ := q.copyOf(number); !c.shares {
		q.payloads.add(number, x.createdAtMs, text, placed)
	}
	q.dataBytes += uint64(x.payload.size())
	q.index(number, x)
}

// replace stores x in place of old, and returns the message as it was stored.
func (q *queue) replace(number uint64, old, x message) message {
	return q.replaceGranted(number, old, x, 0)
}

// replaceGranted stores the message x in place of old, updates the queue's indexes, and returns the
// message as it was stored. If the change leases the message, grantedMs is the time at which the lease
// begins. That time decides when the message's tenant is served next.
func (q *queue) replaceGranted(number uint64, old, x message, grantedMs int64) message {
	x = q.kept(old, x)
	q.unindex(number, old)
	q.messages.replace(number, old, x)
	if x.group != nil {
		q.replaceInGroup(number, &old, &x)
	}
	if x.tenant != 0 {
		q.tenants.replace(number, &old, &x, grantedMs)
	}
	if x.state != StatePending {
		q.keyed.remove(number)
	}
	if x.state == StateFailed {
		q.tell(number)
	}
	q.index(number, x)
	return x
}

// change is like [queue.replace], but for a change that a command causes rather than an expiry. It also
// numbers the change, so that a bulk job can tell whether the change came after the job's cutoff (see
// [Point]).
func (q *queue) change(number uint64, old, x message) {
	q.countChange(&x)
	q.replace(number, old, x)
}

// countChange gives a sequence number to a change of a message. A job compares that number with its
// [Point], a moment in the queue's history, to exclude the messages that changed later.
func (q *queue) countChange(x *message) {
	if q.rules >= DeliveryOptions {
		q.changes++
		x.change = q.changes
	}
}

// remove deletes a message, and records its ending. The next message of its group becomes ready no earlier
// than that.
func (q *queue) remove(number uint64, x message, d departure) {
	if x.group != nil {
		if head, successor := q.removeFromGroup(number, &x, d.atMs); successor.state == StateFailed {
			q.indexFailure(head, &successor)
		}
	}
	q.removeOutsideGroups(number, x, d)
}

// removeOutsideGroups is like [queue.remove], but leaves q.groups to the caller.
func (q *queue) removeOutsideGroups(number uint64, x message, d departure) {
	if d.how != EndedAcked && q.rules >= Trails {
		q.trail.record(number, d)
	}
	if q.keepsResults() {
		q.keepFinished(number, &x, d)
	}
	if x.tenant != 0 {
		q.tenants.remove(number, &x)
	}
	q.unindex(number, x)
	q.messages.remove(number, x)
	c := q.removeCopy(number)
	if q.noteCopyEnding(number, c, d); !c.shares {
		q.payloads.remove(number, x.payload, q.messages.has)
	}
	q.removeOrigin(number)
	q.removeBirth(number)
	q.removeKeptID(number)
	q.removeReason(number)
	q.keyed.remove(number)
	q.dataBytes -= uint64(x.payload.size())
}

func (q *queue) index(number uint64, x message) {
	q.content += x.digest(number)
	if x.spared {
		q.spared++
	}
	if x.priority > 0 {
		if q.prioritized++; x.state == StateVisible && x.group == nil {
			q.ranked.add(&x, timed{x.dueMs, number})
		}
	}
	if x.expiresLate() {
		q.lateCount++
	}
	switch x.state {
	case StateVisible:
		if !x.isKeptFromDue() {
			q.late.Set(timed{x.firstVisible(), number})
		}
	case StateFailed:
		q.indexFailure(number, &x)
		q.failedKept.Set(timed{x.firstVisible(), number})
	case StatePending:
		q.pendingLike(&x).Set(timed{x.firstVisible(), number})
		if x.dueMs != 0 {
			q.leases.Set(timed{x.dueMs, number})
		}
	}
}

func (q *queue) unindex(number uint64, x message) {
	q.content -= x.digest(number)
	if x.spared {
		q.spared--
	}
	if x.priority > 0 {
		if q.prioritized--; x.state == StateVisible && x.group == nil {
			q.ranked.drop(&x, timed{x.dueMs, number})
		}
	}
	if x.expiresLate() {
		q.lateCount--
	}
	switch x.state {
	case StateVisible:
		if !x.isKeptFromDue() {
			q.late.Delete(timed{x.firstVisible(), number})
		}
	case StateFailed:
		q.failuresLike(&x).Delete(timed{x.dueMs, number})
		q.failedKept.Delete(timed{x.firstVisible(), number})
	case StatePending:
		q.pendingLike(&x).Delete(timed{x.firstVisible(), number})
		if x.dueMs != 0 {
			q.leases.Delete(timed{x.dueMs, number})
		}
	}
}

// pendingLike returns the index for the leased message x.
func (q *queue) pendingLike(x *message) *timeline {
	if x.sheltered {
		return &q.sheltered
	}
	return &q.pending
}

func (q *queue) leaseCount() uint64 { return uint64(q.pending.Len() + q.sheltered.Len()) }

// expireLease applies the expiry of a message's lease.
func (q *queue) expireLease(number uint64, x message) message {
	after := q.afterLease(x)
	if after.state == StateFailed {
		q.totals.Failed++
	}
	return q.replace(number, x, after)
}

// live returns a message as of nowMs, after it has expired the message or its lease if either is due. The
// result ok reports whether the message still exists, and noticed reports whether this call expired the
// message or its lease.
func (q *queue) live(number uint64, nowMs int64) (x message, ok, noticed bool) {
	x, ok = q.messages.get(number)
	if restarted, differs := q.withRestart(number, x); differs {
		x = q.replace(number, x, restarted)
	}
	switch {
	case !ok:
		return x, false, false
	case q.gone(x, nowMs):
		x, ok = q.expireMessage(number, x, nowMs)
		return x, ok, true
	case x.leaseOver(nowMs):
		return q.expireLease(number, x), true, true
	default:
		return x, true, false
	}
}
