package waits

import (
	"time"

	"github.com/spoolraft/spoolraft/fsm"
)

// CanWakeAhead reports whether the next waiter of a queue has a receive key, which [List.WakeAhead] requires.
func (w *List) CanWakeAhead(spool, queue string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	q := w.queues[queueKey{spool, queue}]
	return q != nil && q.nextHasKey()
}

func (q *waitQueue) nextHasKey() bool {
	return q.fifo.Len() > 0 && q.fifo.Front().Value.(*Waiter).key != fsm.Fingerprint{}
}

// WakeAhead wakes the next waiter, if it has a receive key, for a send that is on its way into the log. Its receive can then
// follow right behind. The caller chooses the mark, and gets it back from [List.ClaimAhead].
func (w *List) WakeAhead(spool, queue string, mark uint64) {
	var woken []*Waiter
	w.mu.Lock()
	if q := w.queues[queueKey{spool, queue}]; q != nil && q.nextHasKey() {
		now := time.Now()
		x := q.giveTurn(now)
		if q.marks == nil {
			q.marks = make(map[fsm.Fingerprint]uint64)
		}
		woken, q.marks[x.key] = append(woken, x), mark
		w.schedule(q, now)
	}
	w.mu.Unlock()
	wakeAll(woken)
}

// ClaimAhead removes and returns the mark with which [List.WakeAhead] woke the waiter that has a receive key.
// It reports false if there is none, or if that waiter's turn has ended.
func (w *List) ClaimAhead(spool, queue string, key fsm.Fingerprint) (mark uint64, ok bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if q := w.queues[queueKey{spool, queue}]; q != nil {
		mark, ok = q.marks[key]
		delete(q.marks, key)
	}
	return mark, ok
}
