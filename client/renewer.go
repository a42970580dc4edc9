package client

import (
	"cmp"
	"context"
	"net/http"
	"strconv"
	"sync"
	"time"
)

// renewal is the result of renewing one lease.
type renewal struct {
	expiresAt time.Time // by the server's clock
	end       time.Time // by this process's clock; zero if the lease never expires
	err       error
}

const (
	// renewEvery is the longest pause between renewals, which also tell a handler that its message was cancelled.
	renewEvery = 4 * time.Second
	// renewBriefAfter is when a brief lease gets its queue's full length.
	renewBriefAfter = time.Second
)

// renewAll renews leases in one request. If counts is set, their expiry can fail a last attempt.
func (c *Client) renewAll(ctx context.Context, leases []string, leaseFor time.Duration, counts bool) []renewal {
	settles := make([]Settle, len(leases))
	for i, lease := range leases {
		settles[i] = Settle{Lease: lease, Op: OpRenew, LeaseFor: leaseFor, guards: !counts}
	}
	if len(settles) == 1 {
		return []renewal{c.renew(ctx, settles[0])}
	}
	outcomes, _ := c.runBatch(ctx, len(settles), c.settleBatch(settles))
	renewals := make([]renewal, len(leases))
	for i, o := range outcomes {
		renewals[i] = renewal{expiresAt: o.leaseExpiresAt, end: o.leaseEnd}
		if o.err != nil {
			renewals[i].err = o.err
		}
	}
	return renewals
}

// keepDuringDownload renews the leases that the receive k was granted, until the returned function is
// called. It records the renewals in the response, of which it needs only the headers. It makes no request
// unless the download lasts for a third of the lease.
func (c *Client) keepDuringDownload(ctx context.Context, k call, a *response) (stop func()) {
	left, expires := a.remaining()
	if !expires {
		return func() {}
	}
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan struct{})
	first := time.AfterFunc(left/3, func() {
		defer close(done)
		expiry := time.AfterFunc(time.Until(a.began.Add(left)), cancel)
		defer expiry.Stop()
		keeper := c.WithRetries(DefaultRetryFor, failoverWithin(left), nil)
		leases := keeper.leasesOf(ctx, k, a.header)
		seconds, _ := strconv.Atoi(k.query.Get(paramLeaseSeconds))
		a.renewed = map[string]renewal{}
		for len(leases) > 0 && ctx.Err() == nil {
			for i, r := range keeper.renewAll(ctx, leases, time.Duration(seconds)*time.Second, false) {
				if r.err == nil && !r.end.IsZero() {
					a.renewed[leases[i]], left = r, time.Until(r.end)
					expiry.Reset(left)
				}
			}
			sleep(ctx, left/3)
		}
	})
	return func() {
		cancel()
		if !first.Stop() {
			<-done
		}
	}
}

// leasesOf returns the leases of a receive whose body has not arrived, or none if the cluster cannot tell.
func (c *Client) leasesOf(ctx context.Context, k call, header http.Header) (leases []string) {
	if lease := header.Get(headerLease); lease != "" {
		return []string{lease}
	}
	if key := k.query.Get(paramReceiveKey); key != "" {
		deliveries, _ := c.leasedUnder(ctx, k.receivesFrom, key)
		for _, d := range deliveries {
			leases = append(leases, d.Lease)
		}
	}
	return leases
}

// renewer renews a consumer's leases in shared requests. A lease is due when a third of its remaining time
// has passed, or after [renewEvery]. Leases that are halfway there are renewed with it, so the number of
// requests does not depend on the number of leases.
type renewer struct {
	due   wakeup
	round sync.Mutex // held during each request, so that none undoes the terms of a later one

	mu      sync.Mutex
	leases  map[*keptLease]renewalTimes
	timer   *time.Timer // calls [renewer.check]; one for each lease would cost more than a quick job
	checkAt time.Time   // zero while the timer is stopped
}

type renewalTimes struct {
	earliest time.Time
	due      time.Time
	end      time.Time // zero if the lease never expires
}

// pauseWithin returns a part of the time until a lease ends, but at most [renewEvery].
func pauseWithin(end time.Time, parts time.Duration) time.Duration {
	if end.IsZero() {
		return renewEvery
	}
	return min(time.Until(end)/parts, renewEvery)
}

func newRenewer() *renewer {
	n := &renewer{due: make(wakeup, 1), leases: map[*keptLease]renewalTimes{}}
	n.timer = time.AfterFunc(renewEvery, n.check)
	n.timer.Stop()
	return n
}

func (n *renewer) add(l *keptLease) {
	n.mu.Lock()
	defer n.mu.Unlock()
	d := l.delivery
	pause := renewEvery
	if !d.end.IsZero() {
		pause = pauseWithin(d.end.Add(-d.age), 3)
	}
	if d.brief {
		pause = min(pause, renewBriefAfter)
	}
	n.schedule(l, d.end, pause)
}

func (n *renewer) remove(l *keptLease) {
	n.mu.Lock()
	defer n.mu.Unlock()
	delete(n.leases, l)
}

// schedule makes a lease due after a pause. The caller must hold n.mu.
func (n *renewer) schedule(l *keptLease, end time.Time, pause time.Duration) {
	now := time.Now()
	times := renewalTimes{earliest: now.Add(pause / 2), due: now.Add(pause), end: end}
	n.leases[l] = times
	n.checkBy(times.due)
	n.checkBy(times.end)
}

// checkBy sees to it that [renewer.check] runs by a time, unless that is zero. The caller must hold n.mu.
func (n *renewer) checkBy(at time.Time) {
	isSooner := n.checkAt.IsZero() || at.Before(n.checkAt)
	if !at.IsZero() && isSooner {
		n.checkAt = at
		n.timer.Reset(time.Until(at))
	}
}

// check starts the renewals that are due, and cancels the handlers whose leases have ended, even while a renewal hangs.
func (n *renewer) check() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.checkAt = time.Time{}
	now := time.Now()
	for l, times := range n.leases {
		hasEnded := !times.end.IsZero() && !now.Before(times.end)
		switch {
		case hasEnded:
			l.cancel(ErrLeaseLost)
		case now.Before(times.due):
			n.checkBy(times.due)
			n.checkBy(times.end)
		default:
			n.due.signal()
			n.checkBy(times.end)
		}
	}
}

// run renews leases until ctx ends.
func (n *renewer) run(ctx context.Context) {
	for {
		select {
		case <-n.due:
			n.renewDue(ctx, false)
			n.renewDue(ctx, true)
		case <-ctx.Done():
			return
		}
	}
}

// renewAs renews a lease at once, and sets whether this and the later renewals make a last attempt count.
func (n *renewer) renewAs(l *keptLease, counts bool) {
	n.round.Lock()
	defer n.round.Unlock()
	l.counts = counts
	n.renew(l.ctx, []*keptLease{l})
}

func (n *renewer) renewDue(ctx context.Context, counts bool) {
	n.round.Lock()
	defer n.round.Unlock()
	var due []*keptLease
	var lastEnd time.Time
	n.mu.Lock()
	now := time.Now()
	for l, times := range n.leases {
		end := cmp.Or(times.end, now.Add(DefaultRetryFor))
		if l.counts == counts && !now.Before(times.earliest) && now.Before(end) {
			due = append(due, l)
			if end.After(lastEnd) {
				lastEnd = end
			}
		}
	}
	n.mu.Unlock()
	if len(due) == 0 {
		return
	}
	ctx, cancel := context.WithDeadline(ctx, lastEnd)
	defer cancel()
	n.renew(ctx, due)
}

// renew renews leases that have the same terms. The caller must hold n.round.
func (n *renewer) renew(ctx context.Context, leases []*keptLease) {
	tokens := make([]string, len(leases))
	for i, l := range leases {
		tokens[i] = l.delivery.Lease
	}
	first := leases[0]
	requested := time.Now()
	for i, r := range first.client.renewAll(ctx, tokens, min(first.run.LeaseFor, longestLease), first.counts) {
		n.record(leases[i], r, requested)
	}
}

func (n *renewer) record(l *keptLease, r renewal, requested time.Time) {
	n.mu.Lock()
	defer n.mu.Unlock()
	switch times, kept := n.leases[l]; {
	case !kept: // The message was settled meanwhile.
	case r.err == nil:
		n.schedule(l, r.end, pauseWithin(r.end, 3))
		l.warnIfLong(r.end)
		if r.end.IsZero() || ageOf(requested) < time.Until(r.end) {
			select {
			case l.confirmed <- struct{}{}:
			default:
			}
		}
	case leaseGone(r.err):
		delete(n.leases, l)
		l.lose()
	default:
		n.schedule(l, times.end, max(pauseWithin(times.end, 4), firstPause))
		l.run.reportLater(l.delivery, r.err)
	}
}
