package httpapi

import (
	"slices"
	"strconv"

	"github.com/spoolraft/spoolraft/fsm"
)

// With these values of the Prefer header, a worker limits what its crash costs.
const (
	preferBrief = "brief-lease"
	preferGuard = "guard-last-attempt"

	briefLeaseSeconds = 25
)

// wantsGuard reports whether a receive or a renewal gets [fsm.Command.Guard]. A preference may be ignored, so workers
// keep running during a held upgrade.
func (c *request) wantsGuard() bool {
	return c.prefers(preferGuard) && c.s.broker.Rules() >= fsm.GuardedAttempts
}

// leaseSeconds returns the length of a receive's leases, or 0 for the queue's lease timeout.
func (c *request) leaseSeconds() uint32 {
	wantsBrief := c.query.leaseSeconds == 0 && c.prefers(preferBrief)
	if wantsBrief && suitsBriefLeases(c.s.broker.QueueSettings(c.spool, c.queue)) {
		return briefLeaseSeconds
	}
	return uint32(c.query.leaseSeconds)
}

// suitsBriefLeases reports whether a queue's messages would return sooner. Without a retry, they would only fail sooner.
func suitsBriefLeases(s fsm.Settings) bool {
	retries := s.UnlimitedRetries || s.MaxRetries > 0
	return retries && s.LeaseTimeoutSeconds > briefLeaseSeconds
}

// headerAlone says for how many milliseconds a worker should hold up its other jobs, so that a last attempt runs alone.
const headerAlone = "Spoolraft-Alone-Ms"

// aloneMs has that time for a regular last attempt, and for each that the guard has added. It grows until a job that
// kills its worker only after a while does so alone.
var aloneMs = [...]int{2_000, 20_000, 200_000, 3_600_000}

// headerExpired says that the previous lease of one of a response's messages may have expired.
const headerExpired = "Spoolraft-Expired"

// setCrashTerms tells a worker how to treat the messages of a response, of which one may have killed a worker.
func (c *request) setCrashTerms(r *fsm.Result) {
	if !c.wantsGuard() {
		return
	}
	deliveries := r.Deliveries
	if len(deliveries) == 0 {
		deliveries = []fsm.Delivery{{Retries: r.Retries, Reason: r.Reason}}
	}
	// A first expiry makes no suspect. Workers give a reason with every nack.
	neverNacked := func(d fsm.Delivery) bool { return d.Retries > 0 && d.Reason == "" }
	if r.Suspect || slices.ContainsFunc(deliveries, neverNacked) {
		c.set(headerExpired, "true")
	}
	if r.Suspect && len(deliveries) == 1 {
		c.setAlone(deliveries[0].Retries)
	}
}

// setAlone sets [headerAlone] if a suspect has no retry left.
func (c *request) setAlone(retries uint32) {
	s := c.s.broker.QueueSettings(c.spool, c.queue)
	isGuarded := !s.UnlimitedRetries && s.MaxRetries > 0 && retries >= s.MaxRetries
	if isGuarded {
		added := int(retries - s.MaxRetries)
		c.set(headerAlone, strconv.Itoa(aloneMs[min(added, len(aloneMs)-1)]))
	}
}
