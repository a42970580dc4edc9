package fsm

// deadLetter moves a queue's failed messages to its dead-letter queue. On success, Result.ID.Queue is the
// number of the dead-letter queue.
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
	work := m.receiveLimit
	moved := m.moveFailures(sp, q, to, c.Count, &work)
	m.done(sp, q)
	if !moved {
		return Result{Code: CodeEmpty}
	}
	return Result{ID: MessageID{Queue: to.number}}
}

// moveFailures moves at most count failed messages from q to the dead-letter queue, in the order in which
// they failed. It reports whether it moved any.
//
// No result may depend on how far the sweep, which processes overdue expiries a few at a time, has
// progressed. A moved message gets a new id, so only commands move messages, and the sweep never does.
func (m *Machine) moveFailures(sp *spool, q, to *queue, count uint32, work *int) bool {
	var moved, purged uint32
	for ; moved+purged < count && q.noticeFailures(m.nowMs, work); *work-- {
		first, ok := q.firstFailure()
		if !ok {
			break
		}
		x, ok, _ := q.live(first.number, m.nowMs)
		if !ok {
			continue
		}
		discarded := q.discardIfPurged(first.number, x, m.nowMs)
		if discarded {
			purged++
			continue
		}
		q.moveTo(to, first.number, x, m.nowMs, true)
		moved++
	}
	q.totals.DeadLettered += uint64(moved)
	m.done(sp, to)
	return moved > 0
}

// noticeFailures applies the overdue lease and retention expiries, which can make messages fail. It must
// run before a failed message is moved, because an expiry that is not yet applied may be the earliest
// failure. Each expiry decrements *work. noticeFailures reports false if *work reaches zero.
func (q *queue) noticeFailures(nowMs int64, work *int) bool {
	for ; *work > 0; *work-- {
		if lease, ok := q.leases.Min(); ok && lease.atMs <= nowMs {
			q.live(lease.number, nowMs)
		} else if number, x, ok := q.firstToExpire(); ok && q.anyFailsAtExpiry() && q.gone(x, nowMs) {
			q.expireMessage(number, x, nowMs)
		} else {
			return true
		}
	}
	return false
}

// clearFailures dead-letters the failed messages of q. If q has no usable dead-letter queue, it instead
// retries those that failed because a lease expired. It is the first step of a receive from a client whose
// protocol has no concept of failed messages (see [Command.NoFailedState]). It returns the number that
// identifies the queue in which it made messages visible, or 0 if it made none visible.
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
		x, ok, _ := q.live(first.number, m.nowMs)
		if !ok {
			continue
		}
		discarded := q.discardIfPurged(first.number, x, m.nowMs)
		if !discarded {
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

// retriesForever reports whether a lease that c grants or renews has unlimited retries. That is the case
// if c has [Command.NoFailedState] and q has no usable dead-letter queue.
//
// Letting the message fail, and retrying it in the next receive (see [Machine.clearFailures]), would not
// be enough. A failure does not wake waiting consumers, so that receive might not come. With unlimited
// retries the message becomes visible when its lease ends, which does wake them.
func (m *Machine) retriesForever(q *queue, c *Command) bool {
	return c.options()&optNoFailedState != 0 && !m.acceptsMoves(q.spool, q.settings.DeadLetterQueue)
}

// findTarget returns the named queue if messages can be moved to it. Otherwise it returns a code that
// gives the reason.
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

// indexFailure adds a failed message to the index of messages that are ready for the dead-letter queue. If
// a grouped message failed because its retention expired, it is added only once it is the first message of
// its group. Otherwise it could overtake an earlier message of the group whose retention ends later.
func (q *queue) indexFailure(number uint64, x *message) {
	if x.failure() != FailedByExpiry || x.group == nil || q.groups.members.head(x.group) == number {
		q.failuresLike(x).Set(timed{x.dueMs, number})
	}
}

// failuresLike returns the index for the failed message x: q.exhausted if x failed because a lease
// expired, and otherwise q.failures.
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

// hasDeadLetters reports whether failed messages are waiting to be moved to the dead-letter queue.
func (q *queue) hasDeadLetters() bool {
	return q.settings.DeadLetterQueue != "" && q.failures.Len()+q.exhausted.Len() > 0
}
