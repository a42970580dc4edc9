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
	// borrowedPercent is the percentage of the keys' limit up to which [Hold.Borrow] succeeds.
	borrowedPercent = 90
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
	waiting         int64 // what the keys hold for requests that only wait
	heldAtResize    int64 // what the keys held after the last call of resize
	strained        bool  // whether memory was borrowed or short since the last call of resize

	leaving int64                         // the holds whose clients were interrupted, but which are not released yet
	left    atomic.Pointer[chan struct{}] // set while they are many, and closed when they no longer are
}

// side is the part of a ledger for one kind of owner.
type side struct {
	limit   int64
	held    int64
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

// Hold is the memory of one request in progress. It belongs to the client's address until [Hold.Claim] gives it to
// a key, and may be revoked at any time until then. Afterwards it is revoked only while the request waits.
// Its methods are safe for concurrent use. A nil Hold counts nothing, and is never refused.
type Hold struct {
	ledger  *ledger
	address uint64
	client  Client

	bytes        int64
	side         *side // nil once the hold has been released, or its client has been interrupted
	holder       *holder
	listed       bool  // whether the hold is in holder.revocable
	older, newer *Hold // its neighbors there
	waiter       Client
	working      bool
	revoked      bool
	leaving      bool
}

func newLedger(limit int64) *ledger {
	l := &ledger{assured: limit / assuredPart, newcomers: limit / newcomersPart}
	l.strangers = side{limit: l.assured, holders: make(map[uint64]*holder)}
	l.keys = side{limit: l.assured, holders: make(map[uint64]*holder)}
	return l
}

// Hold counts the memory of a request whose key is not known yet. It always succeeds, because older holds give way.
// If this one has to give way in turn, the client is interrupted. That call must not block.
func (m *Memory) Hold(address uint64, bytes int64, client Client) *Hold {
	if m == nil {
		return nil
	}
	h := new(Hold)
	m.Begin(h, address, bytes, client)
	return h
}

// Begin is like [Memory.Hold] for a caller that has allocated the Hold itself. The Memory must not be nil.
func (m *Memory) Begin(h *Hold, address uint64, bytes int64, client Client) {
	l := m.ledger
	*h = Hold{ledger: l, address: address, client: client, bytes: bytes}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.addStranger(h)
}

// Claim gives the hold to a key, and reports whether there is room for it. Otherwise the caller must reject the
// request. A hold keeps its first key.
func (h *Hold) Claim(key uint64) bool {
	if h == nil {
		return true
	}
	l := h.ledger
	l.mu.Lock()
	defer l.mu.Unlock()
	if h.side == &l.keys {
		return true
	}
	if h.side != &l.strangers || h.revoked {
		return false
	}
	h.leave()
	if !l.admits(key, h.bytes) {
		l.addStranger(h)
		return false
	}
	h.enter(&l.keys, key)
	return true
}

// Grow adds bytes that the request is about to take, and reports whether there is room for them.
func (h *Hold) Grow(bytes int64) bool {
	if h == nil {
		return true
	}
	l := h.ledger
	l.mu.Lock()
	defer l.mu.Unlock()
	if h.side == &l.keys && !l.admits(h.holder.owner, bytes) {
		return false
	}
	h.add(bytes)
	return h.side != nil
}

// Proceed is like [Hold.Grow] for bytes that every admitted request will take. They may exceed the keys' limit by
// the newcomers' part. If even that is taken, the request counts as a stranger's, and the caller must reject it.
func (h *Hold) Proceed(bytes int64) bool {
	l := h.ledger
	l.mu.Lock()
	defer l.mu.Unlock()
	refused := false
	if h.side == &l.keys {
		l.endWaits(bytes)
		fits := l.keys.held+bytes <= l.keys.limit+l.newcomers
		refused = !fits && !l.holdsLittle(h.holder.owner, bytes)
	}
	if refused {
		h.leave()
		l.addStranger(h)
	}
	h.add(bytes)
	return !refused
}

// Borrow is like [Hold.Grow] for a request that has another way to get the bytes. It succeeds only while so much is free
// that no other request is refused for them.
func (h *Hold) Borrow(bytes int64) bool {
	if h == nil {
		return true
	}
	l := h.ledger
	l.mu.Lock()
	defer l.mu.Unlock()
	fits := l.keys.held+bytes <= l.keys.limit
	leavesRoom := l.keys.held-l.waiting+bytes <= l.keys.limit/100*borrowedPercent
	if h.side != &l.keys || !fits || !leavesRoom {
		return false
	}
	h.add(bytes)
	return true
}

// Add counts bytes that cannot be refused, or gives some back if the number is negative.
func (h *Hold) Add(bytes int64) {
	if h == nil || bytes == 0 {
		return
	}
	h.ledger.mu.Lock()
	defer h.ledger.mu.Unlock()
	h.add(bytes)
}

// BeginWait declares that the request only waits, and loses nothing if it ends now. Until [Hold.EndWait], the
// waiter may be interrupted to make room for another request, or at once if there is none. That call must not block.
func (h *Hold) BeginWait(waiter Client) {
	if h == nil {
		return
	}
	l := h.ledger
	l.mu.Lock()
	defer l.mu.Unlock()
	if h.side != &l.keys {
		return
	}
	h.waiter = waiter
	if !l.keepsWait(h.holder) {
		l.revoke(h)
		return
	}
	h.endWork()
	h.addWaiting(h.bytes)
	h.holder.revocable.push(h)
}

// EndWait reports whether the hold was revoked, in which case the caller must end the request.
func (h *Hold) EndWait() (revoked bool) {
	if h == nil {
		return false
	}
	l := h.ledger
	l.mu.Lock()
	defer l.mu.Unlock()
	if h.side == &l.keys {
		h.protect()
	}
	return h.revoked
}

// Release gives the memory back. Nobody is interrupted afterwards.
func (h *Hold) Release() {
	if h == nil {
		return
	}
	h.ledger.mu.Lock()
	defer h.ledger.mu.Unlock()
	h.leave()
	if h.leaving {
		h.leaving = false
		h.ledger.addLeaving(-h.bytes)
	}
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

// held returns the bytes of all holds.
func (l *ledger) held() int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.strangers.held + l.keys.held
}

// loan describes what the keys hold beyond the assured bytes.
type loan struct {
	bytes    int64
	waiting  int64 // how much could be taken back at once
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
	before := loan{bytes: max(high-l.assured, 0), waiting: l.waiting, strained: l.strained}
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

// revoke ends a waiting request. It counts as a stranger's until it has responded, so that a client which does not
// read the response is cut off.
func (l *ledger) revoke(h *Hold) {
	h.leave()
	h.revoked = true
	h.waiter.Interrupt()
	l.addStranger(h)
}

// addStranger counts a hold for its address, after it has cut off other clients without a key to make room.
func (l *ledger) addStranger(h *Hold) {
	l.cutStrangers(h.bytes)
	h.enter(&l.strangers, h.address)
	h.holder.revocable.push(h)
}

// cutStrangers cuts off clients without a key until the others have room for the bytes. They may use half of what
// the keys leave free, because a webhook or a signed request is among them until its whole body has arrived.
func (l *ledger) cutStrangers(bytes int64) {
	l.strangers.limit = max((l.keys.limit-l.keys.held)/2, l.assured)
	for other := l.strangers.surplus(bytes); other != nil; other = l.strangers.surplus(bytes) {
		other.leave()
		l.strained = true
		other.leaving = true
		l.addLeaving(other.bytes)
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

func (h *Hold) add(bytes int64) {
	l := h.ledger
	switch h.side {
	case &l.strangers:
		h.leave()
		h.bytes += bytes
		l.addStranger(h)
	case &l.keys:
		h.bytes += bytes
		h.holder.held += bytes
		l.keys.held += bytes
		if h.listed {
			h.addWaiting(bytes)
		}
	}
}

func (h *Hold) addWaiting(bytes int64) {
	h.ledger.waiting += bytes
	h.holder.waiting += bytes
}

func (h *Hold) enter(s *side, owner uint64) {
	o := s.holders[owner]
	if o == nil {
		o = s.newHolder(owner)
		s.holders[owner] = o
	}
	o.holds++
	o.held += h.bytes
	s.held += h.bytes
	h.side = s
	h.holder = o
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

func (h *Hold) leave() {
	if h.side == nil {
		return
	}
	h.protect()
	h.endWork()
	h.side.held -= h.bytes
	h.holder.held -= h.bytes
	h.holder.holds--
	if h.holder.holds == 0 {
		delete(h.side.holders, h.holder.owner)
		h.side.spare = h.holder
	}
	h.side = nil
	h.holder = nil
}

// protect keeps the hold from being revoked.
func (h *Hold) protect() {
	if h.listed && h.side == &h.ledger.keys {
		h.addWaiting(-h.bytes)
	}
	if h.listed {
		h.holder.revocable.remove(h)
	}
}
