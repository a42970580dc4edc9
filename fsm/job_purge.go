package fsm

import (
	"slices"

	"github.com/spoolraft/spoolraft/fsm/internal/table"
)

// From log version [PromptPurges] on, a purge holds from the moment at which it is opened, although its scan
// reaches each message only later. A command that is about to deliver, move or settle a message first calls
// [queue.discardIfPurged]. Other jobs need not, because they wait until no purge is running.

// purges reports whether the job is a running purge.
func (j *Job) purges() bool { return j.Status == JobRunning && j.Action == ActionDiscard }

// saves reports whether the job is running, and may take messages out of the reach of a later purge.
func (j *Job) saves() bool { return j.Status == JobRunning && j.Action != ActionDiscard }

// purgeWork limits how many purged messages the receives in one log entry discard. Beyond it, they serve the other tenants.
const purgeWork = 1_000

// purgeOf returns the index of a running purge that selects a message. The message x must be up to date, as from [queue.live].
func (q *queue) purgeOf(number uint64, x message) (index int, ok bool) {
	if len(q.jobs.purges) == 0 || q.rules < PromptPurges {
		return 0, false
	}
	for _, tenant := range [...]string{q.tenants.name(x.tenant), ""} {
		for _, i := range q.jobs.purges[tenant] {
			j := q.jobs.all[i]
			inRange := j.Range.First <= number && number <= j.AsOf.Last.Message
			if inRange && j.takes(x) && q.hasReasonOf(&j, number, x) {
				return i, true
			}
		}
	}
	return 0, false
}

func (q *queue) isPurged(number uint64, x message) bool {
	_, ok := q.purgeOf(number, x)
	return ok
}

// discardIfPurged discards a message if a running purge selects it, and reports whether it did.
func (q *queue) discardIfPurged(number uint64, x message, nowMs int64) bool {
	i, ok := q.purgeOf(number, x)
	if !ok {
		return false
	}
	j := q.jobs.all[i]
	q.discardFor(&j, number, x, nowMs)
	q.jobs.update(i, j)
	return true
}

// nextBesidePurges returns the next message of an eligible tenant whose next message is not purged. It prefers the
// fewest leases, and then the longest wait. It passes over at most one tenant for each running purge.
func (q *queue) nextBesidePurges(nowMs int64) (number uint64, ok bool) {
	if len(q.jobs.purges[""]) > 0 { // Such a purge can select the next message of every tenant.
		return 0, false
	}
	unnamed, unnamedWaits := q.unnamedTurn()
	unnamedWaits = unnamedWaits && unnamed.atMs <= nowMs
	for k, more := q.tenants.turns.MinKey(); more && !q.limited(k.First); {
		named := turn{k.First, int64(k.Second), k.Third}
		x, _ := q.messages.get(named.number)
		switch {
		case unnamedWaits && unnamed.key().Less(k):
			return unnamed.number, true
		case named.atMs > nowMs:
			k, more = q.tenants.turns.Ceiling(table.Key{First: k.First + 1})
		case q.isPurged(named.number, x):
			k, more = q.tenants.turns.Ceiling(table.Key{First: k.First, Second: k.Second, Third: k.Third + 1})
		default:
			return named.number, true
		}
	}
	return unnamed.number, unnamedWaits
}

// discardFor discards one message of the purge j.
func (q *queue) discardFor(j *Job, number uint64, x message, nowMs int64) {
	q.remove(number, x, departure{how: EndedDiscarded, atMs: nowMs, purged: true})
	q.totals.Discarded++
	j.Done++
}

// discardPurgedLeases keeps the retry of a receive from delivering what has been purged since its first attempt.
func (m *Machine) discardPurgedLeases(sp *spool, q *queue, key Fingerprint) {
	if len(q.jobs.purges) == 0 || m.rules < PromptPurges {
		return
	}
	var numbers []uint64
	for number := range q.leasedUnder(key, m.nowMs) {
		numbers = append(numbers, number)
	}
	for _, number := range numbers {
		x, _, _ := q.live(number, m.nowMs)
		q.discardIfPurged(number, x, m.nowMs)
	}
	m.done(sp, q)
}

// nextPurge returns the index of the running purge whose last turn is longest ago, or -1.
func (s *jobs) nextPurge() int {
	next := -1
	for i := range s.all {
		if j := &s.all[i]; j.purges() && (next < 0 || j.CreditAtMs < s.all[next].CreditAtMs) {
			next = i
		}
	}
	return next
}

// indexPurges rebuilds s.purges.
func (s *jobs) indexPurges() {
	s.purges = map[string][]int{}
	for i := range s.all {
		if j := &s.all[i]; j.purges() {
			s.purges[j.Tenant] = append(s.purges[j.Tenant], i)
		}
	}
}

// endangers reports whether j is a purge for all tenants that would overtake one of the earlier jobs, and so
// discard messages that this job was to save. A tenant's purge may do that, because it deletes a customer.
func (j *Job) endangers(earlier []Job) bool {
	return j.purges() && j.Tenant == "" && slices.ContainsFunc(earlier, func(other Job) bool { return other.saves() })
}

// stopEndangering stops the purges that [PromptPurges] would have refused. They were opened to run after the others.
func (s *jobs) stopEndangering(nowMs int64) {
	for i, j := range s.all {
		if j.endangers(s.all[:i]) {
			j.end(JobStopped, nowMs)
			s.update(i, j)
		}
	}
}
