package fsm

import (
	"math"
	"slices"
)

// SetSweepLimit sets how many overdue expiries the machine applies (sweeps) at the start of each batch: at
// most n, plus a few for each command in the batch. A large negative n disables the sweep, so that a test
// can check that results do not depend on sweeping.
func SetSweepLimit(m *Machine, n int) { m.sweepBase = n }

// SetCatchUpLimit sets how many overdue expiries the commands of one batch may wait for.
func SetCatchUpLimit(m *Machine, n int) { m.catchUpLimit = n }

// SetReceiveLimit sets how many overdue expiries a receive or a move may apply while it looks for messages.
func SetReceiveLimit(m *Machine, n int) { m.receiveLimit = n }

// LimitCalls sets the size of the table of calls.
func LimitCalls(m *Machine, size int) { m.calls.maxSize = size }

// ReceiveRanOutOfWork reports whether the receives of the last batch reached that limit.
func ReceiveRanOutOfWork(m *Machine) bool { return m.receiveWork <= 0 }

// FinishRaisesUnderLeases sweeps each queue that has both a pending [Raise] and a sheltered lease. The end of
// such a lease depends on the progress of the sweep, as DESIGN.md says.
func FinishRaisesUnderLeases(m *Machine) {
	for _, q := range m.queues.Values() {
		if q.raise.pending() && q.sheltered.Len() > 0 {
			m.sweepQueue(q.number, math.MaxInt)
		}
	}
}

// NewSealer returns a sealer with a known secret.
func NewSealer(s Secret) Sealer { return Sealer{s} }

// ExhaustTenantIDs advances the tenant id counter of a queue in the default spool, so that only one id is
// left before the counter wraps around.
func ExhaustTenantIDs(m *Machine, queue string) {
	q, _ := m.peek(DefaultSpool, queue, m.nowMs)
	q.tenants.lastID = math.MaxUint32 - 1
}

// FinishOverdue applies all overdue expiries and restarts of retention, and returns their number.
func FinishOverdue(m *Machine) int { return math.MaxInt - m.sweep(math.MaxInt) }

// HasRaise reports whether any queue has a pending [Raise].
func HasRaise(m *Machine) bool {
	return slices.ContainsFunc(m.queues.Values(), func(q *queue) bool { return q.raise.pending() })
}

// NextWork is like [Machine.NextTasks], but returns only an [OpWork] command, and ignores the job's rate limit.
func NextWork(m *Machine, after uint64) (work Command, number uint64, ok bool) {
	number = m.nextWorking(after, func(q *queue) bool {
		if ok = q.jobs.running > 0; ok {
			work = Command{Op: OpWork, Spool: q.spool, Queue: q.name}
		}
		return ok
	})
	return work, number, ok
}

// StatusAfterSweep returns the method Status of an image, after it has applied the image's overdue expiries.
func StatusAfterSweep(i *Image) func(spool string, ref Ref) Status {
	i.m.nowMs = i.dueMs
	i.m.sweep(math.MaxInt)
	return i.m.Status
}

// WithoutPlace returns a loaded status without its record of where the output is stored.
func WithoutPlace(s Status) Status {
	s.outputID = MessageID{}
	return s
}
