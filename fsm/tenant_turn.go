package fsm

import (
	"iter"

	"github.com/spoolraft/spoolraft/fsm/internal/table"
)

// This file finds the tenants that a receive may serve: those that have a visible message and are below
// the lease limit. The scheduler in tenant_scheduler.go chooses among them.

// turn is a tenant's position among the tenants that have a candidate. In [tenants.line], its time is
// the [Share.rank].
type turn struct {
	load   uint64 // the number of the tenant's leases
	atMs   int64  // when the tenant's next message became ready or the tenant last got a lease, whichever is later
	number uint64 // the number of the message that the tenant would be given next
}

func (t turn) key() table.Key {
	return table.Key{First: t.load, Second: uint64(t.atMs), Third: t.number}
}

func (t turn) digest() uint64 {
	return uint64(digest(51).word(t.load).word(uint64(t.atMs)).word(t.number))
}

// takesTurns reports whether a receive must choose among tenants or check the lease limit per tenant.
func (q *queue) takesTurns() bool { return q.tenants.len() > 0 || q.settings.TenantConcurrency > 0 }

// limited reports whether a tenant that holds this many leases has reached [Settings.TenantConcurrency].
func (q *queue) limited(load uint64) bool {
	return q.settings.TenantConcurrency > 0 && load >= uint64(q.settings.TenantConcurrency)
}

// load returns the number of a tenant's leases. It includes leases that are past their deadline but have
// not been removed yet.
func (q *queue) load(id tenantID) uint64 {
	if id == 0 {
		return q.leaseCount() - q.tenants.pending
	}
	return q.tenants.get(id).pending
}

// unnamedTurn treats the messages without a tenant as one unnamed tenant, and returns that tenant's
// position in the order in which tenants get the next lease. It reports false if that tenant has no
// message to offer, or has reached the lease limit per tenant.
func (q *queue) unnamedTurn() (turn, bool) {
	first, ok := q.firstUnnamed()
	t := turn{q.load(0), max(first.atMs, q.unnamedGrantMs), first.number}
	return t, ok && !q.limited(t.load)
}

// firstOfEachLoad groups a table's turns by their number of leases, and yields the first of each group. It
// starts with the fewest leases, and stops at the first group that has reached the lease limit.
//
// The loop is short: with n leases in total, there are at most √(2n) + 1 groups.
func (q *queue) firstOfEachLoad(turns *table.Table[[3]uint64, struct{}]) iter.Seq[turn] {
	return func(yield func(turn) bool) {
		for k, ok := turns.MinKey(); ok && !q.limited(k.First) && yield(turn{k.First, int64(k.Second), k.Third}); {
			k, ok = turns.Ceiling(table.Key{First: k.First + 1})
		}
	}
}

// applyOverdue expires all leases and messages whose deadlines have passed, because each expiry can change
// a tenant's number of leases or its next message. It subtracts one from *work for each expiry. It reports
// false if *work reaches zero, in which case some expiries may still be overdue.
func (q *queue) applyOverdue(nowMs int64, work *int) bool {
	for ; *work > 0; *work-- {
		if lease, ok := q.leases.Min(); ok && lease.atMs <= nowMs {
			q.live(lease.number, nowMs)
		} else if number, x, ok := q.firstToExpire(); ok && q.gone(x, nowMs) {
			q.expireMessage(number, x, nowMs)
		} else {
			return true
		}
	}
	return false
}

// hasFreeSlot reports whether [Settings.TenantConcurrency] allows a tenant another lease. It first applies
// the queue's overdue expiries, which can change the tenant's number of leases. It reports false if it
// reaches the limit on that work, because the number may then be out of date.
func (m *Machine) hasFreeSlot(sp *spool, q *queue, id tenantID) bool {
	if q.settings.TenantConcurrency == 0 {
		return true
	}
	current := q.applyOverdue(m.nowMs, m.workOfReceive())
	m.done(sp, q)
	return current && !q.limited(q.load(id))
}

// grantable returns how many receives could succeed now, ignoring overdue expiries. If no receive could
// succeed, firstMs is the earliest time at which one can.
//
// If the queue limits the leases per tenant, the count is a lower bound, because an exact count would have
// to visit every tenant. Instead, grantable groups the tenants that could get a lease now by how many
// leases they hold. It visits only the tenant that is next in line in each group, and counts all the
// leases that this tenant could get. Every other tenant counts as one lease, although it might get more.
// Messages without a tenant are counted separately.
func (q *queue) grantable(nowMs int64) (count int, firstMs int64) {
	firstMs = never
	limit := uint64(q.settings.TenantConcurrency)
	if limit == 0 {
		if count = q.deliverable(nowMs); count == 0 {
			if first, ok := q.firstReady(); ok {
				firstMs = first.atMs
			}
		}
		return count, firstMs
	}
	if t, ok := q.unnamedTurn(); ok {
		count, firstMs = min(q.deliverableUnnamed(nowMs), int(limit-t.load)), t.atMs
	}
	turns := &q.tenants.turns
	for t := range q.firstOfEachLoad(turns) {
		if firstMs = min(firstMs, t.atMs); t.atMs <= nowMs {
			x, _ := q.messages.get(t.number)
			others := turns.Rank(table.Key{First: t.load, Second: uint64(nowMs) + 1}) - turns.Rank(t.key()) - 1
			count += min(q.tenants.visible(x.tenant, nowMs), int(limit-t.load)) + others
		}
	}
	return count, firstMs
}

// quietSinceMs finds the longest-waiting tenant that has a visible message and a free slot, and returns the
// time at which that tenant began to wait for its next lease. It returns 0 if there is no such tenant, or
// if no message in the queue has a tenant.
func (q *queue) quietSinceMs(nowMs int64) int64 {
	if t, ok := q.longestWaiting(nowMs, false, anyLoad); ok && q.tenants.len() > 0 {
		return t.atMs
	}
	return 0
}
