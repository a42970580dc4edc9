package fsm

// deadLetter moves a queue's failed messages to its dead-letter queue. The result's ID has the
// number of that queue.
func (m *Machine) deadLetter(sp *spool, c *Command) Result {
	q, ok := m.find(sp, c.Queue)
	switch {
	case !ok:
		return Result{Code: CodeQueueNotFound}
	case q.settings.DeadLetterQueue == "":
		return Result{Code: CodeEmpty}
	}
	to, code := m.findTarget(sp, q.settings.DeadLetterQueue)
	if code != CodeOK {
		return Result{Code: code}
	}
	work := receiveWork
	moved := m.moveFailures(sp, q, to, c.Count, &work)
	m.done(sp, q)
	if !moved {
		return Result{Code: CodeEmpty}
	}
	return Result{ID: MessageID{Queue: to.number}}
}

// moveFailures dead-letters at most count messages in the order in which they failed, and reports whether there
// were any. Only a command does this. If the sweep moved messages, their new ids would depend on how far it had
// got.
func (m *Machine) moveFailures(sp *spool, q, to *queue, count uint32, work *int) bool {
	moved := uint32(0)
	for ; moved < count && q.noticeFailures(m.nowMs, work); *work-- {
		first, ok := q.firstFailure()
		if !ok {
			break
		}
		if x, ok, _ := q.live(first.number, m.nowMs); ok {
			q.moveTo(to, first.number, x, m.nowMs, true)
			moved++
		}
	}
	q.totals.DeadLettered += uint64(moved)
	m.done(sp, to)
	return moved > 0
}

// noticeFailures applies the overdue expiries that can fail a message, because such a message may have failed
// earlier than those that are already listed as failed. It subtracts one from *work for each, and reports false
// if *work reaches zero.
func (q *queue) noticeFailures(nowMs int64, work *int) bool {
	for ; *work > 0; *work-- {
		if lease, ok := q.leases.Min(); ok && lease.atMs <= nowMs {
			q.live(lease.number, nowMs)
		} else if number, x, ok := q.firstToExpire(); ok && q.settings.DeadLetterExpired && q.gone(x, nowMs) {
			q.expireMessage(number, x, nowMs)
		} else {
			return true
		}
	}
	return false
}

// clearFailures is the first step of a receive with [Command.NoFailedState], and dead-letters or retries the
// failed messages. It returns the number of the queue in which it has made messages visible, or 0.
func (m *Machine) clearFailures(sp *spool, q *queue) (gained uint64) {
	work := m.workOfReceive()
	if !q.noticeFailures(m.nowMs, work) || !m.hasFailuresToClear(q) {
		return 0
	}
	if to, code := m.findTarget(sp, q.settings.DeadLetterQueue); code == CodeOK {
		if m.moveFailures(sp, q, to, MaxReceiveCount, work) {
			gained = to.number
		}
		return gained
	}
	for left := MaxReceiveCount; left > 0 && *work > 0 && q.exhausted.Len() > 0; *work-- {
		first, _ := q.exhausted.Min()
		if x, ok, _ := q.live(first.number, m.nowMs); ok {
			after := x.returned(m.nowMs)
			after.retries = min(x.retries, MaxMaxRetries-1) + 1
			q.change(first.number, x, after)
			gained, left = q.number, left-1
		}
	}
	return gained
}

func (m *Machine) hasFailuresToClear(q *queue) bool {
	return q.exhausted.Len() > 0 || q.failures.Len() > 0 && m.acceptsMoves(q.spool, q.settings.DeadLetterQueue)
}

// retriesForever reports whether a lease that the command grants or renews has unlimited retries. Its message
// then becomes visible when the lease ends, which wakes waiting consumers. If the message failed instead,
// nothing would wake them.
func (m *Machine) retriesForever(q *queue, c *Command) bool {
	return c.options()&optNoFailedState != 0 && !m.acceptsMoves(q.spool, q.settings.DeadLetterQueue)
}

// findTarget returns a queue that messages can be moved to, or the reason why they cannot.
func (m *Machine) findTarget(sp *spool, name string) (*queue, Code) {
	switch to, ok := m.find(sp, name); {
	case !ok:
		return nil, CodeTargetNotFound
	case to.state == QueueDraining:
		return nil, CodeQueueDeleting
	default:
		return to, CodeOK
	}
}

// indexFailure lists a failed message as ready for the dead-letter queue. A grouped message that failed by
// expiry is listed only once it is the head of its group. It could otherwise overtake an earlier message whose
// retention ends later.
func (q *queue) indexFailure(number uint64, x *message) {
	if x.failure() != FailedByExpiry || x.group == nil || q.groups.members.head(x.group) == number {
		q.failuresLike(x).Set(timed{x.dueMs, number})
	}
}

// failuresLike returns the index that a failed message belongs in.
func (q *queue) failuresLike(x *message) *timeline {
	if x.failure() == FailedByLease {
		return &q.exhausted
	}
	return &q.failures
}

func (q *queue) firstFailure() (timed, bool) {
	first, ok := q.failures.Min()
	if other, some := q.exhausted.Min(); some && (!ok || lessTimed(other, first)) {
		return other, true
	}
	return first, ok
}

// hasDeadLetters reports whether failed messages are waiting to be moved.
func (q *queue) hasDeadLetters() bool {
	return q.settings.DeadLetterQueue != "" && q.failures.Len()+q.exhausted.Len() > 0
}
