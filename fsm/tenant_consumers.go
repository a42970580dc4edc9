package fsm

// This file finds out whether a queue has a lone consumer. No job is running when such a consumer receives, so its
// unanswered leases are failures, and the scheduler's rules for hanging jobs would only starve their tenants.
// TENANTS.md explains the evidence.

// Consumers is what the log has shown about the consumers of a queue. It is zero before log version
// [AbandonedLeases]. In that state, the rules for hanging jobs apply.
type Consumers struct {
	// Change is the queue's count of changes before the latest receive. It tells earlier leases from those of that receive.
	Change uint64
	// Asked is how many messages the latest receive asked for.
	Asked uint32
	// AddressHash is the [Command.AddressHash] of the latest receive.
	AddressHash uint32
	// Several is whether consumers have overlapped, and no lone consumer has been recognized since.
	Several bool
	// LoneFromMs is the time from which the queue counts as having a lone consumer, or 0 if nothing suggests one.
	LoneFromMs int64
}

func (c Consumers) digest() uint64 {
	return uint64(digest(54).word(c.Change).word(uint64(c.Asked)).word(uint64(c.AddressHash)).flag(c.Several).word(uint64(c.LoneFromMs)))
}

func (c Consumers) lone(nowMs int64) bool { return c.LoneFromMs != 0 && c.LoneFromMs <= nowMs }

func (c *Consumers) noteOverlap() { c.Several, c.LoneFromMs = true, 0 }

// fromWorker reports whether a receive comes from a consumer that settles every lease.
func (c *Command) fromWorker() bool {
	return c.ReceiveKey != Fingerprint{} && c.options()&(optNoFailedState|optMayAbandon) == 0
}

func (q *queue) watchesConsumers() bool { return q.rules >= AbandonedLeases && q.sharesService() }

// consumersAfter returns what the queue will know if the receive c, which asks for count messages, leases any.
func (q *queue) consumersAfter(c *Command, count int, nowMs int64) Consumers {
	known := q.schedule.Consumers
	if !q.watchesConsumers() {
		return known
	}
	waitedBesideAnother := c.WaitedMs > 0 && nowMs-int64(c.WaitedMs) < q.lastReceiveMs
	keepsSlots := uint32(count) < known.Asked
	firstWatched := known.Asked == 0 // The leases of earlier receives may be running jobs.
	fromElsewhere := c.AddressHash != 0 && known.AddressHash != 0 && c.AddressHash != known.AddressHash
	if fromElsewhere || waitedBesideAnother || (keepsSlots || firstWatched) && q.leaseCount() > 0 {
		known.noteOverlap()
	}
	known.Change, known.Asked, known.AddressHash = q.changes, uint32(count), c.AddressHash
	return known
}

// noteRenewal learns from the lease of x, which its consumer is about to renew.
func (q *queue) noteRenewal(x *message, nowMs int64) {
	if q.rules < AbandonedLeases || x.state != StatePending {
		return
	}
	if q.forgetExpiredTenants(nowMs); q.sharesService() && q.outlastedReceive(x) {
		q.schedule.Consumers.noteOverlap()
	}
}

// noteSettlement learns from the lease of x, which its consumer is about to end.
func (q *queue) noteSettlement(x *message, nowMs int64) {
	if !q.watchesConsumers() {
		return
	}
	known := &q.schedule.Consumers
	switch {
	case q.outlastedReceive(x):
		known.noteOverlap()
	case !q.leftWaiting(nowMs): // Other consumers may be idle.
		known.LoneFromMs = 0
	case !known.Several || known.lone(nowMs):
		known.Several, known.LoneFromMs = false, nowMs
	case known.LoneFromMs == 0: // Other consumers may hang or pause, so wait until the current leases have ended.
		known.LoneFromMs = q.lastDeadlineMs()
	}
}

// outlastedReceive reports whether a receive has leased messages since x was leased or renewed.
func (q *queue) outlastedReceive(x *message) bool { return x.change <= q.schedule.Consumers.Change }

// leftWaiting reports whether an eligible tenant has waited since the latest receive, so that an idle consumer
// could have received.
func (q *queue) leftWaiting(nowMs int64) bool {
	t, ok := q.longestWaiting(nowMs, false, anyLoad)
	return ok && t.atMs <= q.lastReceiveMs
}

// lastDeadlineMs returns when all of the current leases will have expired, or 0 if one of them has no deadline.
func (q *queue) lastDeadlineMs() int64 {
	if uint64(q.leases.Len()) < q.leaseCount() {
		return 0
	}
	last, _ := q.leases.Max()
	return last.atMs
}
