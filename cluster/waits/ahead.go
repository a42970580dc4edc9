package waits

import (
	"time"

	"github.com/spoolraft/spoolraft/fsm"
)

// WakeAhead wakes a waiter of an empty queue for a send that is on its way into the log, so that its receive can
// follow right behind. It does nothing if another waiter has a turn. If the receive finds nothing, the waiter waits again.
func (w *List) WakeAhead(spool, queue string) {
	var woken []*Waiter
	w.mu.Lock()
	if q := w.queues[queueKey{spool, queue}]; q != nil && q.fifo.Len() > 0 && q.turns.Len() == 0 {
		if p, _ := w.receivable(spool, queue); p.Code == fsm.CodeEmpty {
			now := time.Now()
			woken, q.ahead = append(woken, q.giveTurn(now)), true
			w.schedule(q, now)
		}
	}
	w.mu.Unlock()
	wakeAll(woken)
}

// ClaimAhead reports whether a receive should enter the log although its queue is still empty. It reports true at most
// once for each waiter that [List.WakeAhead] has woken.
func (w *List) ClaimAhead(spool, queue string) (claimed bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if q := w.queues[queueKey{spool, queue}]; q != nil {
		claimed, q.ahead = q.ahead, false
	}
	return claimed
}
