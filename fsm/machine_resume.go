package fsm

// OverlappingEntries is the log version from which a leader may propose a log entry before its previous
// entries are committed.
const OverlappingEntries Version = 27

// MaxOverlapMs is the maximum difference between the timestamps of log entries that are in flight
// together. The clients of any of those entries may have to retry after an outage, and their retries must
// still be recognized. After an outage, [OpResume] therefore restarts two periods for every entry from the
// last MaxOverlapMs before the outage: the deduplication window, and the time for which a retry of a
// request such as an ack is recognized ([RepeatWindowSeconds]).
const MaxOverlapMs = 250

// resume advances the machine's clock after an outage. The clients that sent the last entries before the
// outage could not retry while it lasted, so the outage must not count toward their deduplication windows.
// resume therefore treats the deduplication keys that those entries created as if they had been created
// now. It does the same for their [receipts], by which the machine recognizes a retry of a request such as
// an ack or a receive.
func (m *Machine) resume(c *Command) Result {
	was := m.nowMs
	if m.nowMs = max(was, c.AtMs); m.nowMs == was {
		return Result{}
	}
	fromMs := was
	if m.rules >= OverlappingEntries {
		// Also restart the deduplication windows of entries up to MaxOverlapMs older than the last entry before
		// the outage. They may have been in flight together with it, so their clients may retry too. Their keys
		// had not expired when the outage began, because every window is longer than MaxOverlapMs.
		fromMs -= MaxOverlapMs
	}
	m.receipts.restamp(fromMs, m.nowMs)
	for _, q := range m.queues.Values() {
		if q.claims.reaches(fromMs) || q.invocations.claims.reaches(fromMs) {
			sp, _ := m.spools.Get(q.spool)
			q = m.own(q)
			q.claims.restamp(fromMs, m.nowMs)
			q.invocations.claims.restamp(fromMs, m.nowMs)
			m.done(m.ownSpool(sp), q)
		}
	}
	return Result{}
}
