//go:build docker

package soak

import (
	"os"
	"slices"
	"time"
)

// directQueue has the only clients that bypass the balancer. Its waits show which delays the nodes cause.
const directQueue = "direct"

// timelyQueues have a consumer at all times, and no backlog.
var timelyQueues = append([]string{"webhooks", "copy-a", "copy-b", "sqs", directQueue}, workerQueues...)

type period struct{ from, to time.Time }

func (p period) overlaps(q period) bool { return p.from.Before(q.to) && q.from.Before(p.to) }

// failure is an operation of a stream that ended with an error.
type failure struct {
	period
	err error
}

// isExcused reports whether a period overlaps one in which requests may fail or be late.
func (y *cycle) isExcused(p period) bool {
	return slices.ContainsFunc(y.excused, p.overlaps)
}

// unexcused returns the longest part of a wait that no excuse covers. A message whose delivery was lost returns a lease later.
func (y *cycle) unexcused(p period) (longest time.Duration) {
	for _, e := range y.excused {
		if p.overlaps(e) {
			longest, p.from = max(longest, e.from.Sub(p.from)), e.to.Add(leaseSeconds*time.Second)
		}
	}
	return max(longest, p.to.Sub(p.from))
}

// checkFailures checks that no planned step made an operation fail, even one without retries.
func (y *cycle) checkFailures(name string, failures []failure) {
	if name == "webhook" && isTimed() {
		y.checkSurvivors(failures)
	}
	all := len(failures)
	failures = slices.DeleteFunc(failures, func(f failure) bool { return y.isExcused(f.period) })
	if excused := all - len(failures); excused > 0 {
		y.t.Logf("cycle %d: %s: %d operations failed in the freeze or with the old release", y.number, name, excused)
	}
	// A busy machine causes elections, which only the client's retries and the nodes' own for webhooks hide.
	failsInElections := name == "sqs" || name == "visit" || name == "bench"
	if len(failures) > 0 && (isTimed() || !failsInElections) {
		first := failures[0]
		y.t.Errorf("cycle %d: %s: %d operations failed, the first at %s: %v", y.number, name, len(failures), first.to.Format(time.TimeOnly), first.err)
	}
}

// checkSurvivors checks that the other nodes stored their webhooks while the leader was frozen. Any response in
// that time is theirs or the balancer's.
func (y *cycle) checkSurvivors(failures []failure) {
	for _, f := range failures {
		if endedInFreeze := y.frozen.overlaps(period{f.to, f.to}); endedInFreeze && !os.IsTimeout(f.err) {
			y.t.Errorf("cycle %d: a webhook failed at %s, although its node was running: %v", y.number, f.to.Format(time.TimeOnly), f.err)
			return
		}
	}
}

// checkLateness checks the time from each send to its delivery.
func (y *cycle) checkLateness() {
	for _, queue := range timelyQueues {
		var longest, longestExcused time.Duration
		var latest fate
		for _, f := range y.ledger.delivered(queue) {
			p := period{f.sentAt, f.receivedAt}
			if y.isExcused(p) {
				longestExcused = max(longestExcused, p.to.Sub(p.from))
			}
			if wait := y.unexcused(p); wait > longest {
				longest, latest = wait, f
			}
		}
		y.t.Logf("cycle %d: %s: the longest wait was %.1f s from %s, with %.1f s for the send, and %.1f s in the freeze or the upgrade",
			y.number, queue, longest.Seconds(), latest.sentAt.Format(time.TimeOnly), max(latest.confirmedAt.Sub(latest.sentAt), 0).Seconds(), longestExcused.Seconds())
		if isTimed() && longest > *maxWait {
			y.t.Errorf("cycle %d: %s: a message that was sent at %s was late", y.number, queue, latest.sentAt.Format(time.TimeOnly))
		}
	}
}

// checkRepeats checks that no planned step made a job run twice.
func (y *cycle) checkRepeats() {
	for _, queue := range timelyQueues {
		isRepeated := func(f *fate) bool { return f.received > 1 && !y.isExcused(period{f.sentAt, f.repeatedAt}) }
		if isTimed() && y.ledger.has(queue, isRepeated) {
			y.t.Errorf("cycle %d: %s delivered a message twice", y.number, queue)
		}
	}
}

// awaitDeliveries waits until a queue has delivered all that was sent to it before a time.
func (y *cycle) awaitDeliveries(queue string, before, end time.Time) {
	y.expect("all "+queue+" have arrived", end, func() bool {
		return !y.ledger.has(queue, func(f *fate) bool { return f.due && f.received == 0 && f.sentAt.Before(before) })
	})
}
