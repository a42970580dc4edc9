package fsm

import "github.com/spoolraft/spoolraft/fsm/internal/ascending"

// untouched holds the messages of a queue that were sent without a delay and have not changed since.
// Nearly all messages of a backlog are untouched. Their creation times ascend with their message numbers,
// and the rest of their state is identical. They are therefore stored in columns, sorted by number, and
// need no other index.
//
// The columns are divided into chunks. Taking an [Image], a point-in-time copy of the machine, starts a
// new epoch. A chunk from an earlier epoch may be shared with an image, so it is copied before it changes.
type untouched struct {
	epoch uint64
	count int
	full  ascending.List[chunk] // all chunks but the last, keyed by [chunk.number], the lowest message number that each can hold
	last  *chunk                // the only chunk that can be empty
}

func newUntouched(epoch uint64) untouched {
	return untouched{epoch: epoch, last: noChunk}
}

// isUntouched reports whether a message was sent without a delay or a priority and has not changed since, so
// that it can be stored in the compact form of [untouched].
func (x *message) isUntouched() bool {
	return x.state == StateVisible && x.dueMs == x.createdAtMs && x.moves == 0 && x.retries == 0 && x.leaseMaxRetries == 0 &&
		(x.firstVisibleMs == 0 || x.firstVisibleMs == x.createdAtMs) && x.priority == 0
}

// fork returns a copy that can change while u stays as it is.
func (u *untouched) fork(epoch uint64) untouched {
	c := *u
	c.epoch, c.full = epoch, u.full.Fork()
	return c
}

// push adds a message after all others.
func (u *untouched) push(number uint64, x *message) {
	k := u.last
	// room is the capacity to use if a chunk must be allocated: twice the length of k, within limits. The
	// chunk that follows a full one thus starts at the maximum.
	room := min(max(2*k.len(), minCapacity), chunkMessages)
	if !k.takes(number, x) {
		k = k.fitting(u.epoch)
		u.full.Set(k.number, k)
		k = noChunk
	}
	u.last = k.withCapacity(u.epoch, room)
	u.last.push(number, x)
	u.count++
}

// remove removes a message, and reports whether it was there.
func (u *untouched) remove(number uint64) bool {
	was := u.chunk(number)
	i, ok := was.find(number)
	if !ok {
		return false
	}
	k := was
	if k.epoch != u.epoch {
		k = k.copy(u.epoch, k.len())
	}
	k.remove(i)
	k = k.fitting(u.epoch)
	switch {
	case was == u.last:
		u.last = k
	case k.len() == 0:
		u.full.Remove(k.number)
	case k != was:
		u.full.Set(k.number, k)
	}
	u.count--
	return true
}

func (u *untouched) get(number uint64) (x message, ok bool) {
	k := u.chunk(number)
	i, ok := k.find(number)
	if ok {
		_, x = k.at(i)
	}
	return x, ok
}

// chunk returns the only chunk that can hold the message with this number.
func (u *untouched) chunk(number uint64) *chunk {
	if number < u.last.number || u.last.len() == 0 {
		if k := u.full.Floor(number); k != nil {
			return k
		}
	}
	return u.last
}

func (u *untouched) min() (number uint64, x message, ok bool) {
	k := u.last
	if first := u.full.First(); first != nil {
		k = first
	}
	if k.len() == 0 {
		return 0, x, false
	}
	number, x = k.at(0)
	return number, x, true
}

func (u *untouched) max() (number uint64, x message, ok bool) {
	k := u.last
	if k.len() == 0 {
		if k = u.full.Last(); k == nil {
			return 0, x, false
		}
	}
	number, x = k.at(k.len() - 1)
	return number, x, true
}

// ascend yields the messages whose numbers are at least from, in number order. It reports whether it
// reached the end.
func (u *untouched) ascend(from uint64, yield func(uint64, message) bool) bool {
	for _, e := range u.full.From(min(from, u.chunk(from).number)) {
		if !e.Value.ascend(from, yield) {
			return false
		}
	}
	return u.last.ascend(from, yield)
}

// ceiling returns the first message whose number is at least from.
func (u *untouched) ceiling(from uint64) (number uint64, x message, ok bool) {
	u.ascend(from, func(n uint64, y message) bool {
		number, x, ok = n, y, true
		return false
	})
	return number, x, ok
}

// merge is like [untouched.ascend], but interleaves the messages of u with those of a second iterator
// (rest), in number order. The second iterator must yield only numbers >= from.
func (u *untouched) merge(from uint64, yield func(uint64, message) bool, rest func(func(uint64, message) bool) bool) bool {
	next, y, more := u.ceiling(from)
	on := rest(func(number uint64, x message) bool {
		for ; more && next < number; next, y, more = u.ceiling(next + 1) {
			if !yield(next, y) {
				return false
			}
		}
		return yield(number, x)
	})
	return on && (!more || u.ascend(next, yield))
}
