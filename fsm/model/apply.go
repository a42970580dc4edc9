package model

import (
	"slices"

	"github.com/spoolraft/spoolraft/fsm"
)

// Apply applies a batch and returns a result for each command.
func (m *Model) Apply(b fsm.Batch) []fsm.Result {
	m.nowMs = max(m.nowMs, b.NowMs)
	m.catchUp()
	results := make([]fsm.Result, 0, len(b.Commands))
	for i := range b.Commands {
		results = append(results, m.permitted(b.Commands[i]))
		m.catchUp()
	}
	return results
}

func refuse(code fsm.Code) fsm.Result { return fsm.Result{Code: code} }

// permitted applies a command unless its permit is outdated. The permit has no other effect, so a repeat may
// have a different one.
func (m *Model) permitted(c fsm.Command) fsm.Result {
	if m.outdated(c.Permit) {
		return refuse(fsm.CodeStalePermit)
	}
	c.Permit = fsm.Permit{}
	return m.command(&c)
}

func (m *Model) command(c *fsm.Command) fsm.Result {
	m.enter(c.Spool)
	switch {
	case c.Op == fsm.OpInit:
		if !m.initialised {
			m.initialised, m.secret = c.ClusterID != "", c.Secret
			m.cluster = fsm.ClusterHash(c.ClusterID)
		}
		return fsm.Result{}
	case !m.initialised:
		return refuse(fsm.CodeNotInitialised)
	case c.Op == fsm.OpAdoptRules:
		return m.adopt(c)
	case c.Op == fsm.OpResume:
		return m.resume(c)
	case c.Op >= fsm.OpPutDocument && c.Op <= fsm.OpReleaseClaim, c.Op == fsm.OpMoveMark:
		return m.unspooled(c)
	case m.rules < 34 && limitsSchedules(c) && (m.spool != nil || c.Op == fsm.OpCreateSpool):
		return refuse(fsm.CodeInvalidCommand)
	case c.Op == fsm.OpCreateSpool:
		return m.createSpool(c)
	case m.spool == nil:
		return refuse(fsm.CodeSpoolNotFound)
	case c.Op == fsm.OpSetQuotas:
		m.quotas, m.suspended = c.Quotas, c.Suspended
		return fsm.Result{}
	case c.Op == fsm.OpUpdateSpool:
		return m.updateSpool(c)
	case c.Op == fsm.OpDeleteSpool:
		return m.deleteSpool()
	case m.suspended:
		return refuse(fsm.CodeSpoolSuspended)
	case !m.wellFormed(c):
		return refuse(fsm.CodeInvalidCommand)
	case m.stale(c):
		return refuse(fsm.CodeStaleRoute)
	}
	switch c.Op {
	case fsm.OpCreateTopic:
		return m.createTopic(c)
	case fsm.OpUpdateTopic, fsm.OpDeleteTopic, fsm.OpSubscribe, fsm.OpUnsubscribe:
		return m.changeTopic(c)
	case fsm.OpCreateQueue:
		return m.create(c)
	case fsm.OpUpdateQueue, fsm.OpUpdateThisQueue:
		return m.update(c)
	case fsm.OpDeleteQueue:
		return m.delete(c)
	case fsm.OpPurge:
		return m.purge(c)
	case fsm.OpSend:
		return m.send(c)
	case fsm.OpSendInOrder:
		return m.sendInOrder(c)
	case fsm.OpReceive, fsm.OpReceiveMany:
		return m.receive(c)
	case fsm.OpAckAndSend:
		return m.repeatable(c, m.ackAndSend)
	case fsm.OpDeadLetter:
		return m.deadLetter(c)
	case fsm.OpClaimAndSend:
		return m.claimAndSend(c)
	case fsm.OpMarkAndSend:
		return m.markAndSend(c)
	case fsm.OpRecover:
		return m.recover(c)
	case fsm.OpOpenJob:
		return m.openJob(c)
	case fsm.OpStopJob:
		return m.stopJob(c)
	case fsm.OpWork:
		return m.work(c)
	default:
		return m.repeatable(c, m.settle)
	}
}

// adopt switches the model to a later log version.
func (m *Model) adopt(c *fsm.Command) fsm.Result {
	if c.Rules < 26 || !wellFormedPatch(c.Patch, c.Rules) || c.Patch.Set >= fsm.FieldPaused {
		return refuse(fsm.CodeInvalidCommand)
	}
	if c.Rules > m.rules {
		if m.rules < 26 {
			m.keepFromVisible()
		}
		if m.rules < 28 && c.Rules >= 28 {
			m.freezeIDs()
		}
		if m.rules < 30 && c.Rules >= 30 {
			m.beginDiaries()
		}
		if m.rules < 31 && c.Rules >= 31 {
			for _, s := range m.spools {
				s.forgetCopyAcks()
				for _, q := range s.queues {
					if q.totals.Ungrouped > 0 && q.lastReceiveMs > 0 {
						q.ungroupedRecentUntilMs = q.lastReceiveMs + 24*3_600_000
					}
				}
			}
		}
		if m.rules < 34 && c.Rules >= 34 {
			m.defaults.RetentionSeconds = 0
			m.stopWaitingPurges()
		}
		m.rules = c.Rules
		change(&m.defaults, c.Patch)
	}
	return fsm.Result{}
}

// resume advances the model's clock after an outage. The clients of the last batch before the outage may
// have missed their responses, and the model must still recognize their retries. It does so by
// deduplication keys, the idempotency keys of receives, and records of repeatable commands such as acks
// (m.receipts). resume sets the timestamps of those that the batch created to the new time, so that the
// jump does not expire them.
//
// From log version 27 on, resume does this for all log entries of the last 250 ms before the outage,
// because they may have been in flight together.
func (m *Model) resume(c *fsm.Command) fsm.Result {
	if m.rules < 26 || c.AtMs < 0 {
		return refuse(fsm.CodeInvalidCommand)
	}
	if c.AtMs <= m.nowMs {
		return fsm.Result{}
	}
	was := m.nowMs
	m.nowMs = c.AtMs
	restart := func(atMs *int64) {
		if *atMs == was || m.rules >= 27 && *atMs >= was-250 {
			*atMs = m.nowMs
		}
	}
	for i, r := range m.receipts {
		m.receipts[i].atMs = r.lastMs()
		restart(&m.receipts[i].atMs)
	}
	for _, s := range m.spools {
		for _, q := range s.keyHolders() {
			for i := range q.claims {
				restart(&q.claims[i].atMs)
			}
			for i := range q.grants {
				restart(&q.grants[i].atMs)
			}
		}
	}
	return fsm.Result{}
}

// keepFromVisible makes retention count from the time at which each waiting message becomes
// visible.
func (m *Model) keepFromVisible() {
	for _, s := range m.spools {
		for _, q := range s.queues {
			for _, msg := range q.messages {
				if msg.state == fsm.StateVisible {
					msg.keptFromMs = msg.visibleAtMs
				}
			}
		}
	}
}

// freezeIDs runs when the model upgrades to log version [fsm.StableIDs]. The upgrade must not change the
// ids that SQS clients have seen, so each stored message keeps its current id as its [fsm.StableID]. A
// dead-lettered message keeps the id that it had in its origin queue.
func (m *Model) freezeIDs() {
	for _, s := range m.spools {
		for _, q := range s.queues {
			q.ids = fsm.IDSpace{Offset: m.secret.IDOffset(), From: q.messagesMade + 1}
			for _, msg := range q.messages {
				if msg.stableID = fsm.StableID(q.id(msg)); msg.origin != nil && msg.origin.DeadLettered {
					msg.stableID = fsm.StableID(msg.origin.ID)
				}
			}
		}
	}
}

// hide starts a delayed message's retention at the end of its delay, so that the message cannot expire
// during the delay. It does nothing before log version 26.
func (m *Model) hide(msg *message, seconds uint32) {
	if m.rules >= 26 && seconds > 0 {
		msg.keptFromMs = m.nowMs + int64(seconds)*1000
	}
}

func (m *Model) create(c *fsm.Command) fsm.Result {
	if q := m.queueNamed(c.Queue); q != nil {
		if q.draining {
			return refuse(fsm.CodeQueueDeleting)
		}
		return refuse(fsm.CodeQueueExists)
	}
	if m.retentionAboveLimit(c.Patch) {
		return fsm.Result{Code: fsm.CodeRetentionLimit, Max: uint64(m.quotas.MaxRetentionSeconds)}
	}
	if m.lacksDeadLetterQueue(c.Patch) {
		return refuse(fsm.CodeTargetNotFound)
	}
	if lacksExpiryTarget(m.defaults, c.Patch) {
		return refuse(fsm.CodeNoDeadLetterQueue)
	}
	if lacksCoalescingTarget(m.defaults, c.Patch) {
		return refuse(fsm.CodeCoalescingNeedsTarget)
	}
	if limit := m.quotas.MaxQueues; limit > 0 && uint64(len(m.queues)) >= limit {
		return fsm.Result{Code: fsm.CodeQueueLimit, Max: limit}
	}
	m.queuesMade++
	q := &queue{
		number:      m.queuesMade,
		name:        c.Queue,
		createdAtMs: m.nowMs,
		settings:    m.defaults,
		lastGrantMs: map[string]int64{},
		shares:      map[string]fsm.Share{},
	}
	if c.Metadata != nil {
		q.metadata = fsm.Metadata{Text: c.Metadata.Text, Revision: 1}
	}
	if m.rules >= 28 {
		q.ids.Offset = m.secret.IDOffset()
	}
	m.changeSettings(q, c.Patch)
	m.queues = append(m.queues, q)
	info := m.info(q)
	return fsm.Result{Queue: &info}
}

func (m *Model) update(c *fsm.Command) fsm.Result {
	q := m.queueNamed(c.Queue)
	if q == nil {
		return refuse(fsm.CodeQueueNotFound)
	}
	if c.UID != "" && c.UID != q.uid {
		info := m.info(q)
		return fsm.Result{Code: fsm.CodeQueueReplaced, Queue: &info}
	}
	if c.Metadata != nil && c.Metadata.Revision != q.metadata.Revision {
		return fsm.Result{Code: fsm.CodeVersionConflict, Version: q.metadata.Revision}
	}
	if c.Patch.Set&fsm.FieldCoalesce != 0 && c.Patch.To.Coalesce != q.settings.Coalesce {
		return refuse(fsm.CodeCoalescingFixed)
	}
	if m.retentionAboveLimit(c.Patch) {
		return fsm.Result{Code: fsm.CodeRetentionLimit, Max: uint64(m.quotas.MaxRetentionSeconds)}
	}
	if m.lacksDeadLetterQueue(c.Patch) {
		return refuse(fsm.CodeTargetNotFound)
	}
	if lacksExpiryTarget(q.settings, c.Patch) {
		return refuse(fsm.CodeNoDeadLetterQueue)
	}
	if lacksCoalescingTarget(q.settings, c.Patch) {
		return refuse(fsm.CodeCoalescingNeedsTarget)
	}
	if c.Metadata != nil {
		q.metadata = fsm.Metadata{Text: c.Metadata.Text, Revision: q.metadata.Revision + 1}
	}
	if !q.keepsResults() {
		q.receivedWithoutResultsMs = q.lastReceiveMs
	}
	before := q.settings
	m.changeSettings(q, c.Patch)
	if q.settings.DedupWindowSeconds != before.DedupWindowSeconds {
		q.claims = nil
	}
	if q.settings.RecvRateLimit != before.RecvRateLimit {
		q.fullAtMicros = 0
	}
	info := m.info(q)
	return fsm.Result{Queue: &info}
}

func (m *Model) retentionAboveLimit(p fsm.Patch) bool {
	limit := m.quotas.MaxRetentionSeconds
	ofMessages := p.Set&fsm.FieldRetention != 0 && p.To.RetentionSeconds > limit
	ofResults := p.Set&fsm.FieldResultRetention != 0 && p.To.ResultRetentionSeconds > limit
	return limit > 0 && (ofMessages || ofResults)
}

func (m *Model) lacksDeadLetterQueue(p fsm.Patch) bool {
	return p.Set&fsm.FieldDeadLetterQueue != 0 && p.To.DeadLetterQueue != "" && m.queueNamed(p.To.DeadLetterQueue) == nil
}

// lacksExpiryTarget reports whether a patch turns on DeadLetterExpired although the patched settings have
// no dead-letter queue.
func lacksExpiryTarget(s fsm.Settings, p fsm.Patch) bool {
	change(&s, p)
	return p.Set&fsm.FieldDeadLetterExpired != 0 && p.To.DeadLetterExpired && s.DeadLetterQueue == ""
}

// changeSettings patches a queue. From log version 34 on, its first dead-letter queue also gets the expired
// messages, unless the patch decides that.
func (m *Model) changeSettings(q *queue, p fsm.Patch) {
	first := q.settings.DeadLetterQueue == "" && p.Set&fsm.FieldDeadLetterQueue != 0 && p.To.DeadLetterQueue != ""
	if first && m.rules >= 34 {
		q.settings.DeadLetterExpired = true
	}
	change(&q.settings, p)
}

func change(s *fsm.Settings, p fsm.Patch) {
	if p.Set&fsm.FieldLeaseTimeout != 0 {
		s.LeaseTimeoutSeconds = p.To.LeaseTimeoutSeconds
	}
	if p.Set&fsm.FieldMaxRetries != 0 {
		s.MaxRetries = p.To.MaxRetries
	}
	if p.Set&fsm.FieldDedupWindow != 0 {
		s.DedupWindowSeconds = p.To.DedupWindowSeconds
	}
	if p.Set&fsm.FieldRetention != 0 {
		s.RetentionSeconds = p.To.RetentionSeconds
	}
	if p.Set&fsm.FieldRecvRateLimit != 0 {
		s.RecvRateLimit = p.To.RecvRateLimit
	}
	if p.Set&fsm.FieldPaused != 0 {
		s.Paused = p.To.Paused
	}
	if p.Set&fsm.FieldRetryBackoff != 0 {
		s.RetryBackoff = p.To.RetryBackoff
	}
	if p.Set&fsm.FieldDeadLetterQueue != 0 {
		s.DeadLetterQueue = p.To.DeadLetterQueue
	}
	if p.Set&fsm.FieldUnlimitedRetries != 0 {
		s.UnlimitedRetries = p.To.UnlimitedRetries
	}
	if p.Set&fsm.FieldDeadLetterExpired != 0 {
		s.DeadLetterExpired = p.To.DeadLetterExpired
	}
	if p.Set&fsm.FieldTenantConcurrency != 0 {
		s.TenantConcurrency = p.To.TenantConcurrency
	}
	if p.Set&fsm.FieldCoalesce != 0 {
		s.Coalesce = p.To.Coalesce
	}
	if p.Set&fsm.FieldResultRetention != 0 {
		s.ResultRetentionSeconds = p.To.ResultRetentionSeconds
	}
	if s.DeadLetterQueue == "" {
		s.DeadLetterExpired = false
	}
}

func (m *Model) delete(c *fsm.Command) fsm.Result {
	q := m.queueNamed(c.Queue)
	if q == nil {
		return refuse(fsm.CodeQueueNotFound)
	}
	if c.UID != "" && c.UID != q.uid {
		info := m.info(q)
		return fsm.Result{Code: fsm.CodeQueueReplaced, Queue: &info}
	}
	if q.holdsCopies() || q.lostCopies() {
		m.forgetCopyAcks()
	}
	q.draining = true // catchUp deletes the queue once it holds nothing.
	if !c.Drain {
		q.kept = nil
		q.messages = nil
	}
	return fsm.Result{}
}

func (m *Model) purge(c *fsm.Command) fsm.Result {
	q := m.queueNamed(c.Queue)
	if q == nil {
		return refuse(fsm.CodeQueueNotFound)
	}
	if c.UID != "" && c.UID != q.uid {
		info := m.info(q)
		return fsm.Result{Code: fsm.CodeQueueReplaced, Queue: &info}
	}
	q.totals.Discarded += uint64(len(q.messages))
	if m.rules >= 30 && len(q.messages) > 0 {
		q.forgottenTo = q.messagesMade
	}
	if q.holdsCopies() {
		m.forgetCopyAcks()
	}
	q.messages, q.claims = nil, nil
	return fsm.Result{}
}

// target returns the queue or topic that a send goes to. If the send is rejected, target returns nil and
// the rejection. It does not check quotas.
func (m *Model) target(c *fsm.Command) (*queue, fsm.Result) {
	q, missing := m.destination(c)
	switch {
	case q == nil:
		return nil, refuse(missing)
	case c.Keyed && q.settings.DedupWindowSeconds == 0:
		return nil, refuse(fsm.CodeDedupDisabled)
	}
	if holder, ok := q.originalOf(c); c.Keyed && ok {
		if scoped(c) && c.Scope.Revision != q.metadata.Revision {
			return nil, refuse(fsm.CodeVersionConflict)
		}
		return nil, fsm.Result{Code: fsm.CodeDuplicate, ID: fsm.MessageID{Queue: q.number, Message: holder}}
	}
	if q.draining {
		return nil, refuse(fsm.CodeQueueDeleting)
	}
	if r := m.checkCopies(c); r.Code != fsm.CodeOK {
		return nil, r
	}
	return q, fsm.Result{}
}

func scoped(c *fsm.Command) bool {
	return c.Op == fsm.OpSend && c.Keyed && c.Attempt == 0 && c.Scope != nil
}

// originalOf returns the number of the message that a keyed send repeats.
func (q *queue) originalOf(c *fsm.Command) (uint64, bool) {
	if holder, ok := q.holderOf(c.Key); ok || !scoped(c) {
		return holder, ok
	}
	for _, k := range q.claims {
		if k.key == c.Scope.OtherKey && len(k.attempts) == 0 {
			return k.message, k.scoped && k.group == c.Envelope.Group() || !k.scoped && c.Scope.Unmarked
		}
	}
	return 0, false
}

// full checks whether a send would exceed the spool's quotas. If the same command also removes a message,
// the caller passes that message in the parameter without, and the check does not count it.
func (m *Model) full(c *fsm.Command, without *message) fsm.Result {
	copies := m.copies(c)
	messages, dataBytes, keys := copies, copies*uint64(len(c.Payload)+c.Envelope.Len()), uint64(1)
	for _, q := range m.keyHolders() {
		keys += uint64(len(q.claims))
		if isProducer := without == nil; isProducer {
			finished, outputBytes := q.resultUsage()
			messages += finished
			dataBytes += outputBytes
		}
		for _, msg := range q.messages {
			if msg != without {
				messages++
				dataBytes += uint64(msg.size())
			}
		}
	}
	refuse := func(kind fsm.QuotaKind, limit uint64) fsm.Result {
		return fsm.Result{Code: fsm.CodeSpoolFull, Quota: kind, Max: limit}
	}
	limited := copies > 0 && !m.overdraws(c, without, messages, dataBytes)
	switch {
	case limited && m.quotas.MaxMessages > 0 && messages > m.quotas.MaxMessages:
		return refuse(fsm.QuotaMessages, m.quotas.MaxMessages)
	case limited && m.quotas.MaxDataBytes > 0 && dataBytes > m.quotas.MaxDataBytes:
		return refuse(fsm.QuotaDataBytes, m.quotas.MaxDataBytes)
	case c.Keyed && m.quotas.MaxDedupKeys > 0 && keys > m.quotas.MaxDedupKeys:
		return refuse(fsm.QuotaDedupKeys, m.quotas.MaxDedupKeys)
	}
	return fsm.Result{}
}

func (m *Model) add(q *queue, c *fsm.Command) fsm.Result {
	if c.Topic != "" {
		return m.publish(c)
	}
	msg := m.store(q, c)
	m.arrive(q, msg)
	return fsm.Result{ID: q.id(msg), Ungrouped: q.settings.Coalesce != 0 && msg.group == ""}
}

// arrive applies the rules that relate a new message to the last one of its group. Unless it replaces that one,
// its retention starts no earlier, from log version 31 on.
func (m *Model) arrive(q *queue, msg *message) {
	var last *message
	for _, other := range q.messages {
		if other != msg && msg.group != "" && other.group == msg.group {
			last = other
		}
	}
	m.coalesce(q, msg, last)
	if m.rules >= 31 && slices.Contains(q.messages, last) {
		msg.keptFromMs = max(msg.keptFromMs, last.keptFromMs)
	}
}

func (m *Model) store(q *queue, c *fsm.Command) *message {
	q.messagesMade++
	q.totals.Added++
	msg := &message{
		number:      q.messagesMade,
		createdAtMs: m.nowMs,
		keptFromMs:  m.nowMs,
		state:       fsm.StateVisible,
		visibleAtMs: m.nowMs + int64(c.DelaySeconds)*1000,
		payload:     c.Payload,
		trace:       c.Trace,
		envelope:    c.Envelope,
		group:       groupOf(c.Envelope.Tenant(), c.Envelope.Group()),
	}
	if m.rules >= 28 {
		msg.stableID = fsm.StableID{Queue: q.ids.Offset.Queue + q.number, Message: q.ids.Offset.Message + msg.number}
	}
	msg.priority = c.Priority
	m.hide(msg, c.DelaySeconds)
	if c.DeliverAtMs > msg.visibleAtMs {
		msg.visibleAtMs, msg.keptFromMs = c.DeliverAtMs, c.DeliverAtMs
	}
	q.push(msg)
	if c.Keyed {
		q.claims = append(q.claims, claim{key: c.Key, message: q.messagesMade, atMs: m.nowMs, scoped: scoped(c), group: c.Envelope.Group()})
	}
	return msg
}
