package fsm

import "github.com/tidwall/btree"

// messages are those of a queue, by number and, as far as they wait, by the time from
// which they are visible.
type messages struct {
	untouched untouched
	others    *btree.Map[uint64, message]
	ready     *btree.BTreeG[timed] // those of the others that wait
	failed    *btree.Set[uint64]   // and those that have failed
}

func newMessages(epoch uint64) messages {
	return messages{untouched: newUntouched(epoch), others: new(btree.Map[uint64, message]), ready: newTree(lessTimed), failed: new(btree.Set[uint64])}
}

// fork returns messages that can change while m stays as it is.
func (m *messages) fork(epoch uint64) messages {
	return messages{untouched: m.untouched.fork(epoch), others: m.others.Copy(), ready: m.ready.Copy(), failed: m.failed.Copy()}
}

func (m *messages) len() int { return m.untouched.count + m.others.Len() }

// add adds a message whose number is higher than that of any before.
func (m *messages) add(number uint64, x message) {
	if x.isUntouched() {
		m.untouched.push(number, &x)
		return
	}
	m.others.Load(number, x)
	m.index(number, &x)
}

// replace has a message become another.
func (m *messages) replace(number uint64, was, x message) {
	if !was.isUntouched() || !m.untouched.remove(number) {
		m.unindex(number, &was)
	}
	m.others.Set(number, x)
	m.index(number, &x)
}

func (m *messages) remove(number uint64, x message) {
	if x.isUntouched() && m.untouched.remove(number) {
		return
	}
	m.others.Delete(number)
	m.unindex(number, &x)
}

func (m *messages) index(number uint64, x *message) {
	switch x.state {
	case StateVisible:
		m.ready.Set(timed{x.dueMs, number})
	case StateFailed:
		m.failed.Insert(number)
	}
}

func (m *messages) unindex(number uint64, x *message) {
	switch x.state {
	case StateVisible:
		m.ready.Delete(timed{x.dueMs, number})
	case StateFailed:
		m.failed.Delete(number)
	}
}

func (m *messages) get(number uint64) (message, bool) {
	if x, ok := m.others.Get(number); ok {
		return x, true
	}
	return m.untouched.get(number)
}

func (m *messages) min() (uint64, message, bool) {
	number, x, ok := m.untouched.min()
	if other, y, some := m.others.Min(); some && (!ok || other < number) {
		return other, y, true
	}
	return number, x, ok
}

func (m *messages) max() (uint64, message, bool) {
	number, x, ok := m.untouched.max()
	if other, y, some := m.others.Max(); some && (!ok || other > number) {
		return other, y, true
	}
	return number, x, ok
}

// ascend yields the messages from a number on.
func (m *messages) ascend(from uint64, yield func(uint64, message) bool) {
	other := m.others.Iter()
	more := other.Seek(from)
	on := m.untouched.ascend(from, func(number uint64, x message) bool {
		for ; more && other.Key() < number; more = other.Next() {
			if !yield(other.Key(), other.Value()) {
				return false
			}
		}
		return yield(number, x)
	})
	for ; on && more; more = other.Next() {
		on = yield(other.Key(), other.Value())
	}
}

// ascendLikely is ascend without most of those that can't be in a state: a look at the few
// that have failed, or are leased, does not walk the backlog.
func (m *messages) ascendLikely(state MessageState, from uint64, yield func(uint64, message) bool) {
	switch state {
	case AnyState, StateVisible:
		m.ascend(from, yield)
	case StateFailed:
		m.failed.Ascend(from, func(number uint64) bool {
			x, _ := m.others.Get(number)
			return yield(number, x)
		})
	default:
		m.others.Ascend(from, yield)
	}
}

// waiting is how many wait, visible or delayed.
func (m *messages) waiting() int { return m.untouched.count + m.ready.Len() }

// visible is how many of them are visible at nowMs, which is log time or later.
func (m *messages) visible(nowMs int64) int { return m.untouched.count + dueBy(m.ready, nowMs) }

// firstWaiting is the message that is visible first, or has been longest.
func (m *messages) firstWaiting() (timed, bool) {
	number, x, ok := m.untouched.min()
	first := timed{x.dueMs, number}
	if other, some := m.ready.Min(); some && (!ok || lessTimed(other, first)) {
		return other, true
	}
	return first, ok
}
