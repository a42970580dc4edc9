package fsm

// A raise of retention is often the repair of a mistake, so it must not wait for overdue expiries while the short
// retention deletes further messages. It applies at once, and the queue remembers which messages had expired before.

// Raise is a raise of retention whose overdue expiries the sweep has yet to apply. The zero value is no raise.
type Raise struct {
	AtMs     int64
	FormerMs int64 // the retention before it
}

func (r Raise) pending() bool { return r != Raise{} }

func (r Raise) valid(retentionMs, nowMs int64) bool {
	return !r.pending() || 0 < r.FormerMs && r.FormerMs < retentionMs && r.AtMs <= nowMs
}

func (r Raise) digest() uint64 {
	return uint64(digest(71).word(uint64(r.AtMs)).word(uint64(r.FormerMs)))
}

// firstSavedMs returns the earliest start of a retention that had not ended before the raise.
func (r Raise) firstSavedMs() int64 {
	if !r.pending() {
		return 0
	}
	return r.AtMs - r.FormerMs + 1
}

// retentionEndAfter returns when a retention that starts at startMs ends. A later start never ends earlier.
func (q *queue) retentionEndAfter(startMs int64) int64 {
	switch {
	case startMs < q.raise.firstSavedMs():
		return startMs + q.raise.FormerMs
	case q.retentionMs == never:
		return never
	}
	return startMs + q.retentionMs
}

// canRaise reports whether the queue can take a longer retention before its overdue expiries are applied. It can
// remember only one raise.
func (q *queue) canRaise() bool { return q.rules >= BoundedWork && !q.raise.pending() }

// raisesAtOnce reports whether new settings change expiry only by a raise that the queue can take now.
func (q *queue) raisesAtOnce(next Settings) bool {
	raises := spanMs(next.RetentionSeconds) > spanMs(q.settings.RetentionSeconds)
	next.RetentionSeconds = q.settings.RetentionSeconds
	return raises && !q.changesExpiry(next) && q.canRaise()
}

// raisesLimitAtOnce is like [queue.raisesAtOnce] for a spool's limit on retention.
func (m *Machine) raisesLimitAtOnce(sp *spool, limit uint32) bool {
	if raises := spanMs(limit) > spanMs(sp.quotas.MaxRetentionSeconds); !raises || m.rules < BoundedWork {
		return false
	}
	for _, number := range sp.queues.Values() {
		if q, _ := m.queues.Get(number); !q.canRaise() || q.keepsResults() {
			return false
		}
	}
	return true
}

// setRetention changes the effective retention. Unless that is a raise that [queue.canRaise] allows, the caller must
// have applied the overdue expiries.
func (q *queue) setRetention(retentionMs, nowMs int64) {
	if retentionMs > q.retentionMs && q.canRaise() && q.nextDue().atMs <= nowMs {
		q.raise = Raise{AtMs: nowMs, FormerMs: q.retentionMs}
	}
	q.retentionMs = retentionMs
}

// finishRaise forgets a raise once the expiries before it have been applied.
func (q *queue) finishRaise() {
	if q.raise.pending() && !q.restart.pending() && q.nextDue().atMs > q.raise.AtMs {
		q.raise = Raise{}
	}
}
