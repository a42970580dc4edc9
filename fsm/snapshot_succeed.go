package fsm

import "slices"

// Gap is a range [From, To) of message numbers that a queue skipped when it was restored into a new
// cluster. The previous cluster may have issued some of these numbers, but this cluster does not know what
// became of those messages.
type Gap struct{ From, To uint64 }

// issued reports whether the queue is known to have had a message with this number. It reports false for
// the numbers that a restore skipped (see [Gap]).
func (q *queue) issued(number uint64) bool {
	inGap := func(g Gap) bool { return g.From <= number && number < g.To }
	return number > 0 && number < q.nextMessage && !slices.ContainsFunc(q.gaps, inGap)
}

// successionGap is the minimum count of queue and message numbers that a restored cluster skips, so that
// it reuses none that the old cluster issued after the backup was taken. The old cluster cannot have
// issued nearly that many since then. [gapOf] returns the actual count, which is a multiple of
// successionGap.
const successionGap = 1_000_000_000

// gapOf returns how many queue and message numbers a restored cluster skips, so that it reuses none that
// the old cluster issued. The amount depends on the new cluster's id, so that two clusters that are
// restored from the same backup issue different numbers.
func gapOf(clusterID string) uint64 {
	return successionGap * (1 + uint64(digest(5).text(clusterID))%10_000)
}

// Succeed prepares the state of an old cluster for use by a new cluster, after a restore from a backup or
// a recovery from quorum loss. The old cluster may have continued beyond this state. The ids and message
// tokens that the old cluster gave to clients must not get a different meaning in the new cluster.
//
// The new secret invalidates all tokens and changes the uids of queues and topics. All leases end, because
// no consumer can ack or nack with an invalid token, but this does not count as a retry. The counters that
// number queues, messages, publishes, subscriptions and document versions each skip far ahead, to avoid
// the numbers that the old cluster may have used since.
func (m *Machine) Succeed(clusterID string, secret Secret) {
	m.clusterID, m.secret = clusterID, secret
	// Forget the records that recognize a repeated ack, nack, receive or similar request, because their leases
	// are now invalid.
	m.receipts = newReceipts()
	m.calls = newCalls() // The old cluster may have stored more of their messages. Its tickets are not valid here.
	gap := gapOf(clusterID)
	m.nextQueue += gap
	// The revision counts changes to stored configurations. Leave it at 0 if it is 0, because a nonzero
	// revision requires snapshot format 2, which the oldest nodes cannot read.
	if m.revision > 0 {
		m.revision += gap
	}
	for _, number := range m.queues.Keys() {
		q, _ := m.queues.Get(number)
		sp, _ := m.spools.Get(q.spool)
		sp, q = m.ownSpool(sp), m.own(q)
		q.uid = m.newUID(number)
		if q.topic != nil {
			q.topic.lastRevision += gap
		} else {
			q.gaps = append(slices.Clip(q.gaps), Gap{q.nextMessage, q.nextMessage + gap})
		}
		q.nextMessage += gap
		if q.topic != nil && m.rules >= WiderSearches {
			q.topic.completeFrom = q.nextMessage // The skipped numbers may be publishes that the restore has lost.
		}
		for i := q.jobs.next(); i >= 0; i = q.jobs.next() {
			j := q.jobs.all[i]
			j.end(JobStopped, m.nowMs) // Stop the job, because the operator may be restoring the backup to get back messages that the job removed.
			q.jobs.update(i, j)
		}
		for _, leases := range [...]*timeline{&q.pending, &q.sheltered} {
			for lease, ok := leases.Min(); ok; lease, ok = leases.Min() {
				x, _ := q.messages.get(lease.number)
				q.change(lease.number, x, x.returned(m.nowMs))
			}
		}
		m.done(sp, q)
	}
}
