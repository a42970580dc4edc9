package fsm

// A last attempt must not be lost to another job that kills the worker. A receive or a renewal with [Command.Guard]
// therefore leases it as if it had unlimited retries. The worker renews the lease without that option while no other job
// runs, which makes the attempt count. DELIVERY.md gives the reasons.

// maxGuardedExpiries ends the guard for a message that kills its workers before they can renew it.
const maxGuardedExpiries = 20

// hasNoRetryLeft reports whether the queue's settings would fail x after its present or next attempt.
func (q *queue) hasNoRetryLeft(x *message) bool {
	return !q.settings.UnlimitedRetries && uint32(x.retries) >= q.settings.MaxRetries
}

// mayGuard reports whether [Command.Guard] applies to a lease of x. A queue without retries never runs a job twice.
func (q *queue) mayGuard(x *message) bool {
	hasPatience := uint32(x.retries) < q.settings.MaxRetries+maxGuardedExpiries
	return q.settings.MaxRetries > 0 && q.hasNoRetryLeft(x) && hasPatience
}
