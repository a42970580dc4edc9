package fsm

// freed is the quota that a command releases before it sends a message. For example, an ack-and-send
// releases the quota of the acked message.
type freed struct{ messages, dataBytes uint64 }

func (m *Machine) send(sp *spool, c *Command) (r Result) {
	if c.Call != nil {
		r = m.sendInCall(sp, c)
	} else {
		r = m.sendNew(sp, c)
	}
	if r.Code == CodeDuplicate { // The repeat of a call may outlive its queue.
		q, exists := m.queues.Get(r.ID.Queue)
		r.Keeps = exists && q.keepsResults() && !q.drained(m.nowMs)
	}
	return r
}

// sendNew applies a send without regard to its call.
func (m *Machine) sendNew(sp *spool, c *Command) Result {
	if c.isAttempt() {
		return m.sendAttempt(sp, c)
	}
	q, r := m.accept(sp, c, freed{})
	if r.Code != CodeOK {
		return r
	}
	r = m.enqueue(q, c)
	r.Keeps = q.keepsResults()
	m.doneLater(sp, q)
	return r
}

// accept checks everything that can reject a send. Callers may rely on the order of the checks:
//   - The queue or topic exists.
//   - If the send has a key, deduplication is enabled and the key is new.
//   - The queue is not draining.
//   - The topic's limits allow the copies.
//   - The spool's quotas are not exceeded, except as [Machine.mayOverdraw] allows.
//
// A retry of a stored send is therefore reported as a duplicate, even if the queue has since filled up or
// started to drain.
func (m *Machine) accept(sp *spool, c *Command, less freed) (*queue, Result) {
	q, code := m.findDestination(sp, c)
	if code != CodeOK {
		return nil, Result{Code: code}
	}
	if c.Keyed {
		if q.settings.DedupWindowSeconds == 0 {
			return nil, Result{Code: CodeDedupDisabled}
		}
		if was, ok := q.original(c, m.nowMs); ok {
			if q.outdates(c) {
				return nil, Result{Code: CodeVersionConflict}
			}
			return nil, Result{Code: CodeDuplicate, ID: MessageID{q.number, was.message}}
		}
	}
	if q.state == QueueDraining {
		return nil, Result{Code: CodeQueueDeleting}
	}
	copies, r := uint64(1), Result{}
	if q.topic != nil {
		if copies, r = m.checkCopies(q, c); r.Code != CodeOK {
			return nil, r
		}
	}
	r = sp.checkQuotas(c, copies, less)
	if r.Code != CodeOK {
		m.sweepSpool(sp, func() bool { return sp.checkQuotas(c, copies, less).Code == CodeOK })
		r = sp.checkQuotas(c, copies, less)
	}
	if r.Code != CodeOK && m.mayOverdraw(sp, q, c, copies, less) {
		r = sp.checkQuotas(c, 0, less) // The quota of keys still applies.
	}
	return q, r
}

// findDestination returns the queue or topic that a command sends to, ready to be changed.
func (m *Machine) findDestination(sp *spool, c *Command) (*queue, Code) {
	if c.Topic != "" {
		if t, ok := m.peekTopic(sp.name, c.Topic); ok {
			return m.own(t), CodeOK
		}
		return nil, CodeTopicNotFound
	}
	if q, ok := m.find(sp, c.Queue); ok {
		return q, CodeOK
	}
	return nil, CodeQueueNotFound
}

// peekDestination is like [Machine.findDestination], but the caller must not change the returned queue.
func (m *Machine) peekDestination(c *Command, nowMs int64) (*queue, bool) {
	if c.Topic != "" {
		return m.peekTopic(c.Spool, c.Topic)
	}
	return m.peek(c.Spool, c.Queue, nowMs)
}

// usageFor returns the usage by which the quotas judge a command. Results hold back only producers, or a
// pipeline could not drain a full spool.
func (sp *spool) usageFor(c *Command) usage {
	used := sp.usage
	if c.Op == OpAckAndSend {
		used.messages -= used.finished
		used.dataBytes -= used.outputBytes
	}
	return used
}

// checkQuotas checks whether the spool's quotas allow a send that stores the given number of copies.
func (sp *spool) checkQuotas(c *Command, copies uint64, less freed) Result {
	full := func(kind QuotaKind, limit, with uint64) bool { return limit > 0 && with > limit }
	quotas := &sp.quotas
	used := sp.usageFor(c)
	switch {
	case copies > 0 && full(QuotaMessages, quotas.MaxMessages, used.messages-less.messages+copies):
		return Result{Code: CodeSpoolFull, Quota: QuotaMessages, Max: quotas.MaxMessages}
	case copies > 0 && full(QuotaDataBytes, quotas.MaxDataBytes, used.dataBytes-less.dataBytes+copies*uint64(c.sentBytes())):
		return Result{Code: CodeSpoolFull, Quota: QuotaDataBytes, Max: quotas.MaxDataBytes}
	case c.Keyed && full(QuotaDedupKeys, quotas.MaxDedupKeys, sp.keys+1):
		return Result{Code: CodeSpoolFull, Quota: QuotaDedupKeys, Max: quotas.MaxDedupKeys}
	}
	return Result{}
}

// storedText returns what is stored for the command's message: its trace context, envelope and payload,
// concatenated. It does not copy a payload that has no trace context or envelope.
func (c *Command) storedText() string { return c.Trace.binary + c.Envelope.binary + c.Payload }

// enqueue stores the message of an accepted send, and records its deduplication key. If q is a topic, it
// stores a copy in each target queue.
func (m *Machine) enqueue(q *queue, c *Command) Result {
	number := q.nextMessage
	q.nextMessage++
	text := c.storedText()
	payload := storedAs(uint32(len(text)), m.checksum.of(text), c.saved, c.Trace != TraceContext{}, c.Envelope.Len() > 0)
	var targets []uint64
	if q.topic != nil {
		targets = m.fanOut(q, c, number, text, payload)
	} else {
		m.store(q, number, c, text, payload, c.DelaySeconds, c.Envelope.Group())
	}
	if c.Keyed {
		q.remember(dedupClaim{key: c.Key, message: number, atMs: m.nowMs, group: c.groupMark()})
	}
	q.totals.Added++
	return Result{ID: MessageID{q.number, number}, Targets: targets, Ungrouped: q.coalesces() && c.Envelope.Group() == ""}
}

// store inserts the command's message into a queue. The group is the envelope's, or empty for a copy that leaves it.
func (m *Machine) store(q *queue, number uint64, c *Command, text string, payload payloadLayout, delaySeconds uint32, group string) {
	x := message{
		payload:     payload,
		createdAtMs: m.nowMs,
		dueMs:       max(m.nowMs+int64(delaySeconds)*1000, c.DeliverAtMs),
		state:       StateVisible,
		priority:    c.Priority,
	}
	if m.rules >= VisibleFirst {
		x.firstVisibleMs = x.dueMs
	}
	tenant := c.Envelope.Tenant()
	if group != "" {
		x.group = new(FingerprintOf(GroupKey(tenant, group)))
	}
	q.forgetExpiredTenants(m.nowMs)
	q.insertLatest(number, x, group, tenant, text, nil, nil, m.nowMs)
}

// ackAndSend atomically acks a leased message and appends another. It checks the lease first,
// so that a retry after a commit finds the lease stale and appends nothing.
func (m *Machine) ackAndSend(sp *spool, c *Command) Result {
	from, x, code := m.leased(sp, c)
	if code != CodeOK {
		return m.refuseToken(code, &x)
	}
	c, code = m.withTenantOf(from, &x, c)
	if code != CodeOK {
		return Result{Code: code}
	}
	if c.sentBytes() > MaxPayloadBytes {
		return Result{Code: CodeInvalidCommand}
	}
	to, r := m.accept(sp, c, freed{messages: 1, dataBytes: uint64(x.payload.size())})
	switch r.Code {
	case CodeOK:
	case CodeDuplicate:
		r.Code = CodeDedupClaimed
		return r
	default:
		return r
	}
	from.chargeJob(&x, m.nowMs)
	acked := m.ends(EndedAcked)
	acked.next = MessageID{to.number, to.nextMessage}
	acked.continues = to.topic == nil
	from.remove(c.Token.Message, x, acked)
	from.countAck(&x)
	r = m.enqueue(to, c)
	m.done(sp, from)
	m.done(sp, to)
	return r
}
