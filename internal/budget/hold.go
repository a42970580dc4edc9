package budget

// Hold is the memory of one request in progress. Its life cycle is:
//
//  1. [Memory.Begin] counts it for the client's address, as anonymous.
//  2. [Hold.Claim] gives it to a key, which makes it active.
//  3. It is working from [Hold.BeginWork] to [Hold.EndWork], and waiting from [Hold.BeginWait] to [Hold.EndWait].
//  4. [Hold.Release] ends it, whatever its state.
//
// If others need its memory, a waiting hold is revoked, and an anonymous or revoked one is cut off. Neither is undone.
//
// A hold grows with [Hold.Grow] if the request can still be refused, and otherwise with [Hold.Add].
// Its methods are safe for concurrent use. A nil Hold counts nothing, and is never refused.
type Hold struct {
	ledger  *ledger
	address uint64
	key     uint64
	client  Client
	waiter  Client

	state        holdState
	bytes        int64
	holder       *holder // nil unless the hold is on one of the ledger's sides
	older, newer *Hold   // its neighbors in holder.revocable
}

type holdState uint8

const (
	released  holdState = iota // It counts for nothing.
	anonymous                  // The request's key is not known yet.
	active                     // The request belongs to a key, and may depend on its client.
	working                    // The request needs nothing more from its client.
	waiting                    // The request loses nothing if it ends now.
	revoked                    // The wait was ended. It counts for the address, so that a client which does not read the response is cut off.
	cutOff                     // The client was interrupted, but the request has yet to end.
)

func (s holdState) ofKey() bool { return s == active || s == working || s == waiting }

func (s holdState) ofAddress() bool { return s == anonymous || s == revoked }

// Begin counts the memory of a request whose key is not known yet, in a hold that is new or released. It always succeeds,
// because older holds give way. If this one has to give way in turn, the client is interrupted. That call must not block.
func (m *Memory) Begin(h *Hold, address uint64, bytes int64, client Client) {
	l := m.ledger
	l.mu.Lock()
	defer l.mu.Unlock()
	*h = Hold{ledger: l, address: address, client: client, bytes: bytes}
	l.cutStrangers(bytes)
	h.become(anonymous)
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
	if h.state != anonymous {
		return h.state.ofKey()
	}
	h.become(released) // The polls that end for it become strangers, and must not cut it off.
	if !l.admits(key, h.bytes) {
		l.cutStrangers(h.bytes)
		h.become(anonymous)
		return false
	}
	h.key = key
	h.become(active)
	return true
}

// Grow adds bytes that a key's request is about to take, and reports whether there is room for them.
func (h *Hold) Grow(bytes int64) bool {
	if h == nil {
		return true
	}
	l := h.ledger
	l.mu.Lock()
	defer l.mu.Unlock()
	if h.state.ofKey() && !l.admits(h.key, bytes) {
		return false
	}
	h.add(bytes)
	return h.state != cutOff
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

// HasSpare reports whether the hold could grow by the bytes without ending a long poll, and leave the other requests
// within the given percentage of their limit. A request asks this before it borrows memory that others need more.
func (h *Hold) HasSpare(bytes, percent int64) bool {
	if h == nil {
		return true
	}
	l := h.ledger
	l.mu.Lock()
	defer l.mu.Unlock()
	s := l.sideOf(h.state)
	if s == nil {
		return false
	}
	fits := s.held+bytes <= s.limit
	leavesRoom := s.held-s.waiting+bytes <= s.limit/100*percent
	return fits && leavesRoom
}

// BeginWork declares that the request needs nothing more from its client, so that it also makes progress while
// [Memory.Pace] waits.
func (h *Hold) BeginWork() { h.move(active, working) }

// EndWork declares that the request depends on its client again.
func (h *Hold) EndWork() { h.move(working, active) }

// BeginWait declares that the request only waits, and loses nothing if it ends now. Until [Hold.EndWait], the
// waiter may be interrupted to make room for another request, or at once if there is none. That call must not block.
func (h *Hold) BeginWait(waiter Client) {
	if h == nil {
		return
	}
	l := h.ledger
	l.mu.Lock()
	defer l.mu.Unlock()
	if !h.state.ofKey() {
		return
	}
	h.waiter = waiter
	if l.keepsWait(h.holder) {
		h.become(waiting)
	} else {
		l.revoke(h)
	}
}

// EndWait reports whether the hold was taken from its key, in which case the caller must end the request.
func (h *Hold) EndWait() (taken bool) {
	return h != nil && !h.move(waiting, active).ofKey()
}

// Release gives the memory back. Nobody is interrupted afterwards.
func (h *Hold) Release() {
	if h == nil {
		return
	}
	h.ledger.mu.Lock()
	defer h.ledger.mu.Unlock()
	h.become(released)
}

// move changes the state if it is the given one, and returns the resulting state.
func (h *Hold) move(from, to holdState) holdState {
	if h == nil {
		return released
	}
	h.ledger.mu.Lock()
	defer h.ledger.mu.Unlock()
	if h.state == from {
		h.become(to)
	}
	return h.state
}

// The caller of each method below must hold the ledger's lock.

func (h *Hold) add(bytes int64) {
	h.count(-1)
	h.bytes += bytes
	h.count(1)
	if h.state.ofAddress() {
		h.ledger.cutStrangers(0)
	}
}

// become changes the hold's state, and keeps the ledger's owners and totals in step with it.
func (h *Hold) become(next holdState) {
	l := h.ledger
	h.count(-1)
	if h.mayGiveWay() {
		h.holder.revocable.remove(h)
	}
	changesSide := l.sideOf(h.state) != l.sideOf(next)
	if changesSide && h.holder != nil {
		l.sideOf(h.state).leave(h.holder)
		h.holder = nil
	}
	h.state = next
	switch {
	case changesSide && next.ofKey():
		h.holder = l.keys.enter(h.key)
	case changesSide && next.ofAddress():
		h.holder = l.strangers.enter(h.address)
	}
	if h.mayGiveWay() {
		h.holder.revocable.push(h)
	}
	h.count(1)
}

func (h *Hold) mayGiveWay() bool { return h.state == waiting || h.state.ofAddress() }

// count adds the hold to each total that its state belongs to, or subtracts it if the sign is negative.
func (h *Hold) count(sign int) {
	l := h.ledger
	bytes := int64(sign) * h.bytes
	if h.holder != nil {
		h.holder.held += bytes
		l.sideOf(h.state).held += bytes
	}
	switch h.state {
	case working:
		h.holder.working += sign
	case waiting:
		h.holder.waiting += bytes
		l.keys.waiting += bytes
	case cutOff:
		l.addLeaving(bytes)
	}
}
