package fsm

import (
	"math"
	"regexp"
	"slices"
)

// Read serves a query. It changes nothing, so it does not process the leases, messages and keys that have
// expired by nowMs.
//
// Call Read on the live machine only for a cheap query (see [Query.Light]). It can run concurrently with
// other readers. For any other query, call [Machine.ImageAt] and then [Image.Read], which first applies
// the overdue expiries that affect the query. Unrelated expiries may remain overdue in the image.
func (m *Machine) Read(nowMs int64, q Query) QueryResult {
	nowMs = max(nowMs, m.nowMs)
	a := QueryResult{AppliedIndex: m.index}
	if !m.Honors(q.Permit) {
		a.Code = CodeStalePermit
		return a
	}
	switch q.Kind {
	case QueryDocument, QueryDocuments:
		m.readDocuments(&q, &a)
		return a
	case QueryClaim:
		m.readClaim(nowMs, &q, &a)
		return a
	case QuerySpool:
		m.readSpool(&q, &a)
		return a
	case QuerySpools:
		m.readSpools(&q, &a)
		return a
	case QueryDiagnosis:
		m.diagnose(nowMs, &q, &a)
		return a
	}
	a.Code = m.SpoolState(q.Spool)
	if a.Code == CodeOK {
		switch q.Kind {
		case QueryQueue:
			m.readQueue(nowMs, &q, &a)
		case QueryQueues, QueryStats:
			m.readQueues(nowMs, &q, &a)
		case QueryMessages:
			m.readMessages(nowMs, &q, &a)
		case QueryPayloads:
			m.searchPayloads(nowMs, &q, &a)
		case QueryReasons:
			m.readReasons(nowMs, &q, &a)
		case QueryFinished:
			m.readFinished(nowMs, &q, &a)
		case QueryInspect:
			m.inspect(nowMs, &q, &a)
		case QueryTenants:
			m.readTenants(nowMs, &q, &a)
		case QueryJobs:
			m.readJobs(nowMs, &q, &a)
		case QueryFind:
			m.findMessage(nowMs, &q, &a)
		case QueryFindKey:
			m.findKey(nowMs, &q, &a)
		case QueryFindStable:
			m.findStable(nowMs, &q, &a)
		case QueryTrail:
			m.search(nowMs, &q, &a)
		case QueryTopic:
			m.readTopic(nowMs, &q, &a)
		case QueryTopics:
			m.readTopics(nowMs, &q, &a)
		default:
			a.Code = CodeInvalidCommand
		}
	}
	q.Reach.trim(&a)
	return a
}

func (m *Machine) readQueue(nowMs int64, q *Query, a *QueryResult) {
	found, ok := m.peek(q.Spool, q.Queue, nowMs)
	if !ok {
		a.Code = CodeQueueNotFound
		return
	}
	a.Queues = []QueueStats{{QueueInfo: *found.info(), Metadata: found.metadata}}
	if m.rules >= DeliveryOptions {
		a.QueueNumber, a.IDs = found.number, found.ids
	}
}

// readQueues serves QueryQueues and QueryStats. For QueryStats, it also counts all queues of the spool and
// sums their stats.
func (m *Machine) readQueues(nowMs int64, q *Query, a *QueryResult) {
	match, err := regexp.Compile(q.Match)
	if err != nil || q.Limit < 1 {
		a.Code = CodeInvalidCommand
		return
	}
	sp, _ := m.spools.Get(q.Spool)
	if q.Kind == QueryStats {
		a.Sum.SampledAtMs, a.Sum.StartedAtMs = nowMs, nowMs
		sp.queues.Scan(func(name string, number uint64) bool {
			if !q.Reach.HasQueue(name) {
				return true
			}
			found, _ := m.queues.Get(number)
			stats := found.stats(nowMs)
			a.QueueCount++
			a.Sum.Add(&stats)
			return true
		})
	}
	bytes := 0
	take := func(name string, number uint64) bool {
		if q.abandoned() {
			return false
		}
		if name <= q.After || !q.Reach.HasQueue(name) || !match.MatchString(name) {
			return true
		}
		if a.More = q.fills(len(a.Queues), bytes); a.More {
			return false
		}
		found, _ := m.queues.Get(number)
		item := QueueStats{QueueInfo: *found.info(), Stats: found.stats(nowMs)}
		if len(q.Names) > 0 {
			item.Metadata = found.metadata
			bytes += len(item.Metadata.Text)
		}
		a.Queues = append(a.Queues, item)
		return true
	}
	if len(q.Names) == 0 {
		sp.queues.Ascend(q.After, take)
		return
	}
	names := slices.Clone(q.Names)
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		if number, ok := sp.queues.Get(name); ok && !take(name, number) {
			return
		}
	}
}

func (q *queue) stats(nowMs int64) Stats {
	s := Stats{
		Total: uint64(q.messages.len()), DataBytes: q.dataBytes, Pending: q.leaseCount(), Failed: uint64(q.messages.failed.Len()),
		Visible: uint64(q.messages.visible(nowMs)), Totals: q.totals, DedupKeys: q.keyCount(),
		SampledAtMs: nowMs, StartedAtMs: q.createdAtMs, AsOf: q.point(nowMs),
	}
	s.Delayed = uint64(q.messages.waiting()) - s.Visible
	used := q.usage()
	s.Finished, s.OutputBytes = used.finished, used.outputBytes
	if _, oldest, ok := q.messages.min(); ok {
		s.OldestMs = oldest.createdAtMs
	}
	if q.rules >= DeliveryOptions {
		q.deliveryStats(&s, nowMs)
	}
	if q.rules >= VisibilityTimeouts {
		s.Exhausted = uint64(q.exhausted.Len())
	}
	if q.unackedSinceMs != 0 && s.Total > s.Failed {
		s.UnackedMs = max(0, q.lastReceiveMs-max(q.unackedSinceMs, s.OldestMs))
	}
	if q.coalesces() {
		s.Starving, s.UngroupedLongAgo = q.starvation(nowMs), q.ungroupedLongAgo(s.Total, nowMs)
	}
	return s
}

// deliveryStats fills in the stats about groups, tenants, the last receive, how long messages have waited,
// and when the first failed message expires.
func (q *queue) deliveryStats(s *Stats, nowMs int64) {
	due := func(first timed, ok bool) int64 {
		if !ok || first.atMs > nowMs {
			return 0
		}
		return first.atMs
	}
	s.Groups, s.ReadyGroups, s.FailedGroups = uint64(q.groups.len()), uint64(q.groups.ready.dueBy(nowMs)+q.groups.named.dueBy(nowMs)), uint64(q.groups.failed)
	s.LastReceiveMs, s.DeliverableSinceMs = q.lastReceiveMs, due(q.firstReady())
	visibleMs := earlier(due(q.messages.firstWaiting()), due(q.messages.firstQueued()))
	visibleMs = earlier(visibleMs, due(q.messages.firstNamed()))
	s.Tenants, s.QuietSinceMs = uint64(q.tenants.len()), q.quietSinceMs(nowMs)
	s.OldestActiveMs = earlier(visibleMs, earlier(due(q.pending.Min()), due(q.sheltered.Min())))
	if first, ok := q.failedKept.Min(); ok && !q.settings.DeadLetterExpired {
		s.FailedExpiresAtMs = unlessNever(q.retentionEndAfter(first.atMs))
	}
}

// earlier returns the earlier of two times, where 0 stands for none.
func earlier(a, b int64) int64 {
	if a == 0 || b == 0 {
		return max(a, b)
	}
	return min(a, b)
}

// Add adds another queue's stats to s.
func (s *Stats) Add(o *Stats) {
	s.Total += o.Total
	s.DataBytes += o.DataBytes
	s.Delayed += o.Delayed
	s.Visible += o.Visible
	s.Pending += o.Pending
	s.Failed += o.Failed
	s.Exhausted += o.Exhausted
	s.Finished += o.Finished
	s.OutputBytes += o.OutputBytes
	s.Unavailable += o.Unavailable
	s.DedupKeys += o.DedupKeys
	s.Groups += o.Groups
	s.ReadyGroups += o.ReadyGroups
	s.FailedGroups += o.FailedGroups
	s.Tenants += o.Tenants
	s.QuietSinceMs = earlier(s.QuietSinceMs, o.QuietSinceMs)
	s.WaitingConsumers += o.WaitingConsumers
	s.OldestMs = earlier(s.OldestMs, o.OldestMs)
	s.OldestActiveMs = earlier(s.OldestActiveMs, o.OldestActiveMs)
	s.DeliverableSinceMs = earlier(s.DeliverableSinceMs, o.DeliverableSinceMs)
	s.FailedExpiresAtMs = earlier(s.FailedExpiresAtMs, o.FailedExpiresAtMs)
	s.LastReceiveMs = max(s.LastReceiveMs, o.LastReceiveMs)
	s.UnackedMs = max(s.UnackedMs, o.UnackedMs)
	s.StartedAtMs = min(s.StartedAtMs, o.StartedAtMs)
	t, u := &s.Totals, &o.Totals
	t.Added += u.Added
	t.Acked += u.Acked
	t.Nacked += u.Nacked
	t.Released += u.Released
	t.Failed += u.Failed
	t.Discarded += u.Discarded
	t.Expired += u.Expired
	t.DeadLettered += u.DeadLettered
	t.FailedByExpiry += u.FailedByExpiry
	t.Replaced += u.Replaced
	t.Ungrouped += u.Ungrouped
}

func (m *Machine) readMessages(nowMs int64, q *Query, a *QueryResult) {
	found, ok := m.peek(q.Spool, q.Queue, nowMs)
	switch {
	case !ok:
		a.Code = CodeQueueNotFound
		return
	case q.Limit < 1:
		a.Code = CodeInvalidCommand
		return
	}
	a.QueueNumber = found.number
	found.ascendSelected(q, nowMs, func(number uint64, x message) bool {
		if a.More = len(a.Messages) == q.Limit; a.More {
			return false
		}
		a.Messages = append(a.Messages, found.describe(number, x, nowMs))
		return true
	})
}

// ascendSelected yields the messages that pass all of the query's filters.
func (q *queue) ascendSelected(query *Query, nowMs int64, yield func(uint64, message) bool) {
	tenant, known := q.tenants.ids.Get(query.Tenant)
	if query.AfterMessage == math.MaxUint64 || query.Tenant != "" && !known {
		return
	}
	q.ascendListed(query, func(number uint64, x message) bool {
		if number%1024 == 0 && query.abandoned() {
			return false
		}
		selected := (!known || x.tenant == tenant) && (query.State == AnyState || x.stateAt(nowMs) == query.State) &&
			(!query.ByReason.isSet() || query.ByReason.Selects(q.whyFailed(number, x)))
		return !selected || yield(number, x)
	})
}

// stateAt returns the state that a reader sees.
func (x message) stateAt(nowMs int64) MessageState {
	if x.state == StateVisible && x.dueMs > nowMs {
		return StateDelayed
	}
	return x.state
}

// ascendListed yields the messages after the query's cursor, or those of its group. It may leave out the
// messages that are not in the query's state.
func (q *queue) ascendListed(query *Query, yield func(uint64, message) bool) {
	if query.Group == "" {
		q.messages.ascendLikely(query.State, query.AfterMessage+1, yield)
		return
	}
	group, members := new(FingerprintOf(GroupKey(query.Tenant, query.Group))), &q.groups.members
	for number := members.after(group, query.AfterMessage); number != 0; number = members.after(group, number) {
		if x, _ := q.messages.get(number); !yield(number, x) {
			return
		}
	}
}

func (m *Machine) inspect(nowMs int64, q *Query, a *QueryResult) {
	found, ok := m.queues.Get(q.Token.Queue)
	switch {
	case q.Token.Sort != Handle:
		a.Code = CodeInvalidToken
		return
	case !ok || found.drained(nowMs):
		a.Code = CodeStaleToken
		return
	case found.spool != q.Spool:
		a.Code = CodeInvalidToken
		return
	}
	x, ok := found.messages.get(q.Token.Message)
	if ok {
		x, ok = found.current(q.Token.Message, x, nowMs)
	}
	if !ok || x.moves != q.Token.Moves && !q.Follow {
		a.Code = CodeStaleToken
		return
	}
	a.Messages, a.StableID = []MessageInfo{found.describe(q.Token.Message, x, nowMs)}, found.stableID(q.Token.Message, &x)
	a.Trace, a.Envelope, a.Payload, a.placed = m.shared.read(found, q.Token.Message, x.payload)
	if !m.defersExpansion {
		expandHeld(&a.Trace, &a.Envelope, &a.Payload, &a.placed)
	}
}

func (q *queue) describe(number uint64, x message, nowMs int64) MessageInfo {
	info := MessageInfo{
		ID: MessageID{q.number, number}, State: x.stateAt(nowMs), Retries: uint32(x.retries), Moves: x.moves,
		CreatedAtMs: x.createdAtMs, ExpiresAtMs: unlessNever(q.expiresAtMs(x)), Origin: q.origin(number), Reason: q.reason(number),
		Publication: q.publication(number, &x), Tenant: q.tenants.name(x.tenant), Priority: x.priority,
	}
	if q.rules >= Trails {
		info.StableID, info.First = q.stableID(number, &x), q.first(number, &x)
	}
	switch {
	case x.state == StatePending:
		info.LeaseExpiresAtMs = x.dueMs
	case x.state == StateFailed:
		info.FailedAtMs, info.Failure = x.dueMs, x.failure()
	case x.state == StateVisible:
		info.VisibleAtMs = x.dueMs
	}
	return info
}
