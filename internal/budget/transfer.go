package budget

import (
	"cmp"
	"slices"
	"time"
)

const (
	// A [transfer] is stalled if its [Reservation] grew during the transfer, but has not grown again for
	// stalledAfter. Any transfer is slow once its total duration reaches slowAfter.
	stalledAfter = time.Second
	slowAfter    = 3 * time.Second
	// reclaimInterval is how often the pool looks for stalled or slow transfers while requests wait.
	reclaimInterval = 100 * time.Millisecond
)

// Client is the other end of a transfer.
type Client interface {
	// Interrupt makes the transfer fail at once. It is called with the pool's lock held, and
	// never after the transfer has ended.
	Interrupt()
}

// transfer is a period in which a request reads from its client or writes to it. The client's speed then
// determines how long the reservation holds its memory. The pool's lock guards all fields.
type transfer struct {
	client      Client
	account     *account // the memory account of the reservation's owner; nil while the reservation holds nothing
	held        int64
	begunAt     time.Time
	grownAt     time.Time // zero unless the reservation has grown during the transfer
	waiting     bool      // the request is waiting for the pool, not for its client
	interrupted bool      // the pool has taken the memory back
}

// BeginTransfer declares that the request is about to read from its client or write to it. Until the next
// call of Set, the pool may interrupt the transfer and give its memory to a waiting request:
//   - A stalled transfer may be interrupted for any request.
//   - A slow transfer may be interrupted only for a request whose owner holds less memory than the
//     transfer's owner.
//
// The pool first interrupts the transfers of the owner that holds the most memory.
func (r *Reservation) BeginTransfer(client Client) {
	p := r.Pool
	if p == nil || r.transferring {
		return
	}
	r.transferring = true
	p.mu.Lock()
	defer p.mu.Unlock()
	r.transfer = transfer{client: client, account: p.accounts[r.Owner], held: r.bytes, begunAt: time.Now()}
	p.transfers[r] = struct{}{}
}

// reclaim interrupts stalled or slow transfers whose memory is needed by waiting requests.
func (p *Pool) reclaim() {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	var late []*Reservation
	for r := range p.transfers {
		if t := &r.transfer; t.held > 0 && !t.waiting && (t.stalled(now) || t.slow(now)) {
			late = append(late, r)
		}
	}
	slices.SortFunc(late, func(a, b *Reservation) int {
		return cmp.Or(cmp.Compare(b.transfer.account.held, a.transfer.account.held), cmp.Compare(b.transfer.held, a.transfer.held))
	})
	for _, r := range late {
		if slices.ContainsFunc(p.turns, func(a *account) bool { return p.givesWay(r, a, now) }) {
			p.interrupt(r)
		}
	}
	p.reclaiming = false
	p.scheduleReclaim()
}

// The caller of each method below must hold the pool's lock.

func (t *transfer) stalled(now time.Time) bool {
	return !t.grownAt.IsZero() && now.Sub(t.grownAt) >= stalledAfter
}

func (t *transfer) slow(now time.Time) bool { return now.Sub(t.begunAt) >= slowAfter }

func (p *Pool) scheduleReclaim() {
	if !p.reclaiming && len(p.turns) > 0 {
		p.reclaiming = true
		time.AfterFunc(reclaimInterval, p.reclaim)
	}
}

// givesWay reports whether the pool must interrupt holder, whose client is stalled or slow, to free memory
// for the first waiting request of the account a. The pool interrupts holder only if freeing its memory
// would help that request. If the client is merely slow, holder's account must also hold more memory than
// a does.
func (p *Pool) givesWay(holder *Reservation, a *account, now time.Time) bool {
	t, r := &holder.transfer, a.waiting[0]
	switch {
	case !t.stalled(now) && t.account.held <= a.held:
		return false
	case p.wouldBeSecondOversized(r):
		return holder == p.oversized
	case !p.fitsShare(a, r):
		return t.account == a
	}
	return !p.fitsPool(a, r)
}

func (p *Pool) interrupt(r *Reservation) {
	t := &r.transfer
	t.client.Interrupt()
	t.interrupted = true
	delete(p.transfers, r)
	if p.oversized == r {
		p.oversized = nil
	}
	p.adjust(t.account, -t.held)
}
