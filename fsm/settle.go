package fsm

// settle applies a command that acts on one message, such as an ack, a nack, a release or a lease renewal.
// The command identifies the message by the token of a lease, or by a [Handle], which is a token that
// needs no lease.
func (m *Machine) settle(sp *spool, c *Command) Result {
	if c.Op == OpAckAndSend {
		return m.ackAndSend(sp, c)
	}
	if c.Token.Sort == Handle && c.Op.takes(Handle) {
		return m.settleHandle(sp, c)
	}
	q, x, code := m.leased(sp, c)
	if code != CodeOK {
		return m.refuseToken(code, &x)
	}
	if c.hasOutput() && !q.keepsResults() {
		return Result{Code: CodeResultsDisabled}
	}
	number, result := c.Token.Message, Result{}
	if c.Op == OpReport {
		m.setOutput(q, number, c.Payload)
		m.done(sp, q)
		return Result{}
	}
	if c.Op == OpRenew {
		q.noteRenewal(&x, m.nowMs)
	} else {
		q.chargeJob(&x, m.nowMs)
	}
	switch c.Op {
	case OpAck:
		q.remove(number, x, m.ends(EndedAcked))
		if c.HasResult {
			m.setOutput(q, number, c.Payload)
		} else if q.predatesResults(&x) { // Its worker may have dropped a result, so it must not seem to have had none.
			q.archive.forget(number)
		}
		q.countAck(&x)
		m.receipts.repay()
		m.doneLater(sp, q)
		return Result{}
	case OpNack:
		q.nack(number, x, c, m.nowMs)
	case OpRelease:
		after := q.restarted(x.returned(q.releasedAtMs(&x, c, m.nowMs)), c.DelaySeconds > 0 && !c.KeepRetention)
		after.spared = x.spared || c.KeepRetention && m.rules >= SparedMessages
		if c.KeepRetention && m.rules >= EndedDelays {
			after.backoffMs = c.DelaySeconds * 1000
		}
		q.change(number, x, after)
		if c.KeepRetention {
			q.setReason(number, c.Reason)
		}
		q.totals.Released++
	case OpFail:
		q.change(number, x, x.failed(m.nowMs, FailedByCall))
		q.setReason(number, c.Reason)
		q.totals.Failed++
	case OpDiscard:
		q.remove(number, x, m.ends(EndedDiscarded))
		q.totals.Discarded++
		q.unackedSinceMs = 0
		m.receipts.repay()
	case OpRenew:
		after := x.renewed(q.leaseEndMs(c, m.nowMs))
		guarded := c.Guard && q.mayGuard(&after)
		q.captureTerms(number, &after, m.nowMs, m.retriesForever(q, c) || guarded)
		q.change(number, x, after)
		result.LeaseExpiresAtMs = after.dueMs
		if m.rules >= DeliveryOptions {
			result.AtMs = m.nowMs
		}
	}
	m.done(sp, q)
	return result
}

// releasedAtMs returns when the message x of a release becomes visible, which decides its place in the queue.
func (q *queue) releasedAtMs(x *message, c *Command, nowMs int64) int64 {
	keepsPlace := c.KeepPlace && c.DelaySeconds == 0 && !q.takesTurns()
	if keepsPlace {
		return min(x.firstVisible(), nowMs)
	}
	return nowMs + int64(c.DelaySeconds)*1000
}

// countAck records that a consumer has acked x.
func (q *queue) countAck(x *message) {
	q.totals.Acked++
	q.unackedSinceMs = 0
	q.probation.countAck(x)
}

func (m *Machine) settleHandle(sp *spool, c *Command) Result {
	q, x, code := m.named(sp, c)
	if code != CodeOK {
		return m.refuseToken(code, &x)
	}
	number := c.Token.Message
	switch {
	case c.Op == OpDiscard:
		q.remove(number, x, m.ends(EndedDiscarded))
		q.totals.Discarded++
		m.receipts.repay()
	case c.RunNow && x.state != StateVisible:
		return Result{Code: CodeNotDelayed}
	case c.RunNow:
		q.runNow(number, x, m.nowMs)
	case x.state != StateFailed:
		return Result{Code: CodeNotFailed}
	default:
		visibleAtMs := m.nowMs + int64(c.DelaySeconds)*1000
		restart := m.rules >= RestartedRecoveries || c.DelaySeconds > 0 || c.RestartRetention
		q.recover(number, x, visibleAtMs, restart)
		if restart {
			m.restartSuccessors(q, x.group, number, visibleAtMs, nil)
		}
	}
	m.done(sp, q)
	return Result{}
}

// leased returns the message that the command's lease is for.
func (m *Machine) leased(sp *spool, c *Command) (*queue, message, Code) {
	q, x, code := m.named(sp, c)
	switch {
	case code == CodeOK && x.state != StatePending:
		code = CodeStaleToken
	case c.options()&optLate != 0 && q != nil && m.acceptsLate(c, &x):
		// Renewing a lease that has already ended starts a new lease, unless the message is currently leased. That
		// new lease is allowed only if the message's tenant is below its lease limit.
		if code = CodeStaleToken; c.Op == OpAck || x.state == StatePending || m.hasFreeSlot(sp, q, x.tenant) {
			code = CodeOK
		}
	}
	return q, x, code
}

// acceptsLate reports whether a command takes effect although its token is for an earlier lease of the
// message x. A command sets [Command.Late] to ask that such a token be accepted.
func (m *Machine) acceptsLate(c *Command, x *message) bool {
	switch {
	case m.rules < VisibilityTimeouts:
		return x.state != StatePending && x.moves == c.Token.Moves+1
	case x.moves <= c.Token.Moves:
		return false
	case c.Op == OpAck, x.state == StatePending:
		return true
	}
	// The command is a renewal that would start a new lease. Refuse it for a grouped message, because a lease
	// that bypasses a receive could put the message ahead of an earlier message of its group.
	return x.group == nil && (x.state == StateVisible || x.failure() == FailedByLease)
}

// refuseToken returns the result of a command whose token was not accepted. x is the message that the
// token refers to, or the zero value if there is no such message. From log version [DeliveryOptions] on,
// the result tells the client whether that message is still stored.
func (m *Machine) refuseToken(code Code, x *message) Result {
	return Result{Code: code, Stored: x.state != AnyState && m.rules >= DeliveryOptions}
}

// named returns the message that the command's token identifies, and its queue, if the message is still
// stored. The code is CodeOK only if the message has not changed state since the token was issued.
func (m *Machine) named(sp *spool, c *Command) (*queue, message, Code) {
	if !c.Op.takes(c.Token.Sort) {
		return nil, message{}, CodeInvalidToken
	}
	if q, ok := m.queues.Get(c.Token.Queue); ok && q.spool != sp.name {
		if q.drained(m.nowMs) {
			// The queue was to be deleted once empty, and now is empty, so treat it as deleted. Do not remove it
			// here, because it belongs to another spool.
			return nil, message{}, CodeStaleToken
		}
		return nil, message{}, CodeInvalidToken
	}
	q, ok := m.findNumber(sp, c.Token.Queue)
	if !ok {
		return nil, message{}, CodeStaleToken
	}
	x, ok, noticed := q.live(c.Token.Message, m.nowMs)
	discarded := ok && q.discardIfPurged(c.Token.Message, x, m.nowMs)
	if noticed || discarded {
		m.done(sp, q)
	}
	switch {
	case !ok, discarded:
		return nil, message{}, CodeStaleToken
	case x.moves != c.Token.Moves:
		return q, x, CodeStaleToken
	}
	return q, x, CodeOK
}
