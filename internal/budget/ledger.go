package budget

import (
	"sync"
	"sync/atomic"
	"time"
)

const (
	// assuredPart is the part of the limit that requests with a key may use even on a full node. Clients without
	// a key have as much again.
	assuredPart = 8
	// newcomersPart is the part of the limit that the keys which hold little can use beyond the ledger's limit.
	newcomersPart = 16
	// leavingPart is the part of the assured memory above which [Memory.AwaitLeavers] waits.
	leavingPart = 8
	// candidates is the number of an owner's oldest holds among which the largest is revoked.
	candidates = 8
)

// ledger counts the memory that requests take merely by being in progress: their headers, stacks and buffers.
// Unlike a [Pool], it lets nobody wait, because a waiting request would hold that memory too. When a side is
// full, the owner that holds the most gives way.
type ledger struct {
	mu              sync.Mutex
	strangers, keys side
	assured         int64
	newcomers       int64
	heldAtResize    int64 // what the keys held after the last call of resize
	strained        bool  // whether memory was borrowed or short since the last call of resize

	leaving int64                         // the holds whose clients were interrupted, but which are not released yet
	left    atomic.Pointer[chan struct{}] // set while they are many, and closed when they no longer are
}

// side is the part of a ledger for one kind of owner.
type side struct {
	limit   int64
	held    int64
	waiting int64 // the part of held for requests that only wait
	holders map[uint64]*holder
	spare   *holder // an empty one, because most requests are their owner's only one on the side of the strangers
}

// holder is an owner that holds memory.
type holder struct {
	owner     uint64
	held      int64
	waiting   int64 // the part of held for a key's requests that only wait
	holds     int
	working   int // see [Hold.BeginWork]
	revocable holdList
}

func newLedger(limit int64) *ledger {
	l := &ledger{assured: limit / assuredPart, newcomers: limit / newcomersPart}
	l.strangers = side{limit: l.assured, holders: make(map[uint64]*holder)}
	l.keys = side{limit: l.assured, holders: make(map[uint64]*holder)}
	return l
}

// AwaitLeavers waits, for at most the timeout, while much memory is still in use by clients that have been cut off.
// A caller that is about to read more requests thereby cannot outrun them. It closes the channel if it is cut off itself.
func (m *Memory) AwaitLeavers(cut <-chan struct{}, timeout time.Duration) {
	if m == nil {
		return
	}
	left := m.ledger.left.Load()
	if left == nil {
		return
	}
	select {
	case <-*left:
	case <-cut:
	case <-time.After(timeout):
	}
}

// Totals holds every sum of a [Memory]'s holds. All are zero while no request is in progress.
type Totals struct {
	Strangers, Keys  int64 // the bytes of the requests without and with a key
	Waiting, Leaving int64 // the bytes of the keys' long polls, and of the clients that were cut off
	Owners           int
}

// Totals returns the sums of the current holds.
func (m *Memory) Totals() Totals {
	l := m.ledger
	l.mu.Lock()
	defer l.mu.Unlock()
	return Totals{l.strangers.held, l.keys.held, l.keys.waiting, l.leaving, len(l.strangers.holders) + len(l.keys.holders)}
}

// loan describes what the keys hold beyond the assured bytes.
type loan struct {
	bytes    int64
	yielding int64 // the holds that can be ended at once: long polls, and clients without a key
	strained bool  // whether memory was borrowed or short at any time since the last loan was described
}

// resize lets the keys hold so many bytes more or fewer than they held during a measurement, but at most the given
// total. It returns their loan at that time. The measurement was made at some time since the last call, so the limit
// moves only if it is wrong for both the holds of that call and those of this one.
func (l *ledger) resize(free, most int64) loan {
	l.mu.Lock()
	defer l.mu.Unlock()
	low := min(l.heldAtResize, l.keys.held)
	high := max(l.heldAtResize, l.keys.held)
	yielding := l.keys.waiting + l.strangers.held + l.leaving
	before := loan{bytes: max(high-l.assured, 0), yielding: yielding, strained: l.strained}
	l.strained = l.keys.held > l.assured
	fitting := min(max(l.keys.limit, low+free), high+free)
	l.keys.limit = max(min(fitting, most), l.assured)
	l.endWaits(0)
	l.cutStrangers(0)
	l.heldAtResize = l.keys.held
	return before
}

// The caller of each method below must hold the ledger's lock.

// admits makes room for a key's bytes if it can. A key whose active requests hold little is admitted even without
// that, because the requests of the others may take a while to end.
func (l *ledger) admits(key uint64, bytes int64) bool {
	l.strained = l.strained || l.keys.held+bytes > l.assured
	l.endWaits(bytes)
	fits := l.keys.held+bytes <= l.keys.limit
	return fits || l.holdsLittle(key, bytes)
}

func (l *ledger) holdsLittle(key uint64, bytes int64) bool {
	if own := l.keys.holders[key]; own != nil {
		return own.held-own.waiting+bytes <= l.little()
	}
	return bytes <= l.newcomers/int64(len(l.keys.holders)+1)
}

// little is one key's equal share of the newcomers' part.
func (l *ledger) little() int64 { return l.newcomers / int64(len(l.keys.holders)) }

// keepsWait reports whether one more of a key's requests may wait. It limits the waits that admission does not count.
func (l *ledger) keepsWait(own *holder) bool {
	return l.keys.held <= l.keys.limit+l.newcomers || own.held <= l.little()
}

// endWaits ends waiting requests until the keys have room for the bytes.
func (l *ledger) endWaits(bytes int64) {
	for h := l.keys.surplus(bytes); h != nil; h = l.keys.surplus(bytes) {
		l.revoke(h)
	}
}

// revoke ends a waiting request.
func (l *ledger) revoke(h *Hold) {
	l.cutStrangers(h.bytes)
	h.become(revoked)
	h.waiter.Interrupt()
}

// cutStrangers cuts off clients without a key until the others have room for the bytes. They may use half of what
// the keys leave free, because a webhook or a signed request is among them until its whole body has arrived.
func (l *ledger) cutStrangers(bytes int64) {
	l.strangers.limit = max((l.keys.limit-l.keys.held)/2, l.assured)
	for other := l.strangers.surplus(bytes); other != nil; other = l.strangers.surplus(bytes) {
		other.become(cutOff)
		l.strained = true
		other.client.Interrupt()
	}
}

func (l *ledger) addLeaving(bytes int64) {
	l.leaving += bytes
	left := l.left.Load()
	switch many := l.leaving > l.assured/leavingPart; {
	case many && left == nil:
		l.left.Store(new(make(chan struct{})))
	case !many && left != nil:
		l.left.Store(nil)
		close(*left)
	}
}

// surplus returns the hold to revoke so that the bytes fit, or nil if they fit or none may be revoked. An owner
// loses nothing while it has less than an equal share.
func (s *side) surplus(bytes int64) *Hold {
	if s.held+bytes <= s.limit {
		return nil
	}
	var largest *holder
	for _, o := range s.holders {
		if o.revocable.oldest != nil && (largest == nil || o.held > largest.held) {
			largest = o
		}
	}
	if largest == nil || largest.held <= (s.limit-bytes)/int64(len(s.holders)) {
		return nil
	}
	return largest.leastNeeded()
}

func (o *holder) leastNeeded() *Hold {
	found := o.revocable.oldest
	h := found
	for seen := 0; seen < candidates && h != nil; seen++ {
		if h.bytes > found.bytes {
			found = h
		}
		h = h.newer
	}
	return found
}

// sideOf returns the side on which the holds of a state count, or nil.
func (l *ledger) sideOf(state holdState) *side {
	switch {
	case state.ofKey():
		return &l.keys
	case state.ofAddress():
		return &l.strangers
	default:
		return nil
	}
}

// enter returns the holder of an owner that gains a hold.
func (s *side) enter(owner uint64) *holder {
	o := s.holders[owner]
	if o == nil {
		o = s.newHolder(owner)
		s.holders[owner] = o
	}
	o.holds++
	return o
}

func (s *side) newHolder(owner uint64) *holder {
	o := s.spare
	s.spare = nil
	if o == nil {
		o = new(holder)
	}
	o.owner = owner
	return o
}

// leave forgets a holder if it has lost its last hold.
func (s *side) leave(o *holder) {
	o.holds--
	if o.holds == 0 {
		delete(s.holders, o.owner)
		s.spare = o
	}
}
