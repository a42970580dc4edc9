package model

import (
	"cmp"
	"regexp"
	"slices"

	"github.com/spoolraft/spoolraft/fsm"
)

// Read serves a query as of the time of the last applied entry. It does not set AppliedIndex.
func (m *Model) Read(q fsm.Query) fsm.QueryResult {
	m.enter(q.Spool)
	switch {
	case m.outdated(q.Permit):
		return fsm.QueryResult{Code: fsm.CodeStalePermit}
	case q.Kind == fsm.QuerySpools:
		return m.querySpools(q)
	case q.Kind == fsm.QueryDocument:
		return m.queryDocument(q)
	case q.Kind == fsm.QueryDocuments:
		return m.Documents(q)
	case q.Kind == fsm.QueryClaim:
		return m.readClaim(q)
	case m.spool == nil:
		return fsm.QueryResult{Code: fsm.CodeSpoolNotFound}
	case q.Kind == fsm.QuerySpool && m.rules >= 31:
		return fsm.QueryResult{Spools: []fsm.SpoolInfo{m.describeSpool(m.spool)}, Rules: m.rules}
	case q.Kind == fsm.QuerySpool:
		return fsm.QueryResult{Spools: []fsm.SpoolInfo{m.describeSpool(m.spool)}}
	case m.suspended:
		return fsm.QueryResult{Code: fsm.CodeSpoolSuspended}
	}
	switch q.Kind {
	case fsm.QueryQueue:
		return m.queryQueue(q)
	case fsm.QueryQueues:
		return m.Queues(q)
	case fsm.QueryStats:
		return m.queryStats(q)
	case fsm.QueryMessages:
		return m.Messages(q)
	case fsm.QueryFinished:
		return m.queryFinished(q)
	case fsm.QueryReasons:
		return m.queryReasons(q)
	case fsm.QueryTenants:
		return m.tenants(q)
	case fsm.QueryTopic:
		return m.readTopic(q)
	case fsm.QueryTopics:
		return m.readTopics(q)
	case fsm.QueryJobs:
		return m.queryJobs(q)
	case fsm.QueryFind, fsm.QueryFindKey:
		return m.queryFind(q)
	case fsm.QueryFindStable:
		return m.findStable(q)
	case fsm.QueryTrail:
		return m.search(q)
	default:
		return m.queryInspect(q)
	}
}

// queryQueue serves QueryQueue.
func (m *Model) queryQueue(query fsm.Query) fsm.QueryResult {
	q := m.queueNamed(query.Queue)
	if q == nil {
		return fsm.QueryResult{Code: fsm.CodeQueueNotFound}
	}
	a := fsm.QueryResult{Queues: []fsm.QueueStats{{QueueInfo: m.info(q), Metadata: q.metadata}}}
	if m.rules >= 27 {
		a.QueueNumber, a.IDs = q.number, q.ids
	}
	return a
}

// listing returns a queue's entry in a list of queues. The entry includes the queue's metadata only if the
// query asks for the queue by name.
func (m *Model) listing(q *queue, query fsm.Query) fsm.QueueStats {
	item := fsm.QueueStats{QueueInfo: m.info(q), Stats: m.stats(q)}
	if slices.Contains(query.Names, q.name) {
		item.Metadata = q.metadata
	}
	return item
}

// Queues serves QueryQueues.
func (m *Model) Queues(query fsm.Query) fsm.QueryResult {
	var a fsm.QueryResult
	for _, q := range m.queuesByName() {
		if listed(q, query) {
			a.Queues = append(a.Queues, m.listing(q, query))
		}
	}
	a.Queues, a.More = page(a.Queues, query.Limit)
	return a
}

// queryStats serves QueryStats.
func (m *Model) queryStats(query fsm.Query) fsm.QueryResult {
	a := fsm.QueryResult{QueueCount: uint64(len(m.queues)), Sum: fsm.Stats{SampledAtMs: m.nowMs, StartedAtMs: m.nowMs}}
	for _, q := range m.queuesByName() {
		a.Sum = sum(a.Sum, m.stats(q))
		if listed(q, query) {
			a.Queues = append(a.Queues, m.listing(q, query))
		}
	}
	a.Queues, a.More = page(a.Queues, query.Limit)
	return a
}

// Messages serves QueryMessages.
func (m *Model) Messages(query fsm.Query) fsm.QueryResult {
	q := m.queueNamed(query.Queue)
	if q == nil {
		return fsm.QueryResult{Code: fsm.CodeQueueNotFound}
	}
	a := fsm.QueryResult{QueueNumber: q.number}
	for _, msg := range m.filtered(q, query) {
		a.Messages = append(a.Messages, m.item(q, msg))
	}
	a.Messages, a.More = page(a.Messages, query.Limit)
	return a
}

// filtered returns the messages that pass a query's filters.
func (m *Model) filtered(q *queue, query fsm.Query) (found []*message) {
	for _, msg := range q.messages {
		item := m.item(q, msg)
		inState := query.State == fsm.AnyState || query.State == item.State
		ofTenant := query.Tenant == "" || query.Tenant == item.Tenant
		inGroup := query.Group == "" || groupOf(query.Tenant, query.Group) == msg.group
		if inState && ofTenant && inGroup && query.ByReason.Selects(msg.why()) && msg.number > query.AfterMessage {
			found = append(found, msg)
		}
	}
	return found
}

// queryInspect serves QueryInspect.
func (m *Model) queryInspect(query fsm.Query) fsm.QueryResult {
	if query.Token.Sort != fsm.Handle {
		return fsm.QueryResult{Code: fsm.CodeInvalidToken}
	}
	q, msg, code := m.named(query.Token)
	if code != fsm.CodeOK {
		return fsm.QueryResult{Code: code}
	}
	return fsm.QueryResult{Messages: []fsm.MessageInfo{m.item(q, msg)}, StableID: msg.stableID, Trace: msg.trace, Envelope: msg.envelope, Payload: msg.payload}
}

func (m *Model) queuesByName() []*queue {
	sorted := slices.Clone(m.queues)
	slices.SortFunc(sorted, func(a, b *queue) int { return cmp.Compare(a.name, b.name) })
	return sorted
}

func listed(q *queue, query fsm.Query) bool {
	return q.name > query.After &&
		(query.Names == nil || slices.Contains(query.Names, q.name)) &&
		regexp.MustCompile(query.Match).MatchString(q.name)
}

func page[T any](items []T, limit int) (first []T, more bool) {
	if len(items) > limit {
		return items[:limit], true
	}
	return items, false
}

func (m *Model) info(q *queue) fsm.QueueInfo {
	state := fsm.QueueActive
	if q.draining {
		state = fsm.QueueDraining
	}
	return fsm.QueueInfo{
		Name:                      q.name,
		UID:                       q.uid,
		CreatedAtMs:               q.createdAtMs,
		State:                     state,
		Settings:                  q.settings,
		EffectiveRetentionSeconds: m.effectiveRetentionSeconds(q),
	}
}

func (m *Model) item(q *queue, msg *message) fsm.MessageInfo {
	item := fsm.MessageInfo{
		ID:          fsm.MessageID{Queue: q.number, Message: msg.number},
		State:       msg.state,
		Retries:     msg.retries,
		Moves:       msg.moves,
		CreatedAtMs: msg.createdAtMs,
		ExpiresAtMs: m.reportedExpiryMs(q, msg),
		Reason:      msg.reason,
		Priority:    msg.priority,
		Origin:      msg.origin,
		Publication: msg.publication,
		Tenant:      msg.tenant(),
	}
	if m.rules >= 30 {
		item.StableID, item.First = msg.stableID, m.first(q, msg)
	}
	switch msg.state {
	case fsm.StateVisible:
		item.VisibleAtMs = msg.visibleAtMs
		if msg.visibleAtMs > m.nowMs {
			item.State = fsm.StateDelayed
		}
	case fsm.StatePending:
		item.LeaseExpiresAtMs = msg.leaseEndMs
	case fsm.StateFailed:
		item.FailedAtMs, item.Failure = msg.failedAtMs, msg.failure
	}
	return item
}

func (m *Model) stats(q *queue) fsm.Stats {
	s := fsm.Stats{Totals: q.totals, DedupKeys: uint64(len(q.claims)), SampledAtMs: m.nowMs, StartedAtMs: q.createdAtMs, AsOf: m.point(q)}
	for _, msg := range q.messages {
		s.Total++
		s.DataBytes += uint64(msg.size())
		switch m.item(q, msg).State {
		case fsm.StateDelayed:
			s.Delayed++
		case fsm.StateVisible:
			s.Visible++
		case fsm.StatePending:
			s.Pending++
		case fsm.StateFailed:
			s.Failed++
		}
		if msg.exhausted() && m.rules >= 28 {
			s.Exhausted++
		}
	}
	s.Finished, s.OutputBytes = q.resultUsage()
	if len(q.messages) > 0 {
		s.OldestMs = q.messages[0].createdAtMs
	}
	if m.rules >= 27 {
		m.addDeliveryStats(q, &s)
		m.addTenantStats(q, &s)
	}
	if len(q.unacked) > 0 && s.Delayed+s.Visible+s.Pending > 0 {
		last := slices.Max(q.unacked)
		s.UnackedMs = min(last-q.unacked[0], max(last-s.OldestMs, 0))
	}
	if q.settings.Coalesce != 0 {
		m.addCoalescingStats(q, &s)
	}
	return s
}

func (m *Model) addDeliveryStats(q *queue, s *fsm.Stats) {
	s.LastReceiveMs = q.lastReceiveMs
	if ready := m.deliverable(q); len(ready) > 0 {
		s.DeliverableSinceMs = ready[0].readyAtMs()
	}
	all := q.heads()
	for _, msg := range q.messages {
		var heads uint64
		if msg.group != "" && slices.Contains(all, msg) {
			heads = 1
		}
		s.Groups += heads
		switch m.item(q, msg).State {
		case fsm.StateVisible:
			s.ReadyGroups += heads
			s.OldestActiveMs = earliest(s.OldestActiveMs, msg.visibleAtMs)
		case fsm.StatePending:
			if msg.keptFromMs <= m.nowMs {
				s.OldestActiveMs = earliest(s.OldestActiveMs, msg.keptFromMs)
			}
		case fsm.StateFailed:
			s.FailedGroups += heads
			if !q.settings.DeadLetterExpired {
				s.FailedExpiresAtMs = earliest(s.FailedExpiresAtMs, m.reportedExpiryMs(q, msg))
			}
		}
	}
}

// earliest returns the earlier of two times, where 0 stands for none.
func earliest(a, b int64) int64 {
	if a == 0 || b == 0 {
		return max(a, b)
	}
	return min(a, b)
}

func sum(a, b fsm.Stats) fsm.Stats {
	return fsm.Stats{
		Total:     a.Total + b.Total,
		DataBytes: a.DataBytes + b.DataBytes,
		Delayed:   a.Delayed + b.Delayed,
		Visible:   a.Visible + b.Visible,
		Pending:   a.Pending + b.Pending,
		Failed:    a.Failed + b.Failed,
		Exhausted: a.Exhausted + b.Exhausted,
		DedupKeys: a.DedupKeys + b.DedupKeys,
		OldestMs:  earliest(a.OldestMs, b.OldestMs),

		Groups:             a.Groups + b.Groups,
		ReadyGroups:        a.ReadyGroups + b.ReadyGroups,
		FailedGroups:       a.FailedGroups + b.FailedGroups,
		DeliverableSinceMs: earliest(a.DeliverableSinceMs, b.DeliverableSinceMs),
		OldestActiveMs:     earliest(a.OldestActiveMs, b.OldestActiveMs),
		FailedExpiresAtMs:  earliest(a.FailedExpiresAtMs, b.FailedExpiresAtMs),
		UnackedMs:          max(a.UnackedMs, b.UnackedMs),
		LastReceiveMs:      max(a.LastReceiveMs, b.LastReceiveMs),

		Finished:    a.Finished + b.Finished,
		OutputBytes: a.OutputBytes + b.OutputBytes,

		Tenants:      a.Tenants + b.Tenants,
		QuietSinceMs: earliest(a.QuietSinceMs, b.QuietSinceMs),

		SampledAtMs: a.SampledAtMs,
		StartedAtMs: min(a.StartedAtMs, b.StartedAtMs),

		Totals: fsm.Totals{
			Added:     a.Totals.Added + b.Totals.Added,
			Acked:     a.Totals.Acked + b.Totals.Acked,
			Nacked:    a.Totals.Nacked + b.Totals.Nacked,
			Released:  a.Totals.Released + b.Totals.Released,
			Failed:    a.Totals.Failed + b.Totals.Failed,
			Discarded: a.Totals.Discarded + b.Totals.Discarded,
			Expired:   a.Totals.Expired + b.Totals.Expired,

			DeadLettered:   a.Totals.DeadLettered + b.Totals.DeadLettered,
			FailedByExpiry: a.Totals.FailedByExpiry + b.Totals.FailedByExpiry,
			Replaced:       a.Totals.Replaced + b.Totals.Replaced,
			Ungrouped:      a.Totals.Ungrouped + b.Totals.Ungrouped,
		},
	}
}
