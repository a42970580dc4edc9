package fsm

// This file accounts for the service that tenants get, in milliseconds of lease time. The scheduler in
// tenant_scheduler.go orders tenants by it. TENANTS.md explains both.

const (
	grantCostMs = 10        // what a lease costs when it is granted, and the least that it costs in all
	maxJobMs    = 3_600_000 // the most that a lease costs beyond that
	creditJobs  = 4         // how many jobs a tenant that fell behind may catch up
	// stallsAfter is how many grants without a settlement make a tenant stalled; see [Share.stalled].
	stallsAfter = 2
	// maxUnanswered is where the count of those grants ends.
	maxUnanswered = 8
	// stalledRank puts a tenant behind those that are not stalled, whatever their virtual time.
	stalledRank = 1 << 62
)

// Share is a tenant's account with its queue's scheduler. It is zero before log version [FairShares].
type Share struct {
	ServiceMs  int64  // the tenant's virtual time without the estimate for its live leases; may be negative
	JobMs      int64  // a moving average of what its leases cost at their end
	JoinedMs   int64  // when it last joined the line or got a lease
	Unanswered uint64 // its grants since a consumer ended one of its leases
}

// startMs returns the virtual time at which the next job of a tenant with this many leases starts.
func (s Share) startMs(load uint64) int64 { return max(0, s.ServiceMs+int64(load)*s.JobMs) }

func (s *Share) setStart(load uint64, ms int64) { s.ServiceMs = ms - int64(load)*s.JobMs }

// stalled reports whether a tenant keeps getting leases and ends none. A job's length is known only at its
// end, so one whose jobs begin to hang would otherwise take the consumers at the price of its earlier jobs.
func (s Share) stalled(load uint64) bool { return min(s.Unanswered, load) >= stallsAfter }

// rank orders the tenants that have equally many leases.
func (s Share) rank(load uint64, rules Version) int64 {
	switch {
	case rules < SpareSlots:
		return s.startMs(load) + s.penaltyMs(load)
	case s.stalled(load):
		return s.startMs(load) + stalledRank
	}
	return s.startMs(load)
}

// inLine reports whether a tenant whose next message is ready at readyMs has joined the line for it.
func (s Share) inLine(readyMs int64) bool { return readyMs <= s.JoinedMs }

func (s Share) valid(nowMs int64) bool {
	return s.JobMs <= maxJobMs && s.JoinedMs <= nowMs && s.Unanswered <= maxUnanswered
}

func (s Share) digest(tenant string) uint64 {
	if s == (Share{}) {
		return 0
	}
	return uint64(digest(52).text(tenant).word(uint64(s.ServiceMs)).word(uint64(s.JobMs)).word(uint64(s.JoinedMs)).word(s.Unanswered))
}

// sharesService reports whether the scheduler is in use.
func (q *queue) sharesService() bool { return q.tenants.len() > 0 && q.rules >= FairShares }

// shareOf returns the share of a message's tenant.
func (q *queue) shareOf(number uint64) Share {
	if x, _ := q.messages.get(number); x.tenant != 0 {
		return q.tenants.get(x.tenant).share
	}
	return q.schedule.Unnamed
}

// changeShare replaces a tenant's share with the result of change, which also gets the number of its leases.
func (q *queue) changeShare(id tenantID, change func(s Share, load uint64) Share) {
	if id == 0 {
		q.schedule.Unnamed = change(q.schedule.Unnamed, q.load(0))
		return
	}
	was := q.tenants.get(id)
	t := was
	t.share = change(t.share, t.pending)
	q.tenants.store(&was, &t)
}

// join puts a tenant that had no visible message at the end of the current round. If it joined at the
// front, a stream of newcomers would stop virtual time and starve every tenant with a backlog.
func (q *queue) join(id tenantID, nowMs int64) {
	q.changeShare(id, func(s Share, load uint64) Share {
		startMs := max(s.startMs(load), q.schedule.VirtualMs+grantCostMs+q.schedule.JobMs)
		if s.JoinedMs == 0 {
			s.JobMs = q.schedule.JobMs
		}
		s.JoinedMs = nowMs
		s.setStart(load, startMs)
		return s
	})
}

// chargeGrant accounts for the lease that a tenant is about to get on a message. The parameter wary is as in
// [queue.nextInTurn].
func (q *queue) chargeGrant(id tenantID, number uint64, why grounds, wary bool, nowMs int64) {
	all := &q.schedule
	if q.rules >= SpareSlots && q.load(id) == 0 {
		all.Opener = number
	}
	if why != byGroup {
		all.Turns++
	}
	q.notePace(nowMs)
	waiting := q.tenants.turns.Len()
	if _, ok := q.firstUnnamed(); ok {
		waiting++
	}
	q.changeShare(id, func(s Share, load uint64) Share {
		startMs := s.startMs(load)
		switch why {
		case byService:
			all.VirtualMs = max(all.VirtualMs, startMs)
		case byWait:
			startMs = min(startMs, all.VirtualMs) // One long job costs its tenant only one long wait.
		}
		if wary {
			s.Unanswered++
		}
		s.JoinedMs, s.Unanswered = nowMs, min(s.Unanswered, load+1, maxUnanswered)
		if waiting <= 1 { // The lease is at no other tenant's expense.
			s.Unanswered = 0
		}
		if q.rateIsScarce(nowMs) {
			s.JobMs, s.Unanswered, all.JobMs = 0, 0, 0
		}
		s.setStart(load, max(startMs, all.VirtualMs-creditJobs*(grantCostMs+s.JobMs))+grantCostMs)
		return s
	})
}

// chargeJob accounts for the lease of x, which its consumer is about to end. A lease that expires is not
// charged, because its length says nothing about the work that was done.
func (q *queue) chargeJob(x *message, nowMs int64) {
	if q.forgetExpiredTenants(nowMs); !q.sharesService() || x.state != StatePending {
		return
	}
	q.noteSettlement(x, nowMs)
	q.changeShare(x.tenant, func(s Share, _ uint64) Share {
		costMs := s.JobMs // A message records only when its first lease began.
		if q.rateIsScarce(nowMs) {
			costMs = 0
		} else if x.moves == 1 {
			costMs = min(max(nowMs-x.firstReceivedMs-grantCostMs, 0), maxJobMs)
		}
		q.schedule.JobMs = min(costMs, 2*q.schedule.JobMs+grantCostMs)
		s.ServiceMs, s.JobMs, s.Unanswered = s.ServiceMs+costMs, (3*s.JobMs+costMs)/4, 0
		return s
	})
}

// forgetExpiredTenants applies a few overdue expiries. A share ends with its tenant's last message, and
// that should not depend on the progress of the sweep.
func (q *queue) forgetExpiredTenants(nowMs int64) {
	if work := 32; q.sharesService() && q.counted.dueMs <= nowMs {
		q.applyOverdue(nowMs, &work)
	}
}

// rateIsScarce reports whether the queue has lately delivered at more than half of its rate limit. Tenants
// then share deliveries instead of time.
func (q *queue) rateIsScarce(nowMs int64) bool {
	limit := q.settings.RecvRateLimit
	return limit.Burst > 0 && q.schedule.PaceMicros > nowMs*1000+limit.leadMicros()
}

func (q *queue) notePace(nowMs int64) {
	if limit := q.settings.RecvRateLimit; limit.Burst > 0 {
		lead := max(q.schedule.PaceMicros-nowMs*1000, 0) + 2*int64(limit.IntervalMicros)
		q.schedule.PaceMicros = nowMs*1000 + min(lead, 2*(limit.leadMicros()+int64(limit.IntervalMicros*limit.Burst)))
	}
}

// leadMicros is how far deliveries must be ahead of half the rate to be more than a chance cluster.
func (l RateLimit) leadMicros() int64 { return 250_000 + 3*int64(l.IntervalMicros) }
