package waits

import (
	"time"

	"github.com/spoolraft/spoolraft/fsm"
)

// WakeAhead wakes a waiter of an empty queue for a send that is on its way into the log, so that its receive can
// follow right behind. If the receive finds nothing, the waiter waits again.
//
// It reports whether it woke a waiter, which it does not while another has a turn. If it did, the caller must
// say on mayFollow whether the receive may enter the log.
func (w *List) WakeAhead(spool, queue string, mayFollow <-chan bool) bool {
	var woken []*Waiter
	w.mu.Lock()
	if q := w.queues[queueKey{spool, queue}]; q != nil && q.fifo.Len() > 0 && q.turns.Len() == 0 {
		if p, _ := w.receivable(spool, queue); p.Code == fsm.CodeEmpty {
			now := time.Now()
			woken, q.mayFollow = append(woken, q.giveTurn(now)), mayFollow
			w.schedule(q, now)
		}
	}
	w.mu.Unlock()
	wakeAll(woken)
	return len(woken) > 0
}

// ClaimAhead returns the channel with which [List.WakeAhead] began a queue's current turn. It returns nil if there is
// no such turn, or if another receive has claimed it.
func (w *List) ClaimAhead(spool, queue string) (mayFollow <-chan bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if q := w.queues[queueKey{spool, queue}]; q != nil {
		mayFollow, q.mayFollow = q.mayFollow, nil
	}
	return mayFollow
}
