package fsm

import (
	"iter"
	"math"

	"github.com/spoolraft/spoolraft/fsm/internal/table"
)

// This file decides which tenant a receive serves, by start-time fair queuing with a bound on the wait.
// TENANTS.md explains the rule.

const (
	waitTurns    = 64 // One turn in this many goes to the tenant that has waited longest.
	spareTurns   = 8  // One turn in this many can give the last slot to a tenant that may be hanging; see [queue.canSpare].
	joinsPerTurn = 16 // This bounds the work of a turn after many tenants have become ready at once.
)

// anyLoad is the bound on leases that excludes no tenant.
const anyLoad = math.MaxUint64

// grounds says why a tenant gets a lease.
type grounds uint8

const (
	byGroup   grounds = iota // The lease continues a run of one ordered group.
	byService                // The tenant has had the least service.
	byWait                   // The tenant has waited longest.
	byPurge                  // The tenant whose turn it is has only purged messages to offer; see [queue.nextBesidePurges].
)

// nextInTurn returns the next message of the tenant that gets the next lease. It takes the place of
// [queue.nextVisible] in a queue that has named tenants or a lease limit per tenant. The caller must have
// applied all overdue expiries. If an unanswered lease may be a running job, wary is set. If the receive has
// room for no further message, last is set.
func (q *queue) nextInTurn(nowMs int64, wary, last bool) (number uint64, why grounds, ok bool) {
	if !q.sharesService() {
		t, ok := q.leastLoaded(nowMs)
		return t.number, byService, ok
	}
	q.admit(nowMs)
	t, why, ok := q.choose(nowMs, wary, anyLoad)
	mayTakeLastSlot := q.rules >= SpareSlots && wary && last && t.load > 0
	if mayTakeLastSlot && !q.canSpare(t) {
		if other, why, ok := q.choose(nowMs, wary, 0); ok {
			return other.number, why, true
		}
	}
	return t.number, why, ok
}

// choose selects among the eligible tenants that have at most maxLoad leases.
func (q *queue) choose(nowMs int64, wary bool, maxLoad uint64) (t turn, why grounds, ok bool) {
	if q.schedule.Turns%waitTurns == waitTurns-1 {
		if t, ok = q.longestWaiting(nowMs, !q.rateIsScarce(nowMs), maxLoad); ok {
			return t, byWait, true
		}
	}
	switch {
	case !wary:
		t, ok = q.leastServedOfAll()
	case q.rules >= SpareSlots:
		t, ok = q.leastServed(maxLoad)
	default:
		t, ok = q.leastPenalized(nowMs)
	}
	if ok {
		return t, byService, true
	}
	t, ok = q.longestWaiting(nowMs, false, maxLoad) // Any eligible tenant has yet to join the line.
	return t, byWait, ok
}

// canSpare reports whether a tenant that has leases may go before those that have none. That takes a sign of
// another consumer that serves them: the lease that one of them got last is still running. A tenant that has
// finished no job since its latest grant may be hanging, and so gets only a few such turns.
func (q *queue) canSpare(t turn) bool {
	if q.shareOf(t.number).Unanswered > 0 && q.schedule.Turns%spareTurns != spareTurns-1 {
		return false
	}
	opener, stored := q.messages.get(q.schedule.Opener)
	next, _ := q.messages.get(t.number)
	return stored && opener.state == StatePending && opener.tenant != next.tenant
}

// admit lets the tenants whose next message has become visible join the line.
func (q *queue) admit(nowMs int64) {
	if first, ok := q.firstUnnamed(); ok && first.atMs <= nowMs && !q.schedule.Unnamed.inLine(first.atMs) {
		q.join(0, nowMs)
	}
	for range joinsPerTurn {
		first, ok := q.tenants.arrivals.Min()
		if !ok || first.atMs > nowMs {
			return
		}
		x, _ := q.messages.get(first.number)
		q.join(x.tenant, nowMs)
	}
}

// frontOfLine yields the first named tenant in line for each number of leases below the limit, and then the
// unnamed tenant. The time of a turn is the tenant's [Share.rank].
func (q *queue) frontOfLine() iter.Seq[turn] {
	return func(yield func(turn) bool) {
		for t := range q.firstOfEachLoad(&q.tenants.line) {
			if !yield(t) {
				return
			}
		}
		share, load := q.schedule.Unnamed, q.load(0)
		if first, ok := q.firstUnnamed(); ok && share.inLine(first.atMs) && !q.limited(load) {
			yield(turn{load, share.rank(load, q.rules), first.number})
		}
	}
}

// leastServed returns the tenant in line with the earliest virtual time, among those with at most maxLoad
// leases. A stalled tenant competes only if it comes first by its number of leases and its rank.
func (q *queue) leastServed(maxLoad uint64) (best turn, found bool) {
	var first, firstRunning turn
	running := false
	for t := range q.frontOfLine() {
		if t.load > maxLoad {
			continue
		}
		if !found || t.key().Less(first.key()) {
			first, found = t, true
		}
		if t.atMs < stalledRank && (!running || t.before(firstRunning)) {
			firstRunning, running = t, true
		}
	}
	if first.atMs %= stalledRank; running && firstRunning.before(first) {
		return firstRunning, true
	}
	return first, found
}

// leastServedOfAll returns the tenant in line with the earliest virtual time, even if it was stalled before
// the queue recognized its lone consumer.
func (q *queue) leastServedOfAll() (best turn, found bool) {
	consider := func(t turn) {
		if t.atMs %= stalledRank; !found || t.before(best) {
			best, found = t, true
		}
	}
	for t := range q.frontOfLine() {
		consider(t)
		if k, ok := q.tenants.line.Ceiling(table.Key{First: t.load, Second: stalledRank}); ok && k.First == t.load {
			consider(turn{k.First, int64(k.Second), k.Third})
		}
	}
	return best, found
}

// before orders turns by their time, then by the number of leases, and then by message.
func (t turn) before(other turn) bool {
	return t.atMs < other.atMs || t.atMs == other.atMs && t.key().Less(other.key())
}

// longestWaiting returns the eligible tenant with at most maxLoad leases that has gone longest without a grant.
// If patient is set, a tenant with n leases counts only after n² seconds, so that slow jobs do not collect
// consumers by waiting.
func (q *queue) longestWaiting(nowMs int64, patient bool, maxLoad uint64) (best turn, found bool) {
	consider := func(t turn) {
		due := t.atMs <= nowMs && (!patient || uint64(nowMs-t.atMs)/1000 >= t.load*t.load)
		longest := !found || lessTimed(timed{t.atMs, t.number}, timed{best.atMs, best.number})
		if due && longest && t.load <= maxLoad {
			best, found = t, true
		}
	}
	for t := range q.firstOfEachLoad(&q.tenants.turns) {
		consider(t)
	}
	if t, ok := q.unnamedTurn(); ok {
		consider(t)
	}
	return best, found
}

// Schedule is the state of a queue's scheduler, apart from the shares of named tenants. It changes only
// while the queue has named tenants.
type Schedule struct {
	VirtualMs int64  // the latest virtual time at which a job has started
	JobMs     int64  // what a recent lease cost at its end, which is the estimate for a newcomer
	Turns     uint64 // how often a tenant was selected
	// PaceMicros is when the grants so far would have ended at half the rate limit; see [queue.rateIsScarce].
	PaceMicros int64
	Unnamed    Share // the share of the messages without a tenant
	// Opener is the message that was last granted to a tenant without leases, from log version [SpareSlots] on.
	Opener uint64
	// Consumers decides whether the rules for hanging jobs apply.
	Consumers Consumers
}

func (s *Schedule) digest() uint64 {
	d := digest(53).word(uint64(s.VirtualMs)).word(uint64(s.JobMs)).word(s.Turns).word(uint64(s.PaceMicros)).word(s.Unnamed.digest(""))
	if s.Opener != 0 {
		d = d.word(s.Opener)
	}
	if s.Consumers != (Consumers{}) {
		d = d.word(s.Consumers.digest())
	}
	return uint64(d)
}
