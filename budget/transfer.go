package budget

import (
	"cmp"
	"slices"
	"time"
)

const (
	// A transfer that grows in steps is stalled once a step has taken stalledAfter. Any transfer
	// is slow once it has taken slowAfter in all.
	stalledAfter = time.Second
	slowAfter    = 3 * time.Second
	// reclaimInterval is how often the pool looks for such transfers while requests wait.
	reclaimInterval = 100 * time.Millisecond
)

// Client is the other end of a transfer.
type Client interface {
	// Interrupt makes the transfer fail at once. It is called with the pool's lock held, and
	// never after the transfer has ended.
	Interrupt()
}

// transfer is a period in which a client decides how long a reservation holds its memory. The
// pool's lock guards it.
type transfer struct {
	client      Client
	account     *account // nil while the reservation holds nothing
	held        int64
	begunAt     time.Time
	grownAt     time.Time // zero unless the reservation has grown during the transfer
	waiting     bool      // the request is waiting for the pool, not for its client
	interrupted bool      // the pool has taken the memory back
}

// BeginTransfer declares that the request is about to read from its client or write to it. Until
// the next call of Set, the pool may interrupt the client and take the memory back for a waiting
// request. A stalled transfer gives way to any request, and a slow one to the requests of owners
// that hold less. The owner that holds the most gives way first.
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

// reclaim interrupts the transfers that keep requests waiting.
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

// The caller of the methods below holds the lock.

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

// givesWay reports whether a late transfer must end for the first waiting request of an account.
// It must only if it holds what that request lacks.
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
