package model

import "github.com/spoolraft/spoolraft/fsm"

// settle applies an ack, nack, release, fail, discard, renewal or report to the message that c.Token names.
func (m *Model) settle(c *fsm.Command) fsm.Result {
	if c.Token.Sort != fsm.Lease && !(c.Op == fsm.OpDiscard && c.Token.Sort == fsm.Handle) {
		return refuse(fsm.CodeInvalidToken)
	}
	m.purgeNamed(c.Token)
	q, msg, code := m.named(c.Token)
	if in, moved := m.stored(c.Token); c.Late && moved != nil && m.inTime(c, in, moved) {
		q, msg, code = in, moved, fsm.CodeOK
	}
	if code != fsm.CodeOK {
		return m.refuseToken(code, c.Token)
	}
	if (c.HasResult || c.Op == fsm.OpReport) && !q.keepsResults() {
		return refuse(fsm.CodeResultsDisabled)
	}
	if c.Op == fsm.OpReport {
		msg.progress = new(c.Payload)
		return fsm.Result{}
	}
	if c.Op == fsm.OpRenew {
		m.seeAnswer(q, msg)
	} else if c.Token.Sort == fsm.Lease {
		m.chargeJob(q, msg)
	}
	if c.Op != fsm.OpAck && c.Op != fsm.OpDiscard {
		m.changed(q, msg)
	}
	if (c.Op == fsm.OpNack || c.Op == fsm.OpFail || c.KeepRetention) && c.Reason != "" {
		msg.reason = c.Reason
	}
	if c.Op == fsm.OpAck || c.Op == fsm.OpDiscard && c.Token.Sort == fsm.Lease {
		q.unacked = nil
	}
	switch c.Op {
	case fsm.OpAck:
		q.noteAck(msg)
		acked := ending{how: fsm.EndedAcked, atMs: m.nowMs}
		if c.HasResult {
			acked.result = new(c.Payload)
		}
		m.remove(q, msg, acked)
	case fsm.OpNack:
		q.totals.Nacked++
		waitMs := backoffMs(q, msg, q.settings)
		if c.HasDelay {
			waitMs = int64(c.DelaySeconds) * 1000
		}
		m.retry(q, msg, q.settings, waitMs, m.nowMs, fsm.FailedByNack)
	case fsm.OpRelease:
		q.totals.Released++
		msg.comeBack(m.nowMs + int64(c.DelaySeconds)*1000)
		if c.KeepPlace && c.DelaySeconds == 0 && !q.servesTenants() {
			msg.visibleAtMs = min(msg.keptFromMs, m.nowMs)
		}
		if !c.KeepRetention {
			m.hide(msg, c.DelaySeconds)
		} else if m.rules >= 31 {
			msg.spared, msg.retriedAtMs = true, m.nowMs
		}
	case fsm.OpFail:
		m.fail(q, msg, m.nowMs, fsm.FailedByCall)
	case fsm.OpDiscard:
		q.totals.Discarded++
		m.remove(q, msg, ending{how: fsm.EndedDiscarded, atMs: m.nowMs})
	case fsm.OpRenew:
		if msg.state == fsm.StateVisible {
			// This is a late renewal: the lease has ended, which made the message visible and counted a retry. The
			// renewal continues that delivery, so subtract the retry.
			msg.retries -= min(msg.retries, 1)
		}
		if msg.state != fsm.StatePending {
			msg.state = fsm.StatePending
			msg.moves++
		}
		m.lease(q, msg, c)
		return fsm.Result{LeaseExpiresAtMs: msg.leaseEndMs, AtMs: m.since27(m.nowMs)}
	}
	return fsm.Result{}
}

func (q *queue) noteAck(msg *message) {
	q.totals.Acked++
	if msg.retries > 0 {
		q.acquitted++
	}
}

// inTime reports whether a late ack or renewal, one whose lease has already ended, still takes effect.
func (m *Model) inTime(c *fsm.Command, q *queue, msg *message) bool {
	leased := msg.state == fsm.StatePending
	// Before log version 28, the command takes effect only if its token is for the message's most recent
	// lease, and the message is not leased now.
	if m.rules < 28 {
		return msg.moves == c.Token.Moves+1 && !leased
	}
	parked := msg.state == fsm.StateFailed && !msg.exhausted()
	return msg.moves > c.Token.Moves && (c.Op == fsm.OpAck || leased || msg.group == "" && !parked && !q.limited(msg.tenant()))
}

func (m *Model) recover(c *fsm.Command) fsm.Result {
	if c.Token.Sort != fsm.Handle {
		return refuse(fsm.CodeInvalidToken)
	}
	m.purgeNamed(c.Token)
	q, msg, code := m.named(c.Token)
	if code != fsm.CodeOK {
		return m.refuseToken(code, c.Token)
	}
	if c.RunNow {
		if msg.state != fsm.StateVisible {
			return refuse(fsm.CodeNotDelayed)
		}
		m.hasten(q, msg)
		return fsm.Result{}
	}
	if msg.state != fsm.StateFailed {
		return refuse(fsm.CodeNotFailed)
	}
	m.revive(q, msg, c.DelaySeconds, c.RestartRetention || m.rules >= 34, nil)
	return fsm.Result{}
}

// hasten makes a waiting message visible now, unless it is already.
func (m *Model) hasten(q *queue, msg *message) {
	if !m.visible(msg) {
		q.changes++
		msg.change, msg.visibleAtMs = q.changes, m.nowMs
	}
}

// revive returns a failed message to its queue, at its old position in its group. From log version 28 on,
// if the message's retention restarts, the retention of the later messages in its group restarts too.
//
// The argument j is the bulk job that recovers the message, or nil. If j will also recover a later message
// of the group, revive restarts retention only up to and including that later message. The rest of the
// group is handled when j revives the later message.
func (m *Model) revive(q *queue, msg *message, delaySeconds uint32, restartRetention bool, j *fsm.Job) {
	m.changed(q, msg)
	msg.retries, msg.reason = 0, ""
	msg.comeBack(m.nowMs + int64(delaySeconds)*1000)
	m.hide(msg, delaySeconds)
	if restartRetention {
		msg.keptFromMs = msg.visibleAtMs
	}
	if !restartRetention && delaySeconds == 0 || m.rules < 28 {
		return
	}
	for _, later := range q.successors(msg) {
		later.keptFromMs = max(later.keptFromMs, msg.keptFromMs)
		if j != nil && later.number <= j.AsOf.Last.Message && m.concerns(j, later) {
			break
		}
	}
}

// since27 returns ms from log version 27 on, and 0 before. It is for the times that earlier versions do
// not report.
func (m *Model) since27(ms int64) int64 {
	if m.rules < 27 {
		return 0
	}
	return ms
}

func (m *Model) ackAndSend(c *fsm.Command) fsm.Result {
	if c.Token.Sort != fsm.Lease {
		return refuse(fsm.CodeInvalidToken)
	}
	m.purgeNamed(c.Token)
	from, msg, code := m.named(c.Token)
	if code != fsm.CodeOK {
		return m.refuseToken(code, c.Token)
	}
	destination, _ := m.destination(c)
	keepsResults := from.keepsResults() || destination != nil && destination.keepsResults()
	if keepsResults && c.Envelope.Tenant() == "" && msg.tenant() != "" {
		if c.Envelope.Group() != "" {
			return refuse(fsm.CodeGroupNeedsTenant)
		}
		c = new(*c)
		c.Envelope, _ = c.Envelope.WithTenant(msg.tenant())
	}
	to, refusal := m.target(c)
	if refusal.Code == fsm.CodeDuplicate {
		refusal.Code = fsm.CodeDedupClaimed
	}
	if to == nil {
		return refusal
	}
	if full := m.full(c, msg); full.Code != fsm.CodeOK {
		return full
	}
	m.chargeJob(from, msg)
	from.noteAck(msg)
	from.unacked = nil
	next := fsm.MessageID{Queue: to.number, Message: to.messagesMade + 1}
	m.remove(from, msg, ending{how: fsm.EndedAcked, atMs: m.nowMs, next: next, continues: c.Topic == ""})
	return m.add(to, c)
}
