package fsm

import "github.com/spoolraft/spoolraft/fsm/internal/table"

// messageStore holds the messages of a queue by number. A message is "untouched" if it was sent without a
// delay or a priority and has not changed since, and such messages are stored more compactly. A message is "waiting" if
// it is either visible or delayed. Waiting messages that are not untouched are indexed by the time at
// which they become visible.
type messageStore struct {
	untouched  untouched // the untouched messages that have no group or tenant
	grouped    untouched // the untouched messages that have a group
	named      untouched // the untouched messages that have a tenant and no group
	others     touched
	ready      waitingIndex // the waiting messages in the others field that have no group or tenant
	queued     waitingIndex // the waiting messages in the others field that have a group
	namedReady waitingIndex // the waiting messages in the others field that have a tenant and no group
	failed     timeline     // the failed messages, all at time 0 and thus ordered by number
}

func newMessageStore(epoch uint64) messageStore {
	return messageStore{
		untouched: newUntouched(epoch), grouped: newUntouched(epoch), named: newUntouched(epoch),
		others: touched{table.New[messageRow, *Fingerprint](epoch)},
		ready:  newWaitingIndex(epoch), queued: newWaitingIndex(epoch), namedReady: newWaitingIndex(epoch), failed: newTimeline(epoch),
	}
}

// fork returns a copy that can change while m stays as it is.
func (m *messageStore) fork(epoch uint64) messageStore {
	return messageStore{
		untouched: m.untouched.fork(epoch), grouped: m.grouped.fork(epoch), named: m.named.fork(epoch), others: touched{m.others.Fork(epoch)},
		ready: m.ready.fork(epoch), queued: m.queued.fork(epoch), namedReady: m.namedReady.fork(epoch), failed: m.failed.fork(epoch),
	}
}

func (m *messageStore) len() int {
	return m.untouched.count + m.grouped.count + m.named.count + m.others.Len()
}

// columnsOf returns the column store that holds x while x is untouched, which means that x was sent
// without a delay and has not changed since (see [message.isUntouched]).
func (m *messageStore) columnsOf(x *message) *untouched {
	switch {
	case x.group != nil:
		return &m.grouped
	case x.tenant != 0:
		return &m.named
	}
	return &m.untouched
}

// waitingOf returns the index that lists x while x is visible or delayed. The index omits a message that
// was sent without a delay and has not changed since (see [message.isUntouched]).
func (m *messageStore) waitingOf(x *message) *timeline {
	switch {
	case x.group != nil:
		return m.queued.partFor(x)
	case x.tenant != 0:
		return m.namedReady.partFor(x)
	}
	return m.ready.partFor(x)
}

// add adds a message whose number is higher than all earlier ones.
func (m *messageStore) add(number uint64, x message) {
	if x.isUntouched() {
		m.columnsOf(&x).push(number, &x)
		return
	}
	m.others.put(number, &x)
	m.index(number, &x)
}

// replace overwrites a stored message. The "was" argument is the message's previous value, and x is its
// new value.
func (m *messageStore) replace(number uint64, was, x message) {
	if !was.isUntouched() || !m.columnsOf(&was).remove(number) {
		m.unindex(number, &was)
	}
	m.others.put(number, &x)
	m.index(number, &x)
}

func (m *messageStore) remove(number uint64, x message) {
	if x.isUntouched() && m.columnsOf(&x).remove(number) {
		return
	}
	m.others.Remove(table.Key{First: number})
	m.unindex(number, &x)
}

func (m *messageStore) index(number uint64, x *message) {
	switch x.state {
	case StateVisible:
		m.waitingOf(x).Set(timed{x.dueMs, number})
	case StateFailed:
		m.failed.Set(timed{number: number})
	}
}

func (m *messageStore) unindex(number uint64, x *message) {
	switch x.state {
	case StateVisible:
		m.waitingOf(x).Delete(timed{x.dueMs, number})
	case StateFailed:
		m.failed.Delete(timed{number: number})
	}
}

func (m *messageStore) get(number uint64) (message, bool) {
	if x, ok := m.others.find(number); ok {
		return x, true
	}
	if x, ok := m.untouched.get(number); ok {
		return x, true
	}
	if m.named.count > 0 {
		if x, ok := m.named.get(number); ok {
			return x, true
		}
	}
	return m.grouped.get(number)
}

func (m *messageStore) has(number uint64) bool {
	_, ok := m.get(number)
	return ok
}

// minUntouched returns the lowest-numbered message among those that are unchanged since they were sent and
// had no delay (see [message.isUntouched]). Three stores hold such messages: one for those with a group,
// one for those with only a tenant, and one for the rest.
func (m *messageStore) minUntouched() (number uint64, x message, ok bool) {
	number, x, ok = m.untouched.min()
	for _, u := range [...]*untouched{&m.grouped, &m.named} {
		if u.count > 0 {
			if other, y, _ := u.min(); !ok || other < number {
				number, x, ok = other, y, true
			}
		}
	}
	return number, x, ok
}

func (m *messageStore) min() (uint64, message, bool) {
	number, x, ok := m.minUntouched()
	if other, some := m.others.MinKey(); some && (!ok || other.First < number) {
		x, _ = m.others.find(other.First)
		return other.First, x, true
	}
	return number, x, ok
}

func (m *messageStore) max() (uint64, message, bool) {
	number, x, ok := m.untouched.max()
	for _, u := range [...]*untouched{&m.grouped, &m.named} {
		if other, y, some := u.max(); some && (!ok || other > number) {
			number, x, ok = other, y, true
		}
	}
	if other, some := m.others.MaxKey(); some && (!ok || other.First > number) {
		x, _ = m.others.find(other.First)
		return other.First, x, true
	}
	return number, x, ok
}

// ascend yields the messages whose numbers are at least from, in number order.
func (m *messageStore) ascend(from uint64, yield func(uint64, message) bool) {
	var row messageRow
	other := m.others.Seek(table.Key{First: from})
	group, more := other.Next(&row)
	on := m.ascendUntouched(from, func(number uint64, x message) bool {
		for ; more && row[0] < number; group, more = other.Next(&row) {
			if !yield(row[0], row.message(group)) {
				return false
			}
		}
		return yield(number, x)
	})
	for ; on && more; group, more = other.Next(&row) {
		on = yield(row[0], row.message(group))
	}
}

// ascendUntouched yields the messages that were sent without a delay and have not changed since, in order
// of message number. It merges m.named, m.grouped and m.untouched, which each hold some of them, and
// reports whether it reached the end.
func (m *messageStore) ascendUntouched(from uint64, yield func(uint64, message) bool) bool {
	return m.named.merge(from, yield, func(yield func(uint64, message) bool) bool {
		return m.grouped.merge(from, yield, func(yield func(uint64, message) bool) bool {
			return m.untouched.ascend(from, yield)
		})
	})
}

// ascendLikely is like [messageStore.ascend], but yields only the candidates for the given state. These
// include every message in that state, and may include others, so the caller must still check each state.
// Listing a few failed or leased messages therefore does not scan the whole backlog.
func (m *messageStore) ascendLikely(state MessageState, from uint64, yield func(uint64, message) bool) {
	switch state {
	case AnyState, StateVisible:
		m.ascend(from, yield)
	case StateFailed:
		var row [2]uint64
		for failed := m.failed.Seek(table.Key{Second: from}); ; {
			if _, more := failed.Next(&row); !more {
				return
			}
			if x, _ := m.others.find(row[1]); !yield(row[1], x) {
				return
			}
		}
	default:
		m.others.ascend(from, yield)
	}
}

// waiting returns the number of visible and delayed messages.
func (m *messageStore) waiting() int {
	return m.untouched.count + m.ready.len() + m.grouped.count + m.queued.len() + m.named.count + m.namedReady.len()
}

// visible returns the number of messages that are visible at nowMs, which must not be before the machine's
// current time.
func (m *messageStore) visible(nowMs int64) int {
	return m.visiblePlain(nowMs) + m.visibleNamed(nowMs) + m.grouped.count + m.queued.dueBy(nowMs)
}

// visiblePlain counts the visible messages that have neither a group nor a tenant.
func (m *messageStore) visiblePlain(nowMs int64) int { return m.untouched.count + m.ready.dueBy(nowMs) }

// visibleNamed counts the visible messages that have a tenant and no group.
func (m *messageStore) visibleNamed(nowMs int64) int {
	return m.named.count + m.namedReady.dueBy(nowMs)
}

// firstWaiting returns the message that becomes visible first among those without a group or a tenant.
func (m *messageStore) firstWaiting() (timed, bool) { return firstOf(&m.untouched, &m.ready) }

// firstQueued returns the grouped message that becomes visible first, even if an earlier message of its
// group blocks its delivery.
func (m *messageStore) firstQueued() (timed, bool) { return firstOf(&m.grouped, &m.queued) }

// firstNamed returns the message that becomes visible first among those that have a tenant and no group.
func (m *messageStore) firstNamed() (timed, bool) { return firstOf(&m.named, &m.namedReady) }

func firstOf(u *untouched, others *waitingIndex) (timed, bool) {
	number, x, ok := u.min()
	first := timed{x.dueMs, number}
	if other, some := others.first(); some && (!ok || lessTimed(other, first)) {
		return other, true
	}
	return first, ok
}
