package fsm

// Retention counts from when a message is first visible, so that no delay eats one;
// after a release or a recovery with a delay, from the end of that. Before the rules of
// [VisibleFirst] it counted from the creation, and then ended in the order of numbers.
// That is still so for messages that were never delayed, which are nearly all; the
// others have an order of their own.

// firstVisible is when the message was first visible, or will be. Of one that was stored
// by earlier rules it is what can still be known.
func (x message) firstVisible() int64 {
	switch {
	case x.firstVisibleMs != 0:
		return x.firstVisibleMs
	case x.state == StateVisible:
		return x.dueMs
	}
	return x.createdAtMs
}

// kept is x, into which a message turns, kept for as long as that.
func (q *queue) kept(was, x message) message {
	if x.state == StateFailed && q.rules < FailureCauses {
		x.dueMs, x.leaseMaxRetries = 0, 0
	}
	if x.firstVisibleMs == 0 && q.rules >= VisibleFirst {
		x.firstVisibleMs = was.firstVisible()
	}
	return x
}

// restarted returns x, which has just returned to the queue. If restart is set, its retention
// counts from when it is visible again.
func (q *queue) restarted(x message, restart bool) message {
	if restart && q.rules >= VisibleFirst {
		x.firstVisibleMs = x.dueMs
	}
	return x
}

// restartSuccessors makes the retention of the messages behind a group's member count from
// fromMs at the earliest. For a job, it stops after the next message that the job will recover,
// so that the job visits each message once.
func (q *queue) restartSuccessors(group *Fingerprint, number uint64, fromMs, nowMs int64, j *Job) {
	if group == nil || q.rules < ExpiryOptions {
		return
	}
	for {
		_, _, next := q.groups.members.locate(group, number)
		if next == 0 {
			return
		}
		x, ok, _ := q.live(next, nowMs)
		if !ok {
			continue
		}
		if after := x; x.firstVisible() < fromMs {
			after.firstVisibleMs = fromMs
			q.replace(next, x, after)
		}
		if number = next; j != nil && next <= j.AsOf.Last.Message && j.takes(x) {
			return
		}
	}
}

// expiresAtMs is when retention ends for x.
func (q *queue) expiresAtMs(x message) int64 {
	if q.rules < VisibleFirst {
		return x.createdAtMs + q.retentionMs
	}
	return x.firstVisible() + q.retentionMs
}

// gone reports whether retention has ended for x, noticed or not.
func (q *queue) gone(x message, nowMs int64) bool { return q.expiresAtMs(x) <= nowMs }

// current returns x as it is at nowMs, whether or not its expiries have been noticed. It reports
// false if retention has deleted it.
func (q *queue) current(x message, nowMs int64) (message, bool) {
	if x.leaseOver(min(nowMs, q.expiresAtMs(x)-1)) {
		x = q.afterLease(x)
	}
	if q.gone(x, nowMs) {
		return q.afterRetention(x, nowMs), q.settings.DeadLetterExpired
	}
	return x, true
}

// afterRetention returns x as the end of its retention leaves it under
// [Settings.DeadLetterExpired]: failed, and in the retention period that contains nowMs.
func (q *queue) afterRetention(x message, nowMs int64) message {
	endMs := q.expiresAtMs(x)
	if x.state != StateFailed {
		x = x.failed(endMs, FailedByExpiry)
	}
	x.firstVisibleMs = nowMs - (nowMs-endMs)%q.retentionMs
	return x
}

// firstToExpire returns the message whose retention ends first.
func (q *queue) firstToExpire() (number uint64, x message, ok bool) {
	number, x, ok = q.messages.min()
	if !ok || q.rules < VisibleFirst || q.lateCount == 0 {
		return number, x, ok
	}
	if x.firstVisible() > x.createdAtMs {
		number, x, ok = q.firstKeptFromCreation()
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

// keptIndexes order messages by the start of their retention. Together they have all whose
// retention starts after their creation.
func (q *queue) keptIndexes() [3]*timeline { return [...]*timeline{&q.late, &q.pending, &q.failedKept} }

// firstKeptFromCreation steps over each delayed message once, since none ever becomes
// one that was not. The untouched are all kept from their creation on.
func (q *queue) firstKeptFromCreation() (number uint64, x message, ok bool) {
	number, x, ok = q.messages.minUntouched()
	q.messages.others.ascend(q.soonest, func(n uint64, y message) bool {
		if ok && n > number {
			return false
		}
		q.soonest = n
		if y.firstVisible() > y.createdAtMs {
			return true
		}
		number, x, ok = n, y, true
		return false
	})
	return number, x, ok
}

// drained reports whether a draining queue has no message left at nowMs.
func (q *queue) drained(nowMs int64) bool { return q.drainsAtMs() <= nowMs }

// drainsAtMs is when a draining queue goes if nobody takes its messages, never for
// others.
func (q *queue) drainsAtMs() int64 {
	if q.state != QueueDraining {
		return never
	}
	_, newest, some := q.messages.max()
	if !some {
		return 0
	}
	if q.settings.DeadLetterExpired {
		return never
	}
	last := newest.createdAtMs
	for _, kept := range q.keptIndexes() {
		if late, some := kept.Max(); some && q.rules >= VisibleFirst {
			last = max(last, late.atMs)
		}
	}
	return last + q.retentionMs
}

// expireMessage does what the end of retention does, and reports whether the message is still
// stored. A lease that ended before counts first.
func (q *queue) expireMessage(number uint64, x message, nowMs int64) (message, bool) {
	if x.leaseOver(q.expiresAtMs(x) - 1) {
		x = q.expireLease(number, x)
	}
	if !q.settings.DeadLetterExpired {
		q.remove(number, x, q.expiresAtMs(x))
		q.totals.Expired++
		return x, false
	}
	if x.state != StateFailed {
		q.totals.Failed++
		q.totals.FailedByExpiry++
	}
	return q.replace(number, x, q.afterRetention(x, nowMs)), true
}
