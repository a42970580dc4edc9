package sim

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spoolraft/spoolraft/fsm"
)

// The queues with tenants have their own spool, so that the other clients do not notice them.
const (
	tenantSpool  = "tenants"
	sharedQueue  = "shared"  // Workers compete for this queue's leases, of which each tenant may hold sharedLimit.
	blockedQueue = "blocked" // This queue allows one lease per tenant. Each call of [run.checkTenants] takes a lease and leaves it for the next call to ack.

	sharedLimit = 2
	// wakeTime is how soon after an ack a healthy cluster must wake a long poll. It is shorter than the
	// interval of the leader's periodic search for polls to wake. Otherwise, that search could hide a bug in
	// which the ack fails to wake the poll.
	wakeTime = 100 * time.Millisecond
)

func tenantSend(queue, tenant string) fsm.Command {
	envelope, err := fsm.Envelope{}.WithTenant(tenant)
	if err != nil {
		panic(err)
	}
	return fsm.Command{Op: fsm.OpSend, Spool: tenantSpool, Queue: queue, Envelope: envelope}
}

func tenantSettlement(op fsm.Op, id fsm.MessageID, moves uint32) fsm.Command {
	return fsm.Command{Op: op, Spool: tenantSpool, Token: fsm.Token{Sort: fsm.Lease, Queue: id.Queue, Message: id.Message, Moves: moves}}
}

// slots records the leases that workers hold. It treats a lease as live from the receive's response until
// the worker sends a request that ends the lease, such as an ack, or the lease's deadline passes. The
// cluster must count the lease toward the tenant's limit for at least that long.
type slots struct {
	mu   sync.Mutex
	held map[string][]*slot // by tenant
}

type slot struct{ fromMs, untilMs int64 }

// take records a lease and returns how many leases the tenant held at once, so that the caller can check
// the tenant's limit. It counts the recorded leases that were live when the newest of them was granted,
// and forgets the others.
func (s *slots) take(tenant string, taken *slot) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	held, latestMs := append(s.held[tenant], taken), taken.fromMs
	for _, other := range held {
		latestMs = max(latestMs, other.fromMs)
	}
	s.held[tenant] = slices.DeleteFunc(held, func(other *slot) bool { return other.untilMs <= latestMs })
	return len(s.held[tenant])
}

func (s *slots) free(tenant string, freed *slot) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.held[tenant] = slices.DeleteFunc(s.held[tenant], func(other *slot) bool { return other == freed })
}

// workForTenants sends a message and receives a few. After a while, it acks or releases most of the
// received messages, and lets the other leases expire.
func (c *client) workForTenants() {
	out := c.do(tenantSend(sharedQueue, oneOf(c.dice, "large", "large", "large", "small", "")),
		fsm.Command{Op: fsm.OpReceiveMany, Spool: tenantSpool, Queue: sharedQueue, Count: uint32(1 + c.dice.below(4)), MaxBytes: 1 << 20})[1]
	if out.Err != nil || out.Result.Code != fsm.CodeOK {
		return
	}
	held := make([]slot, len(out.Result.Deliveries))
	for i, d := range out.Result.Deliveries {
		held[i] = slot{out.Result.AtMs, d.LeaseExpiresAtMs}
		if n := c.run.slots.take(d.Envelope.Tenant(), &held[i]); n > sharedLimit {
			c.run.violate(ruleSlots, "with %v, the tenant %q has %d leases, but its limit is %d", d.ID, d.Envelope.Tenant(), n, sharedLimit)
		}
	}
	time.Sleep(c.dice.upTo(2 * c.run.Think))
	for i, d := range out.Result.Deliveries {
		if !c.dice.oneIn(20) {
			c.run.slots.free(d.Envelope.Tenant(), &held[i])
			c.do(tenantSettlement(oneOf(c.dice, fsm.OpAck, fsm.OpAck, fsm.OpAck, fsm.OpRelease), d.ID, d.Moves))
		}
	}
}

// blockedPoll is a long poll for the messages of a tenant that already has as many leases as its limit
// allows. The tenant's existing lease never expires, so the poll must keep waiting through all injected
// faults.
type blockedPoll struct {
	holder fsm.Result
	wakes  atomic.Int64
	asleep atomic.Bool
	served atomic.Bool
}

// checkTenants checks that an ack wakes a long poll that waits because a tenant is at its lease limit. It
// acks the lease that the previous call left, and then blocks a new poll for the next call. It is the last
// stage of a recovery check.
func (r *run) checkTenants() bool {
	return r.TenantWorkers == 0 || (r.blocked == nil || r.freePoll()) && r.eventually(r.blockPoll) && r.eventually(r.converged)
}

// blockPoll leases one of the two messages of a tenant that may have only one lease. It then starts a
// long poll, which must wait for the second message. It also empties the shared queue, so that the
// state stays small.
func (r *run) blockPoll() error {
	create := func(queue string, s fsm.Settings) fsm.Command {
		return fsm.Command{Op: fsm.OpCreateQueue, Spool: tenantSpool, Queue: queue, Patch: fsm.Patch{Set: fsm.FieldLeaseTimeout | fsm.FieldTenantConcurrency, To: s}}
	}
	c, tenant := &client{run: r}, oneOf(r.dice, "acme", "")
	var out fsm.Outcome
	for _, command := range []fsm.Command{
		{Op: fsm.OpCreateSpool, Spool: tenantSpool},
		create(sharedQueue, fsm.Settings{LeaseTimeoutSeconds: leaseSeconds, TenantConcurrency: sharedLimit}),
		create(blockedQueue, fsm.Settings{TenantConcurrency: 1}),
		{Op: fsm.OpPurge, Spool: tenantSpool, Queue: sharedQueue}, {Op: fsm.OpPurge, Spool: tenantSpool, Queue: blockedQueue},
		tenantSend(blockedQueue, tenant), tenantSend(blockedQueue, tenant),
		{Op: fsm.OpReceive, Spool: tenantSpool, Queue: blockedQueue},
	} {
		if out = c.do(command)[0]; out.Err != nil || !slices.Contains([]fsm.Code{fsm.CodeOK, fsm.CodeSpoolExists, fsm.CodeQueueExists}, out.Result.Code) {
			return fmt.Errorf("the queues with tenants cannot be set up: code %d (error: %v)", out.Result.Code, out.Err)
		}
	}
	r.slots, r.blocked = &slots{held: map[string][]*slot{}}, &blockedPoll{holder: out.Result}
	go c.poll(r.blocked)
	return nil
}

// poll waits until it is granted a message. It has no timeout, because a timeout would hide a lost
// wake-up.
func (c *client) poll(p *blockedPoll) {
	for leave := func() {}; ; {
		out := c.do(fsm.Command{Op: fsm.OpReceive, Spool: tenantSpool, Queue: blockedQueue})[0]
		leave()
		switch leave = func() {}; {
		case out.Err != nil:
			time.Sleep(retryPause)
		case out.Result.Code == fsm.CodeOK:
			p.served.Store(true)
			return
		default:
			woken := make(chan struct{})
			leave = c.last.Await(tenantSpool, blockedQueue, sync.OnceFunc(func() { close(woken) }))
			p.asleep.Store(true)
			select {
			case <-woken:
			case <-c.last.ended:
			}
			p.asleep.Store(false)
			p.wakes.Add(1)
		}
	}
}

// freePoll checks that the blocked long poll sleeps while the tenant's only lease is held. It then acks
// that lease, and checks that the poll is served.
func (r *run) freePoll() bool {
	p, c := r.blocked, &client{run: r}
	var wakes int64
	asleep := r.eventually(func() error {
		wakes = p.wakes.Load()
		if r.wait(time.Second); p.served.Load() {
			r.violate(ruleSlots, "a long poll was granted a message while the only slot was taken")
		}
		if !p.asleep.Load() || p.wakes.Load() > wakes {
			return errors.New("a long poll keeps waking up, although its tenant is limited")
		}
		return nil
	})
	ack := tenantSettlement(fsm.OpAck, p.holder.ID, p.holder.Moves)
	if !asleep || !r.eventually(func() error { return c.do(ack)[0].Err }) {
		return false
	}
	if r.wait(wakeTime); p.wakes.Load() == wakes {
		r.violate(ruleWakes, "a long poll still sleeps %v after its tenant's slot became free", wakeTime)
	}
	return r.eventually(func() error {
		if !p.served.Load() {
			return errors.New("a long poll is not granted its tenant's free slot")
		}
		return nil
	})
}
