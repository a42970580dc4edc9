package budget

import (
	"slices"
	"sync"
	"time"
)

// Pool is an amount of memory that requests in progress share. It is safe for concurrent use. A nil Pool
// is unlimited.
//
// Each request has an owner. An owner may use one share, which is the size that was passed to [NewPool].
// The pool has another half share in reserve, so that other owners can still work when one owner has used
// its whole share.
//
// A request may take its memory in steps. The pool grants a step only if it could grant all the memory
// that the request may need. The request that received the latest grant can therefore always finish, so
// requests that hold a part of their memory cannot deadlock.
//
// In that check, a request counts as needing at most half a share, so that even a request that is larger
// than the pool can succeed. A reservation that actually grows beyond half a share is called oversized.
// Only one reservation at a time may be oversized.
//
// A slow client cannot keep other requests waiting. See [Reservation.BeginTransfer].
type Pool struct {
	size, reserve int64

	mu        sync.Mutex
	oversized *Reservation // the one reservation that may grow without limit (see [Pool] and [Reservation.Exceed]), or nil
	taken     int64        // the bytes that all owners hold, counting at most p.size for each owner
	accounts  map[uint64]*account
	turns     []*account // the accounts with waiting requests; the least recently served is first

	transfers  map[*Reservation]struct{}
	reclaiming bool // whether a call of [Pool.reclaim] is scheduled
}

// account tracks the memory that one owner holds or waits for.
type account struct {
	owner   uint64
	held    int64
	waiting []*request // first the requests that already hold memory, then new requests, the longest waiting first
}

// request asks for one step of a reservation.
type request struct {
	bytes     int64         // the size of the step
	held      int64         // what the reservation already holds
	need      int64         // the bytes that must be available before the pool grants this request, including the held bytes
	oversized *Reservation  // the reservation, if this step makes it oversized
	transfer  *transfer     // nil unless the request is reading from or writing to its client; see [Reservation.BeginTransfer]
	since     time.Time     // when its client began to wait
	granted   chan struct{} // closed when a waiting request gets its bytes
}

// NewPool returns a memory pool in which the requests of each owner may together use size bytes. It
// returns nil if size is 0.
func NewPool(size int64) *Pool {
	if size <= 0 {
		return nil
	}
	return &Pool{size: size, reserve: size / 2, accounts: make(map[uint64]*account), transfers: make(map[*Reservation]struct{})}
}

// Held returns the bytes that all owners hold.
func (p *Pool) Held() (bytes int64) {
	if p == nil {
		return 0
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, a := range p.accounts {
		bytes += a.held
	}
	return bytes
}

// Reservation is the memory that one request holds in a pool. It is not safe for concurrent use.
type Reservation struct {
	Pool  *Pool
	Owner uint64 // must not change while the reservation holds memory
	bytes int64

	transferring bool
	transfer     transfer
}

// Bytes returns the size of the reservation.
func (r *Reservation) Bytes() int64 { return r.bytes }

// Grow adds bytes to the reservation, and waits until the pool can grant them. The second argument is the
// largest size that the reservation will ever reach. Grow adds nothing and returns false if the deadline
// ends the wait, or if the pool has interrupted the reservation's transfer (see [Reservation.BeginTransfer]).
func (r *Reservation) Grow(bytes, total int64, by Deadline) bool {
	return r.grow(r.step(bytes, total), &by)
}

// TryGrow is like Grow, but neither waits nor overtakes a request that does. A total beyond the real one makes
// it succeed only while that much is free, up to half a share.
func (r *Reservation) TryGrow(bytes, total int64) bool {
	return r.grow(r.step(bytes, total), nil)
}

// Exceed is like Grow, but adds bytes beyond the total that the caller declared to Grow. The pool has not
// set such bytes aside, so requests that wait for them could deadlock. To prevent that, even a full pool
// grants them, but to only one request at a time.
func (r *Reservation) Exceed(bytes int64, by Deadline) bool {
	if r.Grow(bytes, r.bytes+bytes, Deadline{}) {
		return true
	}
	step := r.step(bytes, 0)
	step.oversized = r
	return r.grow(step, &by)
}

func (r *Reservation) step(bytes, total int64) request {
	step := request{bytes: bytes, held: r.bytes}
	if r.Pool == nil {
		return step
	}
	step.need = min(total, r.Pool.size/2)
	if r.bytes+bytes > r.Pool.size/2 {
		step.oversized = r
	}
	if r.transferring {
		step.transfer = &r.transfer
	}
	return step
}

func (r *Reservation) grow(step request, by *Deadline) bool {
	granted := r.Pool == nil || r.Pool.take(r.Owner, step, by)
	if granted {
		r.bytes += step.bytes
	}
	return granted
}

// Set changes the size of the reservation without waiting, even if the pool is full. It also ends any read
// from or write to the client that [Reservation.BeginTransfer] declared. It reports whether the pool had
// interrupted that read or write to give its memory to a waiting request.
func (r *Reservation) Set(bytes int64) (interrupted bool) {
	held := r.bytes
	r.bytes = bytes
	p := r.Pool
	if p == nil || bytes == held && !r.transferring {
		return false
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if r.transferring {
		if interrupted = r.transfer.interrupted; interrupted {
			held = 0
		}
		delete(p.transfers, r)
		r.transferring = false
	}
	if p.oversized == r && bytes < held && bytes <= p.size/2 {
		p.oversized = nil
	}
	p.adjust(p.account(r.Owner), bytes-held)
	return interrupted
}

// take grants a request, at once or within the deadline. Without a deadline, the request does not join the waiting ones.
func (p *Pool) take(owner uint64, r request, by *Deadline) bool {
	p.mu.Lock()
	if t := r.transfer; t != nil {
		if t.interrupted {
			p.mu.Unlock()
			return false
		}
		t.waiting = true
	}
	a := p.account(owner)
	if len(p.turns) == 0 && p.fitsShare(a, &r) && p.fitsPool(a, &r) {
		p.grant(a, &r)
		p.mu.Unlock()
		return true
	}
	if by == nil {
		if r.transfer != nil {
			r.transfer.waiting = false
		}
		p.forgetIfIdle(a)
		p.mu.Unlock()
		return false
	}
	r.since = time.Now().Add(-by.Waited)
	waiter := p.enqueue(a, r)
	p.serve()
	p.scheduleReclaim()
	p.mu.Unlock()
	return by.Await(waiter.granted, nil) || p.giveUp(a, waiter)
}

// giveUp ends a wait, and reports whether the request has been granted after all.
func (p *Pool) giveUp(a *account, waiter *request) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	at := slices.Index(a.waiting, waiter)
	if at < 0 {
		return true // The bytes were granted just as the wait ended.
	}
	p.dequeue(a, at)
	p.serve() // Requests that queued behind the timed-out one may be small enough to be granted now.
	p.forgetIfIdle(a)
	return false
}

// The caller of each method below must hold p.mu.

func (p *Pool) account(owner uint64) *account {
	a := p.accounts[owner]
	if a == nil {
		a = &account{owner: owner}
		p.accounts[owner] = a
	}
	return a
}

func (p *Pool) forgetIfIdle(a *account) {
	if a.held == 0 && len(a.waiting) == 0 {
		delete(p.accounts, a.owner)
	}
}

// adjust adds bytes, which may be negative, to the memory that the account a holds. It then grants the
// waiting requests for which the pool now has room.
func (p *Pool) adjust(a *account, bytes int64) {
	p.charge(a, bytes)
	p.serve()
	p.forgetIfIdle(a)
}

// charge adds bytes to an account. Bytes beyond the owner's share (p.size) do not count toward p.taken, so
// that one owner cannot use up the extra memory that the pool keeps for other owners (p.reserve).
func (p *Pool) charge(a *account, bytes int64) {
	p.taken += min(a.held+bytes, p.size) - min(a.held, p.size)
	a.held += bytes
}

func (p *Pool) grant(a *account, r *request) {
	p.charge(a, r.bytes)
	if r.oversized != nil {
		p.oversized = r.oversized
	}
	if t := r.transfer; t != nil {
		t.account, t.held, t.grownAt, t.waiting = a, t.held+r.bytes, time.Now(), false
	}
}

func (p *Pool) wouldBeSecondOversized(r *request) bool {
	return r.oversized != nil && p.oversized != nil && r.oversized != p.oversized
}

// fitsShare reports whether r and its owner's other requests together fit in the memory that one owner may
// use (p.size). It also reports false if r would make its reservation oversized while another one is,
// because only one at a time may be. A reservation becomes oversized when it grows beyond half of p.size,
// or when [Reservation.Exceed] takes bytes for which the pool has no room.
func (p *Pool) fitsShare(a *account, r *request) bool {
	return !p.wouldBeSecondOversized(r) && a.held-r.held+r.need <= p.size
}

// fitsPool reports whether the pool, including its reserve, has room for the bytes that r needs, in
// addition to what all other reservations hold. The parameter a is the account of r's owner.
func (p *Pool) fitsPool(a *account, r *request) bool {
	otherOwners := p.taken - min(a.held, p.size)
	return otherOwners+a.held-r.held+r.need <= p.size+p.reserve
}

func (p *Pool) enqueue(a *account, r request) *request {
	if len(a.waiting) == 0 {
		p.turns = append(p.turns, a)
	}
	r.granted = make(chan struct{})
	a.waiting = slices.Insert(a.waiting, a.placeOf(&r), &r)
	return &r
}

// placeOf returns the index at which a request joins the waiting ones.
func (a *account) placeOf(r *request) int {
	if r.held > 0 {
		return 0
	}
	for at, other := range slices.Backward(a.waiting) {
		if other.held > 0 || !other.since.After(r.since) {
			return at + 1
		}
	}
	return 0
}

func (p *Pool) dequeue(a *account, at int) {
	if a.waiting = slices.Delete(a.waiting, at, at+1); len(a.waiting) == 0 {
		p.turns = slices.DeleteFunc(p.turns, func(b *account) bool { return b == a })
	}
}

// serve grants waiting requests until none fits. Owners take turns.
func (p *Pool) serve() {
	for turn, at := p.next(); turn >= 0; turn, at = p.next() {
		a := p.turns[turn]
		p.turns = append(slices.Delete(p.turns, turn, turn+1), a)
		p.grant(a, a.waiting[at])
		close(a.waiting[at].granted)
		p.dequeue(a, at)
	}
}

// next returns the position of the next request to grant: its account's index in p.turns, and its index
// among that account's waiting requests. The first index is negative if no request can be granted.
//
// A request that already holds memory never queues behind another request, because the other requests may
// be waiting for it to finish and release its memory. A new request queues behind the earlier requests of
// its owner.
//
// A new request may overtake a request of another owner only if its need, plus what its own owner already
// holds, is at most half of p.reserve (the pool's memory beyond what one owner may use). This limit keeps
// an owner's stream of small requests from taking the memory that a large request is waiting for.
func (p *Pool) next() (turn, at int) {
	overtaking := false
	for turn, a := range p.turns {
		for at, r := range a.waiting {
			if r.held == 0 && (at > 0 || overtaking && a.held+r.need > p.reserve/2) {
				break
			}
			if p.fitsShare(a, r) {
				if p.fitsPool(a, r) {
					return turn, at
				}
				overtaking = true
			}
		}
	}
	return -1, 0
}
