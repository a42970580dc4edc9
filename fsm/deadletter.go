package fsm

// deadLetter moves a queue's failed messages to its dead-letter queue, in the order in which
// they failed. The result's ID has the number of that queue.
//
// The sweep never moves messages, because their new ids would depend on its progress. For the
// same reason, overdue expiries come first: they may fail messages earlier than those known so far.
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
	moved := uint32(0)
	for work := receiveWork; work > 0 && moved < c.Count; work-- {
		if lease, ok := q.leases.Min(); ok && lease.atMs <= m.nowMs {
			q.live(lease.number, m.nowMs)
			continue
		}
		if number, x, ok := q.firstToExpire(); ok && q.settings.DeadLetterExpired && q.gone(x, m.nowMs) {
			q.expireMessage(number, x, m.nowMs)
			continue
		}
		first, ok := q.failures.Min()
		if !ok {
			break
		}
		if x, ok, _ := q.live(first.number, m.nowMs); ok {
			q.moveTo(to, first.number, x, m.nowMs, true)
			moved++
		}
	}
	q.totals.DeadLettered += uint64(moved)
	m.done(sp, q)
	m.done(sp, to)
	if moved == 0 {
		return Result{Code: CodeEmpty}
	}
	return Result{ID: MessageID{Queue: to.number}}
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

// indexFailure lets a failed message move to the dead-letter queue. One that has expired must be
// the head of its group first, because a predecessor's retention can end later than its own.
func (q *queue) indexFailure(number uint64, x *message) {
	if x.failure() != FailedByExpiry || x.group == nil || q.groups.members.head(x.group) == number {
		q.failures.Set(timed{x.dueMs, number})
	}
}

// hasDeadLetters reports whether failed messages are waiting to be moved.
func (q *queue) hasDeadLetters() bool {
	return q.settings.DeadLetterQueue != "" && q.failures.Len() > 0
}
