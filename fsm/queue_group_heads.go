package fsm

import "github.com/spoolraft/spoolraft/fsm/internal/table"

// readyHeads orders the visible and delayed heads of groups by when they are ready for delivery. Each head is
// in one of two indexes. These heads have no tenant, so the ranking has one lane for each priority in use.
type readyHeads struct {
	plain  timeline
	ranked ranking
}

func (h *readyHeads) fork(epoch uint64) readyHeads {
	return readyHeads{h.plain.fork(epoch), h.ranked.fork(epoch)}
}

func (h *readyHeads) add(x *message, ready timed) {
	if x.priority > 0 {
		h.ranked.add(x, ready)
	} else {
		h.plain.Set(ready)
	}
}

func (h *readyHeads) drop(x *message, ready timed) {
	if x.priority > 0 {
		h.ranked.drop(x, ready)
	} else {
		h.plain.Delete(ready)
	}
}

// laneStarts yields the first key of each lane.
func (h *readyHeads) laneStarts(yield func(table.Key) bool) {
	k, ok := h.ranked.MinKey()
	for ok && yield(k) {
		k, ok = h.ranked.Ceiling(table.Key{First: k.First + 1})
	}
}

// first returns the head that is ready first, whatever its priority.
func (h *readyHeads) first() (timed, bool) {
	first, ok := h.plain.Min()
	for k := range h.laneStarts {
		if head := (timed{int64(k.Second), k.Third}); !ok || lessTimed(head, first) {
			first, ok = head, true
		}
	}
	return first, ok
}

// dueBy counts the heads that are ready at nowMs.
func (h *readyHeads) dueBy(nowMs int64) int {
	count := h.plain.dueBy(nowMs)
	for k := range h.laneStarts {
		count += h.ranked.Rank(table.Key{First: k.First, Second: uint64(nowMs) + 1}) - h.ranked.Rank(k)
	}
	return count
}
