package fsm

// This file has the rule for hanging jobs of log version [FairShares], which [SpareSlots] has replaced.

// penaltyMs sets back a tenant that ends none of its leases.
func (s Share) penaltyMs(load uint64) int64 {
	n := int64(min(s.Unanswered, load))
	return grantCostMs * n * n * n * n
}

// hangs reports whether four of a tenant's latest jobs have all run for over twice their usual time.
func (s Share) hangs(load uint64, nowMs int64) bool {
	return min(s.Unanswered, load) >= 4 && nowMs-s.JoinedMs > 2*(grantCostMs+s.JobMs)
}

// leastPenalized takes the place of [queue.leastServed].
func (q *queue) leastPenalized(nowMs int64) (best turn, found bool) {
	for t := range q.frontOfLine() {
		if !found {
			best, found = t, true
			continue
		}
		if t.key().Less(best.key()) {
			best, t = t, best
		}
		// Only the penalty of t counts, which has at least as many leases. Otherwise a tenant with quick jobs
		// that are received in large batches would lose its consumers to one that already has more.
		if t.atMs < best.atMs && t.atMs < q.shareOf(best.number).startMs(best.load) && !q.shareOf(t.number).hangs(t.load, nowMs) {
			best = t
		}
	}
	return best, found
}

// leastLoaded returns the eligible tenant with the fewest leases, which gets the next lease before log
// version [FairShares]. Ties go to the earliest atMs, and then to the lowest message number.
func (q *queue) leastLoaded(nowMs int64) (turn, bool) {
	unnamed, ok := q.unnamedTurn()
	ok = ok && unnamed.atMs <= nowMs
	for named := range q.firstOfEachLoad(&q.tenants.turns) {
		if named.atMs > nowMs {
			continue
		}
		if !ok || named.key().Less(unnamed.key()) {
			return named, true
		}
		break
	}
	return unnamed, ok
}
