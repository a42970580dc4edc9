package fsm

import "github.com/spoolraft/spoolraft/fsm/internal/table"

// Retention counts from the time at which a message first becomes visible, so that no message expires
// during its delay. If a leased message is released with a delay, or a failed message is recovered with
// one, its retention restarts at the end of that delay, unless the release has [Command.KeepRetention].
//
// Before log version [VisibleFirst], retention counted from creation, so messages expired in the order of
// their message numbers. Nearly all messages are never delayed, and those messages still expire in that
// order. Separate indexes track the expiry of messages that were delayed.

// firstVisible returns when the message first became visible, or will become visible. For a message that
// was stored before the cluster upgraded to log version [VisibleFirst], it returns the best available
// estimate.
func (x message) firstVisible() int64 {
	switch {
	case x.firstVisibleMs != 0:
		return x.firstVisibleMs
	case x.state == StateVisible:
		return x.dueMs
	}
	return x.createdAtMs
}

// kept converts x, the new state of a message, to the form in which it is stored. The parameter was is the
// message's previous state.
//
// Before log version [FailureCauses], a failure's time and cause are not stored, so kept clears dueMs and
// leaseMaxRetries, which hold them in a failed message. From log version [VisibleFirst] on, kept derives
// x.firstVisibleMs from the previous state if it is not set.
func (q *queue) kept(was, x message) message {
	if x.state == StateFailed && q.rules < FailureCauses {
		x.dueMs, x.leaseMaxRetries = 0, 0
	}
	if x.firstVisibleMs == 0 && q.rules >= VisibleFirst {
		x.firstVisibleMs = was.firstVisible()
	}
	return x
}

// restarted restarts the retention of x, a message that has just returned to the queue, so that it counts
// from when x is visible again. It returns x unchanged if restart is false or the cluster's log version is
// below [VisibleFirst].
func (q *queue) restarted(x message, restart bool) message {
	if restart && q.rules >= VisibleFirst {
		x.firstVisibleMs = x.dueMs
	}
	return x
}

// shelter lets the lease of x outlast retention, if ending it while its consumer works would break a
// tenant's limit or a group's order, or turn finished work into a dead letter. Such a lease always has a
// deadline, because nothing else would free the slot or the group of a dead consumer.
func (q *queue) shelter(x *message, nowMs int64) {
	if q.rules >= ShelteredLeases && (q.settings.TenantConcurrency > 0 || q.failsAtExpiry(x) || x.group != nil) {
		x.sheltered = true
	}
	if x.sheltered && x.dueMs == 0 {
		x.dueMs = nowMs + min(q.retentionMs, MaxLeaseTimeoutSeconds*1000)
	}
}

// expiresLate reports whether x may expire after messages with higher numbers. Once true, it stays true.
func (x *message) expiresLate() bool { return x.sheltered || x.firstVisible() > x.createdAtMs }

// expiresAtMs returns when x expires: at the end of its retention, or of a sheltered lease if that is later.
func (q *queue) expiresAtMs(x message) int64 {
	if x.sheltered && x.state == StatePending {
		return max(q.retentionEndMs(&x), x.dueMs)
	}
	return q.retentionEndMs(&x)
}

func (q *queue) retentionEndMs(x *message) int64 {
	if q.rules < VisibleFirst {
		return x.createdAtMs + q.retentionMs
	}
	return q.retentionEndAfter(x.firstVisible())
}

// gone reports whether retention has ended for x, even if the machine has not processed that expiry yet.
func (q *queue) gone(x message, nowMs int64) bool { return q.expiresAtMs(x) <= nowMs }

// current returns x as it is at nowMs, even if the machine has not yet processed the end of x's lease or
// retention. It reports false if x counts as deleted at nowMs because its retention has ended.
func (q *queue) current(number uint64, x message, nowMs int64) (message, bool) {
	x, _ = q.withRestart(number, x)
	if x.leaseOver(min(nowMs, q.expiresAtMs(x)-1)) {
		x = q.afterLease(x)
	}
	if q.gone(x, nowMs) {
		return q.afterRetention(x, nowMs), q.failsAtExpiry(&x)
	}
	return x, true
}

// failsAtExpiry reports whether the end of retention makes x a dead letter instead of deleting it. That also holds
// for a spared message, whose failed attempts were not counted as retries. Had they been counted, it might have
// reached the dead-letter queue before its retention ended.
func (q *queue) failsAtExpiry(x *message) bool {
	return q.settings.DeadLetterExpired || x.spared && q.settings.DeadLetterQueue != ""
}

// anyFailsAtExpiry reports whether [queue.failsAtExpiry] can hold for a stored message.
func (q *queue) anyFailsAtExpiry() bool { return q.failsAtExpiry(&message{spared: q.spared > 0}) }

// afterRetention returns x after its retention has ended, if [queue.failsAtExpiry] holds for it. The
// returned message is failed. It must stay stored until it can be moved to the dead-letter queue, so its
// retention is extended by whole periods until the current period contains nowMs.
func (q *queue) afterRetention(x message, nowMs int64) message {
	endMs := q.expiresAtMs(x)
	if x.state != StateFailed {
		x = x.failed(endMs, FailedByExpiry)
	}
	if q.rules >= FormerPeriods && q.raise.pending() && endMs <= q.raise.AtMs {
		endMs = startOfPeriod(endMs, q.raise.FormerMs, q.raise.AtMs) // Until the raise, the periods had the former length.
	}
	x.firstVisibleMs = max(startOfPeriod(endMs, q.retentionMs, nowMs), q.raise.firstSavedMs())
	return x
}

// startOfPeriod divides the time from firstMs on into periods, and returns the start of the one that contains atMs.
func startOfPeriod(firstMs, periodMs, atMs int64) int64 { return atMs - (atMs-firstMs)%periodMs }

// firstToExpire returns the message whose retention ends first. It leaves out messages under a sheltered
// lease, which cannot expire before their entry in q.leases is due.
func (q *queue) firstToExpire() (number uint64, x message, ok bool) {
	number, x, ok = q.messages.min()
	if !ok || q.rules < VisibleFirst || q.lateCount == 0 {
		return number, x, ok
	}
	switch {
	case !x.expiresLate():
	case q.rules < BoundedWork:
		number, x, ok = q.firstKeptFromCreation()
	default:
		number, x, ok = q.messages.minUntouched()
	}
	first := timed{atMs: never}
	for _, kept := range q.keptIndexes() {
		if next, some := kept.Min(); some && lessTimed(next, first) {
			first = next
		}
	}
	if !ok || first.atMs < x.createdAtMs {
		x, ok = q.messages.get(first.number)
		return first.number, x, ok
	}
	return number, x, ok
}

// keptIndexes returns the indexes that order messages by the time at which their retention period starts.
// Together they cover every message that is neither untouched nor under a sheltered lease.
func (q *queue) keptIndexes() [6]*timeline {
	all := &q.messages
	return [...]*timeline{&all.ready.keptFromDue, &all.queued.keptFromDue, &all.namedReady.keptFromDue, &q.late, &q.pending, &q.failedKept}
}

// drained reports whether a draining queue has no message and no result left at nowMs.
func (q *queue) drained(nowMs int64) bool { return q.drainsAtMs(nowMs) <= nowMs }

// drainsAtMs returns when a draining queue will be deleted if no consumer takes its messages. For a queue
// that is not draining, it returns the constant [never]. Sheltered leases can make a result after nowMs too early.
func (q *queue) drainsAtMs(nowMs int64) int64 {
	if q.state != QueueDraining {
		return never
	}
	emptyAtMs := q.emptiesAtMs(nowMs)
	if !q.keepsResults() {
		return emptyAtMs
	}
	return q.archive.emptiesAtMs(emptyAtMs)
}

// emptiesAtMs returns when the queue's last message expires, or 0 if it has none.
func (q *queue) emptiesAtMs(nowMs int64) int64 {
	_, newest, some := q.messages.max()
	if !some {
		return 0
	}
	if q.anyFailsAtExpiry() {
		return never
	}
	last := max(newest.createdAtMs, q.restart.FromMs)
	for _, kept := range q.keptIndexes() {
		if late, some := kept.Max(); some && q.rules >= VisibleFirst {
			last = max(last, late.atMs)
		}
	}
	atMs := q.retentionEndAfter(last)
	var row [2]uint64
	for leases := q.sheltered.Seek(table.Key{}); atMs <= nowMs; {
		if _, ok := leases.Next(&row); !ok {
			break
		}
		x, _ := q.messages.get(row[1])
		atMs = max(atMs, q.expiresAtMs(x))
	}
	return atMs
}

// expireMessage applies the end of a message's retention, and reports whether the message is still stored.
// If the message's lease expired before its retention ended, the lease expiry is applied first.
func (q *queue) expireMessage(number uint64, x message, nowMs int64) (message, bool) {
	if restarted, differs := q.withRestart(number, x); differs {
		if x = q.replace(number, x, restarted); !q.gone(x, nowMs) {
			return x, true
		}
	}
	if x.leaseOver(q.expiresAtMs(x) - 1) {
		x = q.expireLease(number, x)
	}
	if !q.failsAtExpiry(&x) {
		q.remove(number, x, departure{how: EndedExpired, atMs: q.expiresAtMs(x)})
		q.totals.Expired++
		q.untoldExpiries++
		return x, false
	}
	if x.state != StateFailed {
		q.totals.Failed++
		q.totals.FailedByExpiry++
	}
	return q.replace(number, x, q.afterRetention(x, nowMs)), true
}
