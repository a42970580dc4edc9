package fsm

import (
	"cmp"
	"iter"

	"github.com/spoolraft/spoolraft/fsm/internal/table"
)

// This file has the rules that find the causes of a queue's waits. They change nothing, so any release may change them.

const (
	// patienceMs is how long a wait counts as normal.
	patienceMs = 60_000
	// longLeaseMs is the length from which a lease is worth a notice, although it will expire.
	longLeaseMs = 3_600_000
	// blockingLeaseMs is the length beyond which a lease is the likely cause if a queue has stopped delivering.
	blockingLeaseMs = 600_000
	// examined limits the messages that a rule takes from one index.
	examined = 32

	// MaxCountedBehind limits the count of the messages that wait behind the first of their group.
	MaxCountedBehind = 1_000
)

// examination collects the findings about one queue.
type examination struct {
	q        *queue
	stats    Stats
	nowMs    int64
	findings []Finding
}

// examine returns at most one finding for each cause. The target is the queue's dead-letter queue, or nil.
func (q *queue) examine(target *queue, nowMs int64) []Finding {
	e := examination{q: q, nowMs: nowMs}
	if q.messages.len() > 0 {
		e.stats = q.stats(nowMs)
	}
	e.checkSettings(target)
	if e.stats.Total == 0 {
		return e.findings
	}
	e.checkFailures(target)
	e.checkGroups()
	e.checkLeases()
	e.checkProgress()
	e.checkDelays()
	e.checkDeadLetters()
	if !q.settings.Paused {
		e.checkTenants()
		e.checkReady()
	}
	return e.findings
}

// note adds a finding. Of two with the same cause, it keeps the more severe, or else the older.
func (e *examination) note(f Finding) {
	f.Queue = e.q.name
	known := e.finding(f.Cause)
	if known == nil {
		e.findings = append(e.findings, f)
	} else if cmp.Or(cmp.Compare(f.Severity, known.Severity), cmp.Compare(known.SinceMs, f.SinceMs)) > 0 {
		*known = f
	}
}

func (e *examination) finding(cause Cause) *Finding {
	for i := range e.findings {
		if e.findings[i].Cause == cause {
			return &e.findings[i]
		}
	}
	return nil
}

func (e *examination) lasted(sinceMs int64) bool { return e.nowMs-sinceMs >= patienceMs }

// severeIf returns the severity if the condition holds, and otherwise SeverityNormal.
func severeIf(condition bool, s Severity) Severity {
	if condition {
		return s
	}
	return SeverityNormal
}

func (e *examination) example(number uint64, x message) *MessageInfo {
	return new(e.q.describe(number, x, e.nowMs))
}

// sample yields the first messages of an index whose time is not before fromMs.
func (e *examination) sample(index *timeline, fromMs int64) iter.Seq2[uint64, message] {
	return func(yield func(uint64, message) bool) {
		var row [2]uint64
		rows := index.Seek(table.Key{First: uint64(fromMs)})
		for range examined {
			if _, more := rows.Next(&row); !more {
				return
			}
			if x, _ := e.q.messages.get(row[1]); !yield(row[1], x) {
				return
			}
		}
	}
}

// leases yields the leased messages that have been in the queue longest.
func (e *examination) leases(yield func(uint64, message) bool) {
	for _, index := range [...]*timeline{&e.q.pending, &e.q.sheltered} {
		for number, x := range e.sample(index, 0) {
			if !yield(number, x) {
				return
			}
		}
	}
}

// delayed yields the messages of an index that are due next.
func (e *examination) delayed(index *waitingIndex) iter.Seq2[uint64, message] {
	return func(yield func(uint64, message) bool) {
		for _, part := range [...]*timeline{&index.others, &index.keptFromDue} {
			for number, x := range e.sample(part, e.nowMs+1) {
				if !yield(number, x) {
					return
				}
			}
		}
	}
}

func (e *examination) checkSettings(target *queue) {
	settings := &e.q.settings
	if settings.Paused {
		severity := max(SeverityNotice, severeIf(e.stats.Visible > 0, SeverityWarning))
		e.note(Finding{Cause: CausePaused, Severity: severity, Count: e.stats.Visible})
	}
	if e.q.state == QueueDraining {
		e.note(Finding{Cause: CauseDraining, Severity: SeverityNotice, Count: e.stats.Total})
	}
	switch {
	case settings.DeadLetterQueue == "":
	case target == nil:
		e.note(Finding{Cause: CauseNoDeadLetterQueue, Severity: SeverityError, Name: settings.DeadLetterQueue, Count: e.stats.Failed})
	case target.state == QueueDraining:
		e.note(Finding{Cause: CauseDeadLetterDrains, Severity: SeverityError, Name: settings.DeadLetterQueue, Count: e.stats.Failed})
	}
}

func (e *examination) checkFailures(target *queue) {
	if e.stats.Failed == 0 {
		return
	}
	failure, _ := e.q.failures.Min()
	exhaustion, _ := e.q.exhausted.Min()
	movesSoon := target != nil && target.state == QueueActive && !e.lasted(earlier(failure.atMs, exhaustion.atMs))
	if e.stats.Failed > e.stats.FailedGroups {
		e.note(Finding{Cause: CauseFailed, Severity: severeIf(!movesSoon, SeverityWarning), Count: e.stats.Failed, UntilMs: e.stats.FailedExpiresAtMs})
	}
	if e.stats.FailedGroups > 0 {
		e.note(Finding{Cause: CauseGroupFailed, Severity: severeIf(!movesSoon, SeverityError), Count: e.stats.FailedGroups})
	}
}

func (e *examination) checkGroups() {
	blocked := e.stats.Visible - uint64(e.q.deliverable(e.nowMs))
	if blocked == 0 {
		return
	}
	for number, x := range e.leases {
		e.checkFollower(number, &x)
	}
	for number, x := range e.delayed(&e.q.messages.queued) {
		e.checkFollower(number, &x)
	}
	isExplained := e.stats.FailedGroups > 0 || e.finding(CauseGroupLeased) != nil || e.finding(CauseGroupDelayed) != nil
	if !isExplained {
		e.note(Finding{Cause: CauseGroupOrder, Count: blocked})
	}
}

// checkFollower notes the first message of the group of x, if a visible message directly follows x.
func (e *examination) checkFollower(number uint64, x *message) {
	if x.group == nil {
		return
	}
	members := &e.q.groups.members
	follower, exists := e.q.messages.get(members.after(x.group, number))
	if !exists || follower.state != StateVisible || follower.dueMs > e.nowMs {
		return
	}
	first := members.head(x.group)
	head, _ := e.q.messages.get(first)
	f := Finding{Message: e.example(first, head)}
	switch f.Message.State {
	case StatePending:
		f.Cause = CauseGroupLeased
		f.SinceMs = e.leasedSinceMs(&head)
		f.Severity = severeIf(e.lasted(follower.dueMs), e.severityOfLease(&head, SeverityWarning))
	case StateDelayed:
		f.Cause = CauseGroupDelayed
		f.SinceMs = max(follower.dueMs, head.firstReceivedMs)
		f.Severity = severeIf(e.lasted(f.SinceMs), SeverityWarning)
	default:
		return
	}
	e.note(f)
}

// countBehind completes a finding about the first message of a group. That is too much work for every queue of a spool.
func (q *queue) countBehind(f *Finding) {
	if f.Cause != CauseGroupLeased && f.Cause != CauseGroupDelayed {
		return
	}
	head, _ := q.messages.get(f.Message.ID.Message)
	members := &q.groups.members
	for next := members.after(head.group, f.Message.ID.Message); next != 0 && f.Count < MaxCountedBehind; next = members.after(head.group, next) {
		f.Count++
	}
}

// leasedSinceMs returns the latest time at which the lease of x can have begun. The state has only the times of a
// message's first delivery and of its queue's last.
func (e *examination) leasedSinceMs(x *message) int64 {
	if x.moves == 1 && x.firstReceivedMs != 0 {
		return x.firstReceivedMs
	}
	return cmp.Or(e.q.lastReceiveMs, e.nowMs)
}

// severityOfLease returns ifOld for a lease that is known to be old, and at most a notice for one that may be. A lease
// that follows a lost one must not look lost too, or an operator would take it back and run the job once more.
func (e *examination) severityOfLease(x *message, ifOld Severity) Severity {
	if e.lasted(e.leasedSinceMs(x)) {
		return ifOld
	}
	isLastDelivery := x.change == e.q.changes
	return severeIf(!isLastDelivery && e.lasted(x.firstReceivedMs), min(ifOld, SeverityNotice))
}

// isStalled reports whether a message has long been ready, and none has been received meanwhile.
func (e *examination) isStalled() bool {
	readyMs := e.stats.DeliverableSinceMs
	return !e.q.settings.Paused && readyMs != 0 && e.lasted(readyMs) && e.lasted(e.q.lastReceiveMs)
}

func (e *examination) checkLeases() {
	var named uint64
	if f := e.finding(CauseGroupLeased); f != nil {
		named = f.Message.ID.Message
	}
	for number, x := range e.leases {
		if number == named {
			continue
		}
		sinceMs := e.leasedSinceMs(&x)
		ifOld := severeIf(x.dueMs-sinceMs >= longLeaseMs, SeverityNotice)
		if neverExpires := x.dueMs == 0; neverExpires || e.isStalled() && x.dueMs-sinceMs > blockingLeaseMs {
			ifOld = SeverityWarning
		}
		e.note(Finding{Cause: CauseLeased, Severity: e.severityOfLease(&x, ifOld), Count: e.stats.Pending, SinceMs: sinceMs, Message: e.example(number, x)})
	}
}

func (e *examination) checkProgress() {
	if e.stats.UnackedMs >= patienceMs {
		e.note(Finding{Cause: CauseUnacked, Severity: SeverityWarning, SinceMs: e.q.lastReceiveMs - e.stats.UnackedMs})
	}
	if starving := e.stats.Starving; starving.PostponedMs > 0 {
		e.note(Finding{Cause: CauseDebounced, Severity: SeverityWarning, Name: starving.Group, Tenant: starving.Tenant, SinceMs: e.nowMs - starving.PostponedMs})
	}
}

func (e *examination) checkDelays() {
	if e.stats.Delayed == 0 {
		return
	}
	store := &e.q.messages
	for _, index := range [...]*waitingIndex{&store.ready, &store.queued, &store.namedReady} {
		for number, x := range e.delayed(index) {
			isLong := x.dueMs-cmp.Or(x.firstReceivedMs, x.createdAtMs) >= patienceMs
			f := Finding{Cause: CauseDelayed, Severity: severeIf(isLong, SeverityNotice), Count: e.stats.Delayed, Message: e.example(number, x)}
			if x.suspicion > 0 {
				f.Cause = CauseSuspect
				f.Severity = severeIf(isLong, SeverityWarning)
			} else if x.firstReceivedMs != 0 {
				f.Cause = CauseRetrying
			}
			if named := e.finding(CauseGroupDelayed); named == nil || named.Message.ID != f.Message.ID {
				e.note(f)
			}
		}
	}
}

// checkDeadLetters looks at the first and the last message that has an origin. A redriven message is back at its origin.
func (e *examination) checkDeadLetters() {
	first, some := e.q.origins.MinKey()
	if !some {
		return
	}
	last, _ := e.q.origins.MaxKey()
	for _, number := range [...]uint64{first.First, last.First} {
		if origin := e.q.origin(number); origin.Queue != e.q.name {
			isParked := origin.DeadLettered || !e.hasConsumer()
			e.note(Finding{Cause: CauseDeadLetters, Severity: severeIf(isParked, SeverityWarning), Count: uint64(e.q.origins.Len())})
		}
	}
}

func (e *examination) checkTenants() {
	q := e.q
	limit := uint64(q.settings.TenantConcurrency)
	if limit == 0 {
		return
	}
	note := func(name string, t turn) {
		if t.atMs <= e.nowMs {
			e.note(Finding{Cause: CauseTenantLimit, Severity: severeIf(e.lasted(t.atMs), SeverityWarning), Name: name, Count: t.load, SinceMs: t.atMs})
		}
	}
	if unnamed, _ := q.unnamedTurn(); unnamed.number != 0 && q.limited(unnamed.load) {
		note("", unnamed)
	}
	var row [3]uint64
	limited := q.tenants.turns.Seek(table.Key{First: limit})
	for range examined {
		if _, more := limited.Next(&row); !more {
			return
		}
		x, _ := q.messages.get(row[2])
		note(q.tenants.name(x.tenant), turn{row[0], int64(row[1]), row[2]})
	}
}

// hasConsumer allows for a rate limit, which can turn every consumer away for its interval.
func (e *examination) hasConsumer() bool {
	intervalMs := wholeMs(int64(e.q.settings.RecvRateLimit.IntervalMicros))
	return e.stats.Pending > 0 || !e.lasted(e.q.lastReceiveMs+intervalMs)
}

// checkReady explains the messages that only the rate limit or the consumers keep waiting.
func (e *examination) checkReady() {
	q := e.q
	ready := q.withinTenantLimit(e.nowMs)
	if ready == 0 || e.stats.DeliverableSinceMs == 0 {
		return
	}
	f := Finding{Cause: CauseBusyConsumers, Count: uint64(ready), SinceMs: e.stats.DeliverableSinceMs}
	if q.settings.TenantConcurrency > 0 { // The message that has waited longest may belong to a tenant at its limit.
		f.SinceMs = max(f.SinceMs, e.stats.QuietSinceMs)
	}
	isStalled := e.lasted(q.lastReceiveMs)
	f.Severity = severeIf(e.lasted(f.SinceMs), max(SeverityNotice, severeIf(isStalled, SeverityWarning)))
	tokens := q.tokens(e.nowMs)
	switch {
	case tokens < ready && tokens <= int(q.settings.RecvRateLimit.Burst/2):
		_, waitMicros := q.allowance(e.nowMs)
		f.Cause = CauseRateLimit
		f.UntilMs = e.nowMs + wholeMs(waitMicros)
	case e.hasConsumer():
		if lease := e.finding(CauseLeased); isStalled && lease != nil && lease.Severity == SeverityWarning {
			f.Severity = SeverityNormal // The lease is no sign of a consumer that is merely busy.
		}
		e.checkPriorities(f)
	case e.finding(CauseDeadLetters) != nil:
		return // Dead letters need no consumer.
	default:
		f.Cause = CauseNoConsumer
	}
	e.note(f)
}

// checkPriorities adds to the finding about busy consumers, if more urgent messages pass the one that has waited longest.
func (e *examination) checkPriorities(busy Finding) {
	if e.q.prioritized == 0 {
		return
	}
	first, _ := e.q.firstReady()
	x, _ := e.q.messages.get(first.number)
	if urgent, _ := e.q.mostUrgent(first.number, x, e.nowMs); urgent != first.number {
		e.note(Finding{
			Cause: CausePriorities, Severity: min(busy.Severity, SeverityNotice),
			Count: uint64(e.q.prioritized), SinceMs: first.atMs, Message: e.example(first.number, x),
		})
	}
}
