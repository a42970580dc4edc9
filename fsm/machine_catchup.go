package fsm

// Some commands need exact counts, or change what it means to expire. The expiries that are overdue must be
// applied first, and after an outage or a lowered retention there can be millions. The machine applies a
// bounded number. If more remain, the command changes nothing and gets [CodeCatchingUp], and its node proposes
// it again. Only that command waits, and all others go on between its attempts.
//
// The commands themselves still apply whatever is overdue, which is how they work before log version
// [BoundedWork]. From that version on, they find nothing left.

// catchUpWork limits how many expiries and restarts of retention the commands of one log entry may wait for.
const catchUpWork = 10_000

// catchUpFor applies the overdue expiries that c depends on, and reports whether it got through them.
func (m *Machine) catchUpFor(c *Command) bool {
	adopts := c.Op == OpAdoptRules && c.Rules > m.rules
	if bounded := m.rules >= BoundedWork || adopts && c.Rules >= BoundedWork; !bounded || !m.hasOverdue() {
		return true
	}
	m.finishDone()
	if adopts {
		m.catchUpWork = m.sweep(m.catchUpWork)
		return !m.hasOverdue()
	}
	if !m.catchUpChannel(c) {
		return false
	}
	sp, ok := m.spools.Get(c.Spool)
	if !ok || fieldsOf(c.Op)&hasSpool == 0 {
		return true
	}
	switch q, ok := m.peek(sp.name, c.Queue, m.nowMs); c.Op {
	case OpSetQuotas:
		return m.catchUpSpool(sp, whenNoneIsLeft) || m.raisesLimitAtOnce(sp, c.Quotas.MaxRetentionSeconds)
	case OpUpdateSpool:
		return m.catchUpSpool(sp, whenNoneIsLeft) || m.raisesLimitAtOnce(sp, c.changeOf(sp.quotas).MaxRetentionSeconds)
	case OpDeleteSpool:
		return m.catchUpSpool(sp, whenNoneIsLeft)
	case OpCreateQueue:
		return m.catchUpSpool(sp, func(sp *spool) bool { return within(sp.quotas.MaxQueues, uint64(sp.queues.Len())+1) })
	case OpUpdateQueue, OpUpdateThisQueue:
		if !ok {
			return true
		}
		next := m.patched(q.settings, c.Patch)
		return !q.changesExpiry(next) || m.catchUpQueue(q.number, func() bool { return false }) || q.raisesAtOnce(next)
	case OpPurge:
		return !ok || m.catchUpQueue(q.number, func() bool { return false })
	case OpWork:
		if ok && q.keepsResults() { // A message that expires behind a purge would leave a row.
			return m.catchUpQueue(q.number, func() bool { return false })
		}
		return !ok || m.finishRestart(q.number)
	case OpRecover:
		return m.finishRestart(c.Token.Queue)
	case OpSend, OpSendInOrder, OpSendMany, OpAckAndSend, OpClaimAndSend, OpMarkAndSend:
		return sp.quotas == Quotas{} || m.catchUpSpool(sp, m.mostUsageOf(c).fitsInto)
	}
	return true
}

func (m *Machine) hasOverdue() bool {
	queue, channel := m.nextDue()
	return min(queue.atMs, channel.atMs) <= m.nowMs
}

func whenNoneIsLeft(*spool) bool { return false }

// catchUpQueue applies a queue's overdue expiries until none is left or enough returns true. It reports false if it
// runs out of work before that.
func (m *Machine) catchUpQueue(number uint64, enough func() bool) bool {
	for {
		if q, ok := m.queues.Get(number); !ok || q.counted.dueMs > m.nowMs || enough() {
			return true
		}
		if m.catchUpWork <= 0 {
			return false
		}
		m.catchUpWork -= m.sweepQueue(number, min(m.catchUpWork, sweepBase))
	}
}

// catchUpSpool is like [Machine.catchUpQueue] for all queues and topics of a spool.
func (m *Machine) catchUpSpool(sp *spool, enough func(*spool) bool) bool {
	if sp = m.ownSpool(sp); enough(sp) {
		return true
	}
	for _, number := range m.overdueQueues(sp) {
		if !m.catchUpQueue(number, func() bool { return enough(sp) }) {
			return false
		}
	}
	return true
}

// finishRestart completes a queue's [Restart], because a queue can remember only one.
func (m *Machine) finishRestart(number uint64) bool {
	return m.catchUpQueue(number, func() bool {
		q, _ := m.queues.Get(number)
		return !q.restart.pending()
	})
}

// catchUpChannel removes a channel's expired claims if c may add a claim, and the channel has no room for it.
func (m *Machine) catchUpChannel(c *Command) bool {
	if claims := c.Op == OpClaim || c.Op == OpClaimAndSend || c.Op == OpMarkAndSend; !claims || c.WindowSeconds == 0 {
		return true
	}
	ch, ok := m.findChannel(c.Name)
	if !ok {
		return true
	}
	excess := func() int { return ch.claims.byKey.Len() + 1 - int(c.MaxKeys) }
	if excess() <= 0 {
		return true
	}
	m.catchUpWork -= ch.claims.sweep(m.nowMs, min(m.catchUpWork, excess()))
	m.doneChannel(ch)
	return excess() <= 0 || ch.claims.firstEndMs() > m.nowMs
}

// mostUsageOf returns the most that the messages of a command can add to their spool's usage.
func (m *Machine) mostUsageOf(c *Command) (most usage) {
	copies := uint64(1)
	if c.Topic != "" {
		_, subscriptions := m.Fanout(c.Spool, c.Topic)
		copies = uint64(subscriptions)
	}
	add := func(sends []Command) {
		for i := range sends {
			most.messages += copies
			most.dataBytes += copies * uint64(sends[i].sentBytes())
			if sends[i].Keyed {
				most.keys++
			}
		}
	}
	switch c.Op {
	case OpSendInOrder:
		add(c.Sends())
	case OpSendMany:
		for sends := range c.unbundleParts() {
			add(sends)
		}
	default:
		add([]Command{*c})
	}
	return most
}

// fitsInto reports whether the spool's quotas have room for u. An amount of 0 always fits.
func (u usage) fitsInto(sp *spool) bool {
	fits := func(limit, used, more uint64) bool { return more == 0 || within(limit, used+more) }
	return fits(sp.quotas.MaxMessages, sp.messages, u.messages) && fits(sp.quotas.MaxDataBytes, sp.dataBytes, u.dataBytes) &&
		fits(sp.quotas.MaxDedupKeys, sp.keys, u.keys)
}

// within reports whether an amount keeps to a quota, where 0 means no limit.
func within(limit, amount uint64) bool { return limit == 0 || amount <= limit }
