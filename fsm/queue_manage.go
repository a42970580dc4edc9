package fsm

// retentionMs returns the effective retention: the queue's setting or the spool's limit, whichever is
// lower. It is [never] if neither is set.
func retentionMs(sp *spool, s *Settings) int64 {
	return min(spanMs(s.RetentionSeconds), spanMs(sp.quotas.MaxRetentionSeconds))
}

// spanMs converts a retention or its limit, for which 0 seconds mean that it never ends.
func spanMs(seconds uint32) int64 {
	if seconds == 0 {
		return never
	}
	return int64(seconds) * 1000
}

// unlessNever returns a time or a span as results state it, with 0 for [never].
func unlessNever(ms int64) int64 {
	if ms == never {
		return 0
	}
	return ms
}

func (m *Machine) createQueue(sp *spool, c *Command) Result {
	if q, ok := m.find(sp, c.Queue); ok {
		if q.state == QueueDraining {
			return Result{Code: CodeQueueDeleting}
		}
		return Result{Code: CodeQueueExists}
	}
	if r := m.checkPatch(sp, c.Patch, m.defaults); r.Code != CodeOK {
		return r
	}
	if limit := sp.quotas.MaxQueues; limit > 0 && uint64(sp.queues.Len()) >= limit {
		// A draining queue whose last message has expired counts toward the limit until that expiry is applied.
		// Apply overdue expiries and check again.
		m.sweepSpool(sp, nil)
		if uint64(sp.queues.Len()) >= limit {
			return Result{Code: CodeQueueLimit, Max: limit}
		}
	}
	defer m.shareTrails(m.trailRoom())
	q := m.newQueue(m.nextQueue, sp.name, c.Queue, m.nowMs)
	q.settings = m.patched(m.defaults, c.Patch)
	q.retentionMs = retentionMs(sp, &q.settings)
	q.applyResultRetention(sp)
	q.writeMetadata(c)
	m.nextQueue++
	m.queues.Set(q.number, q)
	sp.queues.Set(q.name, q.number)
	m.done(sp, q)
	return Result{Queue: q.info()}
}

func (m *Machine) updateQueue(sp *spool, c *Command) Result {
	q, ok := m.find(sp, c.Queue)
	switch {
	case !ok:
		return Result{Code: CodeQueueNotFound}
	case c.UID != "" && c.UID != q.uid:
		return Result{Code: CodeQueueReplaced, Queue: q.info()}
	case c.newMetadata() != nil && c.Metadata.Revision != q.metadata.Revision:
		return Result{Code: CodeVersionConflict, Version: q.metadata.Revision}
	}
	next := m.patched(q.settings, c.Patch)
	if next.Coalesce != q.settings.Coalesce {
		return Result{Code: CodeCoalescingFixed}
	}
	if r := m.checkPatch(sp, c.Patch, q.settings); r.Code != CodeOK {
		return r
	}
	if q.changesExpiry(next) && !q.raisesAtOnce(next) {
		q.sweep(m.nowMs, never) // First apply the expiries that were due under the old setting.
	}
	if next.DedupWindowSeconds != q.settings.DedupWindowSeconds {
		q.clearKeys()
	}
	if next.RecvRateLimit != q.settings.RecvRateLimit {
		q.rateMicros = 0
	}
	q.setRetention(retentionMs(sp, &next), m.nowMs)
	q.settings = next
	q.applyResultRetention(sp)
	q.writeMetadata(c)
	m.done(sp, q)
	return Result{Queue: q.info()}
}

// changesExpiry reports whether new settings change when a stored message expires, or what becomes of it then.
func (q *queue) changesExpiry(next Settings) bool {
	redirectsSpared := q.spared > 0 && next.DeadLetterQueue != q.settings.DeadLetterQueue
	changesRetention := next.RetentionSeconds != q.settings.RetentionSeconds || next.ResultRetentionSeconds != q.settings.ResultRetentionSeconds
	return changesRetention || next.DeadLetterExpired != q.settings.DeadLetterExpired || redirectsSpared
}

// checkPatch checks the settings whose validity depends on the spool or on the current settings.
func (m *Machine) checkPatch(sp *spool, p Patch, current Settings) Result {
	asked := p.AppliedTo(Settings{})
	if limit := sp.quotas.MaxRetentionSeconds; limit > 0 && max(asked.RetentionSeconds, asked.ResultRetentionSeconds) > limit {
		return Result{Code: CodeRetentionLimit, Max: uint64(limit)}
	}
	if name := p.To.DeadLetterQueue; p.Set&FieldDeadLetterQueue != 0 && name != "" {
		if _, ok := m.peek(sp.name, name, m.nowMs); !ok {
			return Result{Code: CodeTargetNotFound}
		}
	}
	switch next := p.AppliedTo(current); {
	case next.DeadLetterQueue != "":
	case next.DeadLetterExpired:
		return Result{Code: CodeNoDeadLetterQueue}
	case next.Coalesce != 0:
		return Result{Code: CodeCoalescingNeedsTarget}
	}
	return Result{}
}

func (m *Machine) deleteQueue(sp *spool, c *Command) Result {
	q, ok := m.find(sp, c.Queue)
	switch {
	case !ok:
		return Result{Code: CodeQueueNotFound}
	case c.UID != "" && c.UID != q.uid:
		return Result{Code: CodeQueueReplaced, Queue: q.info()}
	}
	if q.copies.Len() > 0 || q.lostCopies.rows.Len() > 0 {
		m.forgetCopyAcks(sp)
	}
	if c.Drain {
		q.state = QueueDraining
		m.done(sp, q)
	} else {
		m.dropQueue(sp, q)
	}
	return Result{}
}

// purge discards a queue's messages and deduplication keys. Some messages may be past their expiry but not
// yet removed. purge expires those first, so that the totals count them as expired rather than discarded.
// It then drops the remaining messages without iterating over them. Their progress is left to the sweep, and
// finished messages stay.
func (m *Machine) purge(sp *spool, c *Command) Result {
	q, ok := m.find(sp, c.Queue)
	switch {
	case !ok:
		return Result{Code: CodeQueueNotFound}
	case c.UID != "" && c.UID != q.uid:
		return Result{Code: CodeQueueReplaced, Queue: q.info()}
	}
	q.tellAll()
	q.clearKeys()
	q.sweep(m.nowMs, never)
	q.totals.Discarded += uint64(q.messages.len())
	if q.rules >= Trails && q.messages.len() > 0 {
		q.trail.completeFrom = q.nextMessage
	}
	if q.copies.Len() > 0 {
		m.forgetCopyAcks(sp)
	}
	q.clearMessages()
	m.done(sp, q)
	return Result{}
}

func (q *queue) info() *QueueInfo {
	return &QueueInfo{
		Name: q.name, UID: q.uid, CreatedAtMs: q.createdAtMs, State: q.state, Settings: q.settings,
		EffectiveRetentionSeconds: uint32(unlessNever(q.retentionMs) / 1000),
	}
}
