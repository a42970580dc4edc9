package checker

import (
	"cmp"
	"fmt"
	"time"

	"github.com/spoolraft/spoolraft/jepsen/internal/history"
)

// lookBack is the number of a message's earlier deliveries that [checkLeases] compares each delivery with,
// to verify that their leases do not overlap.
const lookBack = 40

// checkLeases verifies that a message has at most one lease at a time, that it is not delivered
// after its removal or before its delay ends, and that each retry is counted once.
func checkLeases(x *index, r *report) {
	r.Checked = len(x.leases)
	for _, m := range x.ordered {
		for j, l := range m.deliveries {
			checkDelay(x, r, m, l)
			checkFailed(x, r, m, l)
			for i := max(0, j-lookBack); i < j; i++ {
				checkExclusive(x, r, m.deliveries[i], l)
			}
			if before := m.deliveredBefore(j); before != nil {
				checkExpiry(x, r, before, l)
				checkRetries(x, r, before, l)
			}
		}
	}
}

// deliveredBefore returns the delivery that precedes delivery j in log order. It returns nil if
// the order is uncertain because two deliveries were granted in the same millisecond.
func (m *message) deliveredBefore(j int) *lease {
	d := m.deliveries
	if j < 1 || d[j].granted == d[j-1].granted || j > 1 && d[j-1].granted == d[j-2].granted {
		return nil
	}
	return d[j-1]
}

// heldUntil returns a time until which the lease was certainly held, and the operation, if any,
// that may have ended it at that time.
func (l *lease) heldUntil(x *index) (int64, *history.Op) {
	until, by := never, (*history.Op)(nil)
	expires := l.expires
	// The variable final holds the first removal, such as an ack, whose outcome is unknown. That removal does
	// not make the returned time earlier: if it succeeded, the message is gone, and if it failed, the lease
	// continues. In neither case may the message be leased again sooner.
	var final *history.Op
	for _, o := range l.settles {
		switch {
		case o.Kind == history.Renew && o.Outcome == history.OK:
			expires = max(expires, x.logTime(o.LeaseExpiresAt))
		case o.ErrorKind == "stale_token" && final != nil && until == never && o.End < expires-x.tolerance:
			return never, final // The lease was gone before its expiry, so the earlier removal with an unknown outcome must have succeeded.
		case !ends(o.Kind) || !o.Applied():
		case o.Outcome == history.OK && isFinal(o.Kind):
			return never, o // The message was removed, so it must never be leased again.
		case o.Outcome == history.OK:
			return o.Start, o
		case isFinal(o.Kind):
			final = cmp.Or(final, o)
		case until == never:
			until, by = o.Start, o
		}
	}
	if expires != never && expires-x.tolerance < until {
		return expires - x.tolerance, nil
	}
	return until, by
}

// logTime converts a timestamp from a response to the history's clock.
func (x *index) logTime(t time.Time) int64 {
	if t.IsZero() {
		return never
	}
	return int64(t.Sub(x.h.Header.StartedAt))
}

// checkExclusive verifies that one of two leases ended before the other was granted.
func checkExclusive(x *index, r *report, a, b *lease) {
	untilA, byA := a.heldUntil(x)
	untilB, byB := b.heldUntil(x)
	if untilA <= b.recv.End || untilB <= a.recv.End {
		return
	}
	id := a.message.id
	switch {
	case untilA == never && byA != nil && b.recv.Start > byA.End:
		r.add("delivered-after-settle", fmt.Sprintf("%s was removed by %s but was delivered again", id, byA.Kind), a.recv, byA, b.recv)
	case untilB == never && byB != nil && a.recv.Start > byB.End:
		r.add("delivered-after-settle", fmt.Sprintf("%s was removed by %s but was delivered again", id, byB.Kind), b.recv, byB, a.recv)
	default:
		r.add("held-twice", fmt.Sprintf("two receivers held %s at the same time", id), a.recv, byA, b.recv, byB)
	}
}

// isUnknownRemoval reports whether the operation would have removed the message but has an
// unknown outcome. If the message was delivered again, such an operation must have failed.
func isUnknownRemoval(o *history.Op) bool { return isFinal(o.Kind) && o.Outcome == history.Unknown }

// checkExpiry verifies that lease b was not granted before the previous lease a had ended. It compares the
// cluster's own timestamps (log time), not the times at which clients saw the responses.
func checkExpiry(x *index, r *report, a, b *lease) {
	if b.granted == 0 || a.expires == never {
		return
	}
	expires := a.expires
	for _, o := range a.settles {
		if ends(o.Kind) && o.Applied() && o.Start < b.recv.End && !isUnknownRemoval(o) {
			return
		}
		if o.Kind == history.Renew && o.Outcome == history.OK {
			expires = max(expires, x.logTime(o.LeaseExpiresAt))
		}
	}
	if b.granted < expires {
		r.add("expired-early", fmt.Sprintf("a lease of %s ended %v early, and the message was granted again", a.message.id, time.Duration(expires-b.granted)), a.recv, b.recv)
	}
}

// checkDelay verifies that a message is not delivered before its delay ends.
func checkDelay(x *index, r *report, m *message, l *lease) {
	early := func(o *history.Op) bool {
		return l.recv.End < o.Start+int64(o.DelaySeconds)*int64(time.Second)-x.tolerance
	}
	if sent := x.attemptOf(m); sent != nil && sent.DelaySeconds > 0 && early(sent) {
		r.add("delivered-early", fmt.Sprintf("%s was sent with a delay of %d s but was delivered earlier", m.id, sent.DelaySeconds), sent, l.recv)
	}
	for _, other := range m.deliveries {
		for _, o := range other.settles {
			if o.Kind == history.Release && o.Outcome == history.OK && o.DelaySeconds > 0 && o.End < l.recv.Start && early(o) {
				r.add("delivered-early", fmt.Sprintf("%s was released with a delay of %d s but was delivered earlier", m.id, o.DelaySeconds), o, l.recv)
			}
		}
	}
}

// checkFailed verifies that the lease l was not granted while m was in the failed state. A failed message
// may be delivered again only after a client has recovered it, that is, made it deliverable again.
func checkFailed(x *index, r *report, m *message, l *lease) {
	limit := x.queue(m.queue).maxRetries
	for _, other := range m.deliveries {
		for _, o := range other.settles {
			parks := o.Kind == history.Fail || o.Kind == history.Nack && limit >= 0 && other.recv.Retries >= limit
			if parks && o.Outcome == history.OK && o.End < l.recv.Start && !m.mayBeRecovered(o.Start, l.recv.End) {
				r.add("failed-but-delivered", fmt.Sprintf("%s had failed by %s and was delivered without being recovered", m.id, o.Kind), other.recv, o, l.recv)
				return
			}
		}
	}
}

func (m *message) mayBeRecovered(after, before int64) bool {
	for _, o := range m.byHandle {
		if o.Kind == history.Recover && o.Applied() && latestEffect(o) > after && o.Start < before {
			return true
		}
	}
	return false
}

// recvGrace is how long after a client has given up on a receive request the cluster may still execute
// that request and lease a message.
const recvGrace = int64(20 * time.Second)

// checkRetries verifies the retry counts of two consecutive deliveries, a and b. The increase must match
// the way in which lease a ended. A larger increase is allowed if there may have been further deliveries
// in between whose responses were lost.
func checkRetries(x *index, r *report, a, b *lease) {
	q := x.queue(a.message.queue)
	if b.granted == 0 || a.message.mayBeRecovered(a.recv.Start, b.recv.End) {
		return
	}
	low, high := a.retriesAfter(b)
	if q.lostRecv(a.recv.Start, b.recv.End) {
		// Leases that no client saw may have expired, and each expiry counts as a retry.
		high = max(high, b.recv.Retries)
	}
	low, high = low+a.recv.Retries, high+a.recv.Retries
	if b.recv.Retries < low || b.recv.Retries > high {
		text := fmt.Sprintf("%s was delivered with %d retries and then with %d; the operations in between imply %d", a.message.id, a.recv.Retries, b.recv.Retries, low)
		if low != high {
			text += fmt.Sprintf(" to %d", high)
		}
		ops := []*history.Op{a.recv}
		r.add("retries-miscounted", text, append(append(ops, a.settles...), b.recv)...)
	}
}

// lostRecv reports whether a receive with a lost response may have been granted a lease between
// the two times.
func (q *queue) lostRecv(after, before int64) bool {
	for _, o := range q.unknownRecvs {
		if o.End+recvGrace > after && o.Start < before {
			return true
		}
	}
	return false
}

// retriesAfter returns the smallest and largest possible increase of the retry count between
// leases a and b.
func (a *lease) retriesAfter(b *lease) (low, high int) {
	low, high = 1, 1 // An expired lease counts as one retry.
	for _, o := range a.settles {
		if !ends(o.Kind) || !o.Applied() || o.Start > b.recv.End || isUnknownRemoval(o) {
			continue
		}
		counts := 0
		if o.Kind == history.Nack {
			counts = 1
		}
		if o.Outcome == history.OK {
			return counts, counts
		}
		low = min(low, counts)
	}
	return low, high
}
