package fsm

// A suspect's last attempt must not be lost to another job that kills the worker. A receive with [Command.Guard]
// therefore leases it as if it had unlimited retries. The worker waits until no other job runs, and then renews the
// lease without that option, which makes the attempt count. DELIVERY.md gives the reasons.

// maxGuardedExpiries ends the guard for a message that kills its workers before they can renew it.
const maxGuardedExpiries = 20

// hasNoRetryLeft reports whether the queue's settings would fail x after its present or next attempt.
func (q *queue) hasNoRetryLeft(x *message) bool {
	return !q.settings.UnlimitedRetries && uint32(x.retries) >= q.settings.MaxRetries
}

// guards reports whether a receive guards the lease of the message that it has chosen.
func (q *queue) guards(next *choice, r *response) bool {
	hasPatience := uint32(next.x.retries) < q.settings.MaxRetries+maxGuardedExpiries
	return r.guard && next.suspect && q.hasNoRetryLeft(&next.x) && hasPatience
}

// isGuarded reports whether the leased message x would outlast an expiry, although it has no retry left.
func (q *queue) isGuarded(x *message) bool { return x.unlimitedRetries && q.hasNoRetryLeft(x) }

// grantsGuarded reports whether the response to a receive is one guarded lease.
func (q *queue) grantsGuarded(c *Command, all []Delivery) bool {
	if !c.Guard || len(all) != 1 {
		return false
	}
	x, _ := q.messages.get(all[0].ID.Message)
	return q.isGuarded(&x)
}
