package waits

import "time"

// WakeAhead wakes a waiter for a send that is on its way into the log, so that its receive can follow right behind.
// If the receive finds nothing, the waiter waits again. The caller chooses the mark, and gets it back from [List.ClaimAhead].
func (w *List) WakeAhead(spool, queue string, mark uint64) {
	var woken []*Waiter
	w.mu.Lock()
	if q := w.queues[queueKey{spool, queue}]; q != nil && q.fifo.Len() > 0 {
		now := time.Now()
		woken, q.marks = append(woken, q.giveTurn(now)), append(q.marks, mark)
		w.schedule(q, now)
	}
	w.mu.Unlock()
	wakeAll(woken)
}

// ClaimAhead removes and returns the mark of a queue's oldest wakeup by [List.WakeAhead], if one is still unclaimed.
// Any receive may claim it, because a receive does not say which waiter it comes from.
func (w *List) ClaimAhead(spool, queue string) (mark uint64, ok bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	q := w.queues[queueKey{spool, queue}]
	if q == nil || len(q.marks) == 0 {
		return 0, false
	}
	mark, q.marks = q.marks[0], q.marks[1:]
	return mark, true
}
