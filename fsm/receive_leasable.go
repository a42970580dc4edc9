package fsm

import "github.com/spoolraft/spoolraft/fsm/internal/table"

// maxTenantsCounted bounds the work of [SavedQueue.Leasable].
const maxTenantsCounted = 100

// Leasable estimates how many more messages separate consumers could lease at nowMs, for autoscaling. It
// does not consider whether the spool is suspended.
//
// A rate limit allows its remaining tokens. If none is spent, the consumers are slower than the limit,
// however small its burst, so it allows at least as many leases again as there are.
func (s SavedQueue) Leasable(nowMs int64) uint64 {
	q := s.q
	if q.settings.Paused {
		return 0
	}
	allowed := max(q.tokens(nowMs), 0)
	if uint64(allowed) == q.settings.RecvRateLimit.Burst {
		allowed = max(allowed, int(q.leaseCount()))
	}
	return uint64(min(allowed, q.withinTenantLimit(nowMs)))
}

// withinTenantLimit counts the deliverable messages for which their tenants have free slots. It is exact
// for maxTenantsCounted tenants, and counts one message for each further tenant that could get a lease.
func (q *queue) withinTenantLimit(nowMs int64) (count int) {
	limit := uint64(q.settings.TenantConcurrency)
	if limit == 0 {
		return q.deliverable(nowMs)
	}
	if t, ok := q.unnamedTurn(); ok {
		count = min(q.deliverableUnnamed(nowMs), int(limit-t.load))
	}
	turns, left := &q.tenants.turns, maxTenantsCounted
	for first := range q.firstOfEachLoad(turns) {
		eligible := turns.Rank(table.Key{First: first.load, Second: uint64(nowMs) + 1}) - turns.Rank(first.key())
		var row [3]uint64
		for rows := turns.Seek(first.key()); eligible > 0 && left > 0; eligible, left = eligible-1, left-1 {
			rows.Next(&row)
			x, _ := q.messages.get(row[2])
			count += min(q.tenants.visible(x.tenant, nowMs), int(limit-first.load))
		}
		count += eligible
	}
	return count
}
