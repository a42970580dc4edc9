// Package waits is who waits for a message, on the leader. Waiting changes nothing and
// promises nothing: who is woken asks for a message like anybody else, but only
// as many are woken as there are messages within the rate limit. A woken one has its turn until it has
// asked, or is gone, or the turn has lasted too long.
package waits

import (
	"container/heap"
	"container/list"
	"math"
	"sync"
	"time"

	"github.com/spoolraft/spoolraft/fsm"
)

// List is who waits, by queue.
type List struct {
	receivable func(spool, queue string) (p fsm.Prospect, nowMs int64)
	turn       time.Duration

	mu      sync.Mutex
	open    bool
	queues  map[queueKey]*waitQueue
	numbers map[uint64]*waitQueue // the same, as tokens name them
	events  eventHeap             // queues by when they need a look without a command
	kick    chan struct{}

	keyed keyWaiters
}

type queueKey struct{ spool, queue string }

// waitQueue is one queue that somebody waits for.
type waitQueue struct {
	key    queueKey
	number uint64    // at the last look
	fifo   list.List // of *waiter
	turns  list.List // of *waiter, woken, the oldest first
	wakeAt time.Time // when something becomes visible by itself; zero: never
	nextAt time.Time // key in events
	heapAt int       // index in events
}

// Waiter is one who waits, or has its turn.
type Waiter struct {
	wake func(lost bool) // called once, without locks; lost: ask the next leader

	q     *waitQueue
	in    *list.List // fifo or turns; nil: gone
	elem  *list.Element
	since time.Time // of the turn
}

func New(receivable func(spool, queue string) (fsm.Prospect, int64), turn time.Duration) *List {
	return &List{
		receivable: receivable, turn: turn,
		queues: make(map[queueKey]*waitQueue), numbers: make(map[uint64]*waitQueue), kick: make(chan struct{}, 1),
		keyed: keyWaiters{byKey: make(map[receiveKey]map[*func()]struct{})},
	}
}

// Serve opens and closes the waits with the leadership.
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

// Add has somebody wait. wake may be called before add returns.
func (w *List) Add(spool, queue string, wake func(lost bool)) *Waiter {
	x := &Waiter{wake: wake}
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
	woken := w.look(q)
	w.mu.Unlock()
	wakeAll(woken)
	return x
}

// End takes somebody out, whether still waiting or with its turn.
func (w *List) End(x *Waiter) {
	w.mu.Lock()
	var woken []*Waiter
	if x.in != nil {
		x.in.Remove(x.elem)
		x.in = nil
		woken = w.look(x.q)
	}
	w.mu.Unlock()
	wakeAll(woken)
}

// Count is how many wait for a queue and have not been woken.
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

// look wakes whose turn it is in a queue, and notes when to look again.
func (w *List) look(q *waitQueue) (woken []*Waiter) {
	now := time.Now()
	for e := q.turns.Front(); e != nil && now.Sub(e.Value.(*Waiter).since) >= w.turn; e = q.turns.Front() {
		e.Value.(*Waiter).in = nil
		q.turns.Remove(e)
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
			visible = math.MaxInt // everybody hears of the refusal
		}
		for q.turns.Len() < visible && q.fifo.Len() > 0 {
			x := q.fifo.Remove(q.fifo.Front()).(*Waiter)
			x.in, x.elem, x.since = &q.turns, q.turns.PushBack(x), now
			woken = append(woken, x)
		}
	}
	w.schedule(q, now)
	return woken
}

// renumber notes the number that a queue has now, 0 for none.
func (w *List) renumber(q *waitQueue, number uint64) {
	if q.number == number {
		return
	}
	delete(w.numbers, q.number)
	if q.number = number; number != 0 {
		w.numbers[number] = q
	}
}

// maxLook bounds how long a clock that was set forward stays unnoticed.
const maxLook = 250 * time.Millisecond

// schedule notes when the queue needs a look although nothing happens, and
// forgets a queue that nobody waits for.
func (w *List) schedule(q *waitQueue, now time.Time) {
	next := time.Time{}
	if q.fifo.Len() > 0 {
		if !q.wakeAt.IsZero() {
			next = now.Add(max(min(q.wakeAt.Sub(now), maxLook), time.Millisecond))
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

// Applied looks at the queues in which a batch may have made something visible,
// or made waiting pointless.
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
		case fsm.OpReceive, fsm.OpReceiveMany: // whoever asks ends a turn
		case fsm.OpSetCaps, fsm.OpUpdateSpool:
			touchSpool(c.Spool)
		case fsm.OpWork, fsm.OpDeadLetter:
			touch(w.queues[queueKey{c.Spool, c.Queue}]) // removing a head unblocks its group
			if r := &results[i]; r.Code == fsm.CodeOK && r.ID.Queue == 0 {
				touchSpool(c.Spool) // a redrive can reach any queue
			} else {
				touch(w.numbers[r.ID.Queue])
			}
		default:
			touch(w.queues[queueKey{c.Spool, c.Queue}])
			touch(w.numbers[c.Token.Queue])
		}
	}
	var woken []*Waiter
	for q := range touched {
		woken = append(woken, w.look(q)...)
	}
	w.mu.Unlock()
	wakeAll(woken)
}

// Run looks at queues whose time has come.
func (w *List) Run(stop <-chan struct{}) {
	timer := time.NewTimer(time.Hour)
	defer timer.Stop()
	for {
		w.mu.Lock()
		var woken []*Waiter
		now := time.Now()
		for len(w.events) > 0 && !w.events[0].nextAt.After(now) {
			woken = append(woken, w.look(w.events[0])...)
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
