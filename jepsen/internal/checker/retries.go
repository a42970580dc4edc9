package checker

import (
	"fmt"
	"time"
)

// checkExclusive verifies that a message has at most one live lease at a time. It also verifies that two
// responses return the same lease only if their receives had the same receive key, which marks one as a
// retry of the other.
func (l *ledger) checkExclusive(r *report) {
	r.Checked = len(l.grants)
	for _, o := range l.h.Ops {
		for _, d := range o.Deliveries {
			if first := l.grants[d.Lease].recv; receiveName(first) != receiveName(o) {
				r.add("disclosed-twice", fmt.Sprintf("one lease of %s was returned under the keys %s and %s", d.ID, first.Key, o.Key), first, o)
			}
		}
	}
	for _, s := range inOrder(l.stays) {
		for i, next := range s.grants[1:] {
			switch prev := s.grants[i]; {
			case prev.settled == nil && next.at < prev.expires, next.recv.End < l.heldUntil(prev):
				r.add("leased-twice", fmt.Sprintf("%s was granted while its previous lease was live", s.id), prev.recv, next.recv)
			case prev.settled != nil && isFinal(prev.settled.Kind):
				r.add("came-back", fmt.Sprintf("%s was granted after its %s", s.id, prev.settled.Kind), prev.settled, next.recv)
			}
		}
	}
}

// checkRetries verifies delays, backoff, retry counts and failure reasons. It compares only the timestamps
// that the cluster gave its log entries (log times), so it needs no tolerance for clock faults.
func (l *ledger) checkRetries(r *report) {
	for _, s := range inOrder(l.stays) {
		first := s.grants[0]
		if sent := l.sent[first.Payload]; sent != nil && first.MovedFrom == nil {
			if o := sent.attempts[0]; first.at < l.logTime(first.CreatedAt)+seconds(o.DelaySeconds) {
				r.add("too-early", fmt.Sprintf("%s was delivered before its delay had passed", s.id), o, first.recv)
			}
		}
		if first.Retries > l.unseenLeases(s.queue, span{0, first.recv.End}) {
			r.add("wrong-count", fmt.Sprintf("%s had %d retries at its first delivery", s.id, first.Retries), first.recv)
		}
		for i, next := range s.grants[1:] {
			r.Checked++
			l.checkRedelivery(r, s.grants[i], next)
		}
	}
}

func (l *ledger) checkRedelivery(r *report, prev, next *grant) {
	if early := l.visibleFrom(prev) - next.at; early > 0 {
		r.add("too-early", fmt.Sprintf("%s was delivered at least %v before its delay or backoff had passed", next.ID, time.Duration(early)), prev.recv, prev.settled, next.recv)
	}
	if l.unseenLeases(next.recv.Queue, span{l.heldUntil(prev), next.recv.End}) > 0 {
		return
	}
	retries, reason := prev.Retries, prev.Reason
	if prev.countsRetry() {
		retries++
	}
	if prev.settled != nil && prev.settled.Reason != "" {
		reason = prev.settled.Reason
	}
	if l.failed(prev) { // A failed message is delivered again only after a recover operation, which resets its retry count and reason.
		retries, reason = 0, ""
	}
	if next.Retries != retries {
		r.add("wrong-count", fmt.Sprintf("%s was delivered with %d retries instead of %d", next.ID, next.Retries, retries), prev.recv, prev.settled, next.recv)
	}
	if next.Reason != reason && !l.mayOmitReasons() {
		r.add("wrong-reason", fmt.Sprintf("%s was delivered with the reason %q instead of %q", next.ID, next.Reason, reason), prev.settled, next.recv)
	}
}

// visibleFrom returns the earliest time at which the message can be delivered again after the lease g has
// ended. The time refers to the clock that timestamps log entries.
func (l *ledger) visibleFrom(g *grant) int64 {
	ended := g.at
	if g.settled == nil {
		ended = g.expires
	}
	switch b := l.settings[g.recv.Queue].RetryBackoff; {
	case l.failed(g):
		return ended
	case g.settled != nil && g.settled.DelaySeconds > 0:
		return ended + seconds(g.settled.DelaySeconds)
	case g.countsRetry() && b != nil:
		return ended + seconds(min(b.MaxSeconds, b.InitialSeconds<<min(g.Retries, 20)))/2
	}
	return ended
}

// mayOmitReasons reports whether messages may lack the failure reasons that clients gave. That is possible
// if a node's disk may have been full, because the leader then drops those reasons.
func (l *ledger) mayOmitReasons() bool { return l.diskMayFill() }
