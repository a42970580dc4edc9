package client

import (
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

// renewAll renews leases of one queue. The response to a batch does not say how much time remains, so one
// lease is renewed alone at the same time, and its remaining time stands for all.
func (c *Client) renewAll(ctx context.Context, leases []string, leaseFor time.Duration) []renewal {
	renewals := make([]renewal, len(leases))
	first := make(chan renewal, 1)
	go func() { first <- c.renew(ctx, leases[0], leaseFor) }()
	if len(leases) > 1 {
		settles := make([]Settle, len(leases))
		for i, lease := range leases {
			settles[i] = Settle{Lease: lease, Op: OpRenew, LeaseFor: leaseFor}
		}
		outcomes, _ := c.runBatch(ctx, len(settles), c.settleBatch(settles))
		for i, o := range outcomes {
			if renewals[i].expiresAt = o.leaseExpiresAt; o.err != nil {
				renewals[i].err = o.err
			}
		}
	}
	renewals[0] = <-first
	sample := &renewals[0]
	for i := 1; i < len(renewals); i++ {
		switch r := &renewals[i]; {
		case r.err != nil:
		case leaseGone(sample.err):
			*r, sample = c.renew(ctx, leases[i], leaseFor), r
		case sample.err != nil || sample.end.IsZero() || r.expiresAt.IsZero():
			*r = *sample
		default:
			r.end = sample.end.Add(r.expiresAt.Sub(sample.expiresAt))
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
			for i, r := range keeper.renewAll(ctx, leases, time.Duration(seconds)*time.Second) {
				if r.err == nil {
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
// has passed. Leases that are halfway there are renewed with it, so the number of requests depends on the
// length of the leases and not on their number.
type renewer struct {
	due chan struct{}

	mu     sync.Mutex
	leases map[*keptLease]*renewalTimes
}

type renewalTimes struct {
	earliest, end time.Time
	due, expiry   *time.Timer
}

func newRenewer() *renewer {
	return &renewer{due: make(chan struct{}, 1), leases: map[*keptLease]*renewalTimes{}}
}

func (n *renewer) add(l *keptLease) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.schedule(l, l.delivery.end, (time.Until(l.delivery.end)-l.delivery.age)/3)
}

func (n *renewer) remove(l *keptLease) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.schedule(l, time.Time{}, 0)
}

// schedule makes a lease due after a pause, or never if end is zero. The caller must hold n.mu.
func (n *renewer) schedule(l *keptLease, end time.Time, pause time.Duration) {
	if old := n.leases[l]; old != nil {
		old.due.Stop()
		old.expiry.Stop()
		delete(n.leases, l)
	}
	if end.IsZero() {
		return
	}
	n.leases[l] = &renewalTimes{
		earliest: time.Now().Add(pause / 2), end: end,
		expiry: time.AfterFunc(time.Until(end), func() { l.cancel(ErrLeaseLost) }),
		due: time.AfterFunc(pause, func() {
			select {
			case n.due <- struct{}{}:
			default:
			}
		}),
	}
}

// run renews leases until ctx ends.
func (n *renewer) run(ctx context.Context) {
	for {
		select {
		case <-n.due:
			n.renewDue(ctx)
		case <-ctx.Done():
			return
		}
	}
}

func (n *renewer) renewDue(ctx context.Context) {
	var due []*keptLease
	var tokens []string
	var lastEnd time.Time
	n.mu.Lock()
	now := time.Now()
	for l, times := range n.leases {
		if !now.Before(times.earliest) && now.Before(times.end) {
			due, tokens = append(due, l), append(tokens, l.delivery.Lease)
			if times.end.After(lastEnd) {
				lastEnd = times.end
			}
		}
	}
	n.mu.Unlock()
	if len(due) == 0 {
		return
	}
	ctx, cancel := context.WithDeadline(ctx, lastEnd)
	defer cancel()
	c, leaseFor := due[0].client, min(due[0].run.LeaseFor, longestLease)
	for i, r := range c.renewAll(ctx, tokens, leaseFor) {
		n.record(due[i], r, now)
	}
}

func (n *renewer) record(l *keptLease, r renewal, requested time.Time) {
	n.mu.Lock()
	defer n.mu.Unlock()
	switch times := n.leases[l]; {
	case times == nil: // The message was settled meanwhile.
	case r.err == nil:
		n.schedule(l, r.end, time.Until(r.end)/3)
		if r.end.IsZero() || ageOf(requested) < time.Until(r.end) {
			select {
			case l.confirmed <- struct{}{}:
			default:
			}
		}
	case leaseGone(r.err):
		n.schedule(l, time.Time{}, 0)
		l.lose()
	default:
		n.schedule(l, times.end, min(max(time.Until(times.end)/4, firstPause), errorPause))
		l.run.reportLater(l.delivery, r.err)
	}
}
