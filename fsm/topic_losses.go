package fsm

// This file lets a search tell a publish that was processed from one that was lost, from log version [WiderSearches]
// on. Each queue has a second trail, which names the publish of every copy that it lost. A copy that is neither
// stored nor in such a trail was acked, unless its topic says that a loss since then has no row.

func (r *TrailRow) describesLostCopies() bool { return r.How.loses() && r.To != MessageID{} }

// noteCopyEnding records the loss of a message, if it is the copy c of a publish.
func (q *queue) noteCopyEnding(number uint64, c copyOf, d departure) {
	if c.topic != nil && d.how.loses() && q.rules >= WiderSearches {
		q.lostCopies.record(number, departure{how: d.how, atMs: d.atMs, to: c.id})
	}
}

// noteMissedCopy records that a subscription of the topic t had no queue for a publish. No trail has that loss.
func (t *queue) noteMissedCopy(publish uint64) {
	if t.rules >= WiderSearches {
		t.topic.completeFrom = publish + 1
	}
}

// forgetCopyAcksThrough stops inferring acks for a publish, and for the earlier ones of its topic.
func (m *Machine) forgetCopyAcksThrough(sp *spool, publish MessageID) {
	if t, ok := m.queues.Get(publish.Queue); ok && t.topic != nil && t.topic.completeFrom <= publish.Message {
		t = m.own(t)
		t.topic.completeFrom = publish.Message + 1
		m.count(sp, t, t.counts())
	}
}

// forgetCopyAcks stops inferring acks for all publishes so far. It serves commands that drop a queue's copies
// without looking at them, and so cannot tell their topics.
func (m *Machine) forgetCopyAcks(sp *spool) {
	if m.rules < WiderSearches {
		return
	}
	for _, number := range sp.topics.Values() {
		t, _ := m.queues.Get(number)
		m.forgetCopyAcksThrough(sp, MessageID{number, t.nextMessage - 1})
	}
}

// knowsLostCopies reports whether every lost copy of a publish to the topic t has its row.
func (t *queue) knowsLostCopies(publish uint64) bool {
	return t.rules >= WiderSearches && t.topic.completeFrom <= publish
}

// lostCopiesOf returns the copies of a publish that the queue remembers to have lost.
func (q *queue) lostCopiesOf(publish MessageID) (lost []Found) {
	for row := range q.lostCopies.all {
		if offset := publish.Message - row.To.Message; row.To.Queue == publish.Queue && offset <= row.Last-row.First {
			lost = append(lost, Found{
				Queue: q.name, MessageInfo: MessageInfo{ID: MessageID{q.number, row.First + offset}},
				Ended: Ended{How: row.How, FromMs: row.FromMs, ToMs: row.ToMs},
			})
		}
	}
	return lost
}
