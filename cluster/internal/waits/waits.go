// Package waits tracks long polls on the leader.
//
// Waiting changes no state and reserves no message. When a waiter is woken, it makes an ordinary receive.
// A woken waiter is said to hold a turn. The turn ends when the waiter has made its receive or has stopped
// waiting, or when the turn times out.
//
// The [List] wakes a waiter only if the queue has more receivable messages than waiters with a turn. A
// message is receivable if it is visible and the queue's rate limit allows a receive. [List.WakeAhead] also
// wakes one that has a receive key for a message that is about to be stored.
package waits

import (
	"container/heap"
	"container/list"
	"math"
	"sync"
	"time"

	"github.com/spoolraft/spoolraft/fsm"
)

// List holds the waiters of each queue.
type List struct {
	receivable func(spool, queue string) (p fsm.Prospect, nowMs int64)
	turn       time.Duration

	mu      sync.Mutex
	open    bool
	queues  map[queueKey]*waitQueue
	numbers map[uint64]*waitQueue // the same queues by queue number, because tokens identify a queue by its number
	events  eventHeap             // queues ordered by the time of their next scheduled check
	kick    chan struct{}

	keyed keyWaiters
}

type queueKey struct{ spool, queue string }

// waitQueue holds the waiters of one queue.
type waitQueue struct {
	key    queueKey
	number uint64    // the queue's numeric id at the last check
	fifo   list.List // waiters that have not been woken
	turns  list.List // woken waiters, oldest first
	wakeAt time.Time // when the passage of time alone, such as the end of a delay, makes a message receivable; zero if never
	nextAt time.Time // when the queue is next checked; the sort key of the heap List.events
	heapAt int       // the index in List.events

	marks map[fsm.Fingerprint]uint64 // those of [List.WakeAhead] that no receive has claimed, by the waiter's key
}

// Waiter is a long poll. Either it is still waiting for a message, or it has been woken and is about to
// try a receive. This package says that a woken waiter "holds a turn".
type Waiter struct {
	// wake is called once, with no lock held. If its argument is true, leadership has changed, and the long
	// poll must wait again at the new leader.
	wake func(lost bool)
	key  fsm.Fingerprint // the receive key, or zero

	q     *waitQueue
	in    *list.List // the list that holds the waiter: q.fifo until it is woken, then q.turns; nil once it has been removed
	elem  *list.Element
	since time.Time // when the waiter was woken
}

func New(receivable func(spool, queue string) (fsm.Prospect, int64), turn time.Duration) *List {
	return &List{
		receivable: receivable, turn: turn,
		queues: make(map[queueKey]*waitQueue), numbers: make(map[uint64]*waitQueue), kick: make(chan struct{}, 1),
		keyed: keyWaiters{byKey: make(map[receiveKey]map[*func()]struct{})},
	}
}

// Serve must be called with true when this node becomes the leader, and with false when it loses
// leadership. The list accepts waiters only in between. In both cases Serve calls wake(true) for every
// waiter that has not been woken yet, so that the waiter registers again at the leader.
func (w *List) Serve(open bool) {
	w.mu.Lock()
	w.open = open
	var lost []*Waiter
	for _, q := range w.queues {
		for e := q.fifo.Front(); e != nil; e = e.Next() {
			lost = append(lost, e.Value.(*Waiter))
		}
		for _, l := range [...]*list.List{&q.fifo, &q.turns} {
			for e := l.Front(); e != nil; e = e.Next() {
				e.Value.(*Waiter).in = nil
			}
		}
	}
	clear(w.queues)
	clear(w.numbers)
	w.events = nil
	w.mu.Unlock()
	for _, x := range lost {
		x.wake(true)
	}
}

// Add registers a long poll that waits for a message in a queue. It may call wake before it returns. If
// wake's argument is true, this node is not the leader, and the poll must wait again at the new leader.
func (w *List) Add(spool, queue string, wake func(lost bool)) *Waiter {
	return w.AddKeyed(spool, queue, fsm.Fingerprint{}, wake)
}

// AddKeyed is like [List.Add], for a long poll that may have a receive key.
func (w *List) AddKeyed(spool, queue string, key fsm.Fingerprint, wake func(lost bool)) *Waiter {
	x := &Waiter{wake: wake, key: key}
	w.mu.Lock()
	if !w.open {
		w.mu.Unlock()
		wake(true)
		return x
	}
	k := queueKey{spool, queue}
	q := w.queues[k]
	if q == nil {
		q = &waitQueue{key: k, heapAt: -1}
		w.queues[k] = q
	}
	x.q, x.in = q, &q.fifo
	x.elem = q.fifo.PushBack(x)
	woken := w.check(q)
	w.mu.Unlock()
	wakeAll(woken)
	return x
}

// End removes a waiter, whether or not it has been woken.
func (w *List) End(x *Waiter) {
	w.mu.Lock()
	var woken []*Waiter
	if x.in != nil {
		x.remove()
		woken = w.check(x.q)
	}
	w.mu.Unlock()
	wakeAll(woken)
}

// remove ends the waiter's wait or turn.
func (x *Waiter) remove() {
	x.in.Remove(x.elem)
	x.in = nil
	delete(x.q.marks, x.key)
}

// Count returns the number of waiters of a queue that have not been woken.
func (w *List) Count(spool, queue string) int {
	w.mu.Lock()
	defer w.mu.Unlock()
	if q := w.queues[queueKey{spool, queue}]; q != nil {
		return q.fifo.Len()
	}
	return 0
}

// CountSpool returns the sum of [List.Count] over the queues of a spool.
func (w *List) CountSpool(spool string) (n int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for k, q := range w.queues {
		if k.spool == spool {
			n += q.fifo.Len()
		}
	}
	return n
}

func wakeAll(woken []*Waiter) {
	for _, x := range woken {
		x.wake(false)
	}
}

// check selects the waiters of q that should be woken now, and schedules the next check of q. It first
// drops the waiters that were woken more than w.turn ago, so that others can take their place. The caller
// must wake the returned waiters after releasing the lock.
func (w *List) check(q *waitQueue) (woken []*Waiter) {
	now := time.Now()
	for e := q.turns.Front(); e != nil && now.Sub(e.Value.(*Waiter).since) >= w.turn; e = q.turns.Front() {
		e.Value.(*Waiter).remove()
	}
	q.wakeAt = time.Time{}
	if q.fifo.Len() > 0 {
		p, nowMs := w.receivable(q.key.spool, q.key.queue)
		w.renumber(q, p.Queue)
		visible := p.Visible
		switch p.Code {
		case fsm.CodeOK:
		case fsm.CodeEmpty:
			if p.WakeAtMs > 0 {
				q.wakeAt = now.Add(time.Duration(p.WakeAtMs-nowMs) * time.Millisecond)
			}
		case fsm.CodeRateLimited:
			q.wakeAt = now.Add(time.Duration(p.RetryAfterMs) * time.Millisecond)
		default:
			visible = math.MaxInt // A receive would fail, for example because the queue was deleted. Wake all waiters, so that each gets that error.
		}
		for q.turns.Len() < visible && q.fifo.Len() > 0 {
			woken = append(woken, q.giveTurn(now))
		}
	}
	w.schedule(q, now)
	return woken
}

// giveTurn gives a turn to the longest waiter, and returns it.
func (q *waitQueue) giveTurn(now time.Time) *Waiter {
	x := q.fifo.Remove(q.fifo.Front()).(*Waiter)
	x.in, x.elem, x.since = &q.turns, q.turns.PushBack(x), now
	return x
}

// renumber records a queue's current numeric id, which is 0 if the queue does not exist.
func (w *List) renumber(q *waitQueue, number uint64) {
	if q.number == number {
		return
	}
	delete(w.numbers, q.number)
	if q.number = number; number != 0 {
		w.numbers[number] = q
	}
}

// maxCheckInterval is the longest time between two checks of a queue in which a message will become
// receivable at a known time (wakeAt), such as the end of a delay. It bounds how late long polls are woken
// if the clock jumps forward.
const maxCheckInterval = 250 * time.Millisecond

// schedule records when q must be checked again if no command triggers a check earlier. If q has no
// waiters left, schedule removes it from the list.
func (w *List) schedule(q *waitQueue, now time.Time) {
	next := time.Time{}
	if q.fifo.Len() > 0 {
		if !q.wakeAt.IsZero() {
			next = now.Add(max(min(q.wakeAt.Sub(now), maxCheckInterval), time.Millisecond))
		}
		if e := q.turns.Front(); e != nil {
			if over := e.Value.(*Waiter).since.Add(w.turn); next.IsZero() || over.Before(next) {
				next = over
			}
		}
	}
	if q.fifo.Len() == 0 && q.turns.Len() == 0 {
		delete(w.queues, q.key)
		w.renumber(q, 0)
	}
	q.nextAt = next
	switch {
	case next.IsZero() && q.heapAt >= 0:
		heap.Remove(&w.events, q.heapAt)
	case next.IsZero():
	case q.heapAt >= 0:
		heap.Fix(&w.events, q.heapAt)
	default:
		heap.Push(&w.events, q)
	}
	if !next.IsZero() && w.events[0] == q {
		select {
		case w.kick <- struct{}{}:
		default:
		}
	}
}

// Applied must be called after the batch b has been applied. It wakes waiters in each queue in which b may
// have made a message visible, or in which receives may now fail because of b.
func (w *List) Applied(b *fsm.Batch, results []fsm.Result) {
	w.keyed.applied(b, results)
	w.mu.Lock()
	if len(w.queues) == 0 {
		w.mu.Unlock()
		return
	}
	touched := make(map[*waitQueue]struct{})
	touch := func(q *waitQueue) {
		if q != nil {
			touched[q] = struct{}{}
		}
	}
	touchSpool := func(spool string) {
		for k, q := range w.queues {
			if k.spool == spool {
				touch(q)
			}
		}
	}
	for i := range b.Commands {
		c := &b.Commands[i]
		switch c.Op {
		case fsm.OpReceive, fsm.OpReceiveMany:
			// A receive with NoFailedState comes from a protocol without failed messages, such as SQS. It can make
			// failed messages visible, either in its own queue or in the dead-letter queue. If it did, gained is the
			// number of the queue that holds them. Other receives need no check here, because [List.End] checks the
			// queue after a woken long poll has tried to receive.
			if gained := results[i].ID.Queue; c.NoFailedState && gained != 0 {
				touch(w.queues[queueKey{c.Spool, c.Queue}])
				touch(w.numbers[gained])
			}
		case fsm.OpSetQuotas, fsm.OpUpdateSpool:
			touchSpool(c.Spool)
		case fsm.OpWork, fsm.OpDeadLetter:
			touch(w.queues[queueKey{c.Spool, c.Queue}]) // Moving the first message of an ordered group to another queue makes the group's next message receivable.
			if r := &results[i]; r.Code == fsm.CodeOK && r.ID.Queue == 0 {
				touchSpool(c.Spool) // The result names no target queue, so this is a redrive. It can return messages to any queue of the spool.
			} else {
				touch(w.numbers[r.ID.Queue])
			}
		default:
			touch(w.queues[queueKey{c.Spool, c.Queue}])
			touch(w.numbers[c.Token.Queue])
			if c.Topic != "" {
				for _, number := range results[i].Targets {
					touch(w.numbers[number])
				}
			}
		}
	}
	var woken []*Waiter
	for q := range touched {
		woken = append(woken, w.check(q)...)
	}
	w.mu.Unlock()
	wakeAll(woken)
}

// Run checks each queue with waiting receives at its scheduled time, and wakes the receives that the check
// selects. It returns when stop is closed.
func (w *List) Run(stop <-chan struct{}) {
	timer := time.NewTimer(time.Hour)
	defer timer.Stop()
	for {
		w.mu.Lock()
		var woken []*Waiter
		now := time.Now()
		for len(w.events) > 0 && !w.events[0].nextAt.After(now) {
			woken = append(woken, w.check(w.events[0])...)
		}
		wait := time.Hour
		if len(w.events) > 0 {
			wait = time.Until(w.events[0].nextAt)
		}
		w.mu.Unlock()
		wakeAll(woken)
		timer.Reset(max(wait, time.Millisecond))
		select {
		case <-timer.C:
		case <-w.kick:
		case <-stop:
			return
		}
	}
}

// eventHeap orders queues by nextAt.
type eventHeap []*waitQueue

func (h eventHeap) Len() int           { return len(h) }
func (h eventHeap) Less(i, j int) bool { return h[i].nextAt.Before(h[j].nextAt) }
func (h eventHeap) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].heapAt, h[j].heapAt = i, j
}

// Push implements heap.Interface.
func (h *eventHeap) Push(x any) {
	q := x.(*waitQueue)
	q.heapAt = len(*h)
	*h = append(*h, q)
}

// Pop implements heap.Interface.
func (h *eventHeap) Pop() any {
	old := *h
	q := old[len(old)-1]
	*h = old[:len(old)-1]
	q.heapAt = -1
	return q
}
