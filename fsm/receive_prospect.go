package fsm

// Prospect predicts the outcome of a receive.
type Prospect struct {
	Code     Code   // CodeOK if a message can be leased, CodeEmpty if none can, or the reason for a rejection
	Visible  int    // roughly how many receives could succeed; may include expired messages that are not removed yet
	WakeAtMs int64  // with CodeEmpty, the time when the outcome can change without another command, or 0 for never
	Queue    uint64 // the queue's number, or 0 if it does not exist

	RetryAfterMs int64 // with CodeRateLimited, the time until the rate limit allows another receive
	// Failures reports, with CodeEmpty, whether a receive with [Command.NoFailedState] would still change the
	// state, because there are failed messages for it to dead-letter or retry.
	Failures bool
}

// Receivable predicts what a receive would find at nowMs, without changing anything.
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
		return q.emptyUntil(q.drainsAtMs(nowMs))
	}
	if _, waitMicros := q.allowance(nowMs); waitMicros > 0 {
		return Prospect{Code: CodeRateLimited, RetryAfterMs: wholeMs(waitMicros), Queue: q.number}
	}
	visible, firstMs := q.grantable(nowMs)
	visible += q.leases.dueBy(nowMs)
	if q.counted.expiresMs <= nowMs {
		visible++ // An expired message may unblock a group or a tenant once it is removed. Only a receive can determine that, so assume one more visible message.
	}
	if visible > 0 {
		return Prospect{Code: CodeOK, Visible: min(visible, q.tokens(nowMs)), Queue: q.number}
	}
	wakeAtMs := min(q.drainsAtMs(nowMs), q.counted.expiresMs, firstMs)
	if first, ok := q.leases.Min(); ok {
		wakeAtMs = min(wakeAtMs, first.atMs)
	}
	p := q.emptyUntil(wakeAtMs)
	p.Failures = m.hasFailuresToClear(q) || q.anyFailsAtExpiry() && q.counted.dueMs <= nowMs
	return p
}

func (q *queue) emptyUntil(wakeAtMs int64) Prospect {
	if wakeAtMs == never {
		wakeAtMs = 0
	}
	return Prospect{Code: CodeEmpty, WakeAtMs: wakeAtMs, Queue: q.number}
}

// QueueSettings returns the settings of a queue, or the zero value if there is no such queue.
func (m *Machine) QueueSettings(spool, queue string) Settings {
	q, ok := m.peek(spool, queue, m.nowMs)
	if !ok {
		return Settings{}
	}
	return q.settings
}
