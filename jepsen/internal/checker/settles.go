package checker

import (
	"fmt"
	"net/http"
	"slices"

	"github.com/spoolraft/spoolraft/jepsen/internal/history"
	"github.com/spoolraft/spoolraft/jepsen/internal/workload"
)

// checkSettles verifies that the cluster accepts a request on a message, such as an ack, while the
// request's token is valid, and rejects it once the token is stale. The token is a lease, or a handle,
// which identifies a message without leasing it.
func checkSettles(x *index, r *report) {
	for _, o := range x.h.Ops {
		l := x.leases[o.ID]
		if l == nil {
			continue
		}
		for i, s := range l.settles {
			r.Checked++
			if s.Outcome == history.OK {
				checkTooLate(x, r, l, s, l.settles[:i])
			} else if s.ErrorKind == "stale_token" {
				checkTooEarly(x, r, l, s, l.settles[:i])
			}
		}
	}
	for _, m := range x.ordered {
		for i, o := range m.byHandle {
			r.Checked++
			checkHandle(x, r, m, o, m.byHandle[:i])
		}
	}
}

// expiresBy returns the latest time at which the lease can expire after the given operations, some of
// which may have renewed it.
func (l *lease) expiresBy(x *index, before []*history.Op) int64 {
	expires := l.expires
	for _, o := range before {
		switch {
		case o.Kind != history.Renew || !o.Applied():
		case o.Outcome == history.Unknown:
			return never
		default:
			expires = max(expires, x.logTime(o.LeaseExpiresAt))
		}
	}
	return expires
}

// mayWork reports whether the lease may still have been valid when operation s used it.
func (x *index) mayWork(l *lease, s *history.Op) bool {
	before := l.settles[:slices.Index(l.settles, s)]
	if slices.ContainsFunc(before, func(o *history.Op) bool { return o.Outcome == history.OK && ends(o.Kind) && o.End < s.Start }) {
		return false
	}
	if expires := l.expiresBy(x, before); expires != never && s.Start > expires+x.tolerance {
		return false
	}
	return !slices.ContainsFunc(l.message.deliveries, func(o *lease) bool { return o.granted > l.granted && o.recv.End < s.Start })
}

// checkTooLate verifies that the lease was still valid when a successful operation used it.
func checkTooLate(x *index, r *report, l *lease, s *history.Op, before []*history.Op) {
	for _, o := range before {
		if o.Outcome == history.OK && ends(o.Kind) && (ends(s.Kind) || s.Start > o.End) {
			r.add("settled-twice", fmt.Sprintf("one lease of %s did %s and then %s", l.message.id, o.Kind, s.Kind), l.recv, o, s)
			return
		}
	}
	if expires := l.expiresBy(x, before); expires != never && s.Start > expires+x.tolerance {
		r.add("expired-lease-worked", fmt.Sprintf("a lease of %s had expired, and %s worked", l.message.id, s.Kind), l.recv, s)
		return
	}
	for _, other := range l.message.deliveries {
		if other.granted > l.granted && other.recv.End < s.Start {
			r.add("replaced-lease-worked", fmt.Sprintf("%s had been granted to another receiver, and %s with the old lease worked", l.message.id, s.Kind), l.recv, other.recv, s)
			return
		}
	}
}

// checkTooEarly verifies that a lease was rejected as stale only if it may have ended.
func checkTooEarly(x *index, r *report, l *lease, s *history.Op, before []*history.Op) {
	expires := l.expires
	for _, o := range before {
		if ends(o.Kind) && o.Applied() {
			return
		}
		if o.Kind == history.Renew && o.Outcome == history.OK {
			expires = max(expires, x.logTime(o.LeaseExpiresAt))
		}
	}
	if s.End < expires-x.tolerance && !x.queue(l.recv.Queue).mayBeDeleted(l.recv.Start) {
		r.add("valid-lease-refused", fmt.Sprintf("a lease of %s was still valid, but %s got stale_token", l.message.id, s.Kind), l.recv, s)
	}
}

// handleMayWork reports whether the handle that o used may still have been valid. A handle identifies a
// message without leasing it. It is certainly stale if, before o began, another operation used it to
// change the message, or the message was delivered after the handle was issued.
func (x *index) handleMayWork(m *message, o *history.Op) bool {
	issued := x.h.Op(o.TokenOp)
	return !slices.ContainsFunc(m.byHandle, func(p *history.Op) bool {
		return p != o && p.Outcome == history.OK && p.Kind != history.Inspect && p.TokenOp == o.TokenOp && p.End < o.Start
	}) && !slices.ContainsFunc(m.deliveries, func(l *lease) bool {
		return issued != nil && l.recv.Start > issued.End && l.recv.End < o.Start
	})
}

// checkStaleHandle examines a request o whose handle was rejected as stale. It looks for an earlier discard
// that used the same handle and has an unknown outcome. If nothing else changed the message, only that
// discard can have made the handle stale, so the message must not be delivered later.
func checkStaleHandle(x *index, r *report, m *message, o *history.Op, before []*history.Op) {
	i := slices.IndexFunc(before, func(p *history.Op) bool {
		return p.Kind == history.Discard && p.Outcome == history.Unknown && p.TokenOp == o.TokenOp
	})
	if i < 0 || x.undeliveredUntil(m) < o.End {
		return
	}
	for _, l := range m.deliveries {
		if l.recv.Start > o.End {
			r.add("delivered-after-discard", fmt.Sprintf("%s was discarded by its handle, which was stale then, and delivered", m.id), before[i], o, l.recv)
			return
		}
	}
}

// checkInspected verifies that the inspection o reports the message's initial state and no retries,
// provided that no client can have received or changed the message yet.
func checkInspected(x *index, r *report, m *message, o *history.Op) {
	sent := x.attemptOf(m)
	if o.Kind != history.Inspect || sent == nil || x.untouchedUntil(m) < o.End {
		return
	}
	if o.Retries != 0 || o.State != "" && o.State != "visible" && (o.State != "delayed" || sent.DelaySeconds == 0) {
		r.add("wrong-state", fmt.Sprintf("%s had never been delivered, but was reported as %s, with %d retries", m.id, o.State, o.Retries), sent, o)
	}
}

// checkHandle checks an operation o that used a handle, which is a token that identifies a message without
// leasing it. A handle must become stale when the state of its message changes.
func checkHandle(x *index, r *report, m *message, o *history.Op, before []*history.Op) {
	if o.Status == http.StatusGone {
		checkStaleHandle(x, r, m, o, before)
	}
	if o.Outcome != history.OK {
		return
	}
	checkInspected(x, r, m, o)
	issued := x.h.Op(o.TokenOp)
	for _, p := range before {
		if p.Outcome == history.OK && p.Kind != history.Inspect && p.TokenOp == o.TokenOp && p.End < o.Start {
			r.add("stale-handle-worked", fmt.Sprintf("%s of %s made its handle stale, and %s with it worked", p.Kind, m.id, o.Kind), issued, p, o)
			return
		}
	}
	for _, l := range m.deliveries {
		if issued != nil && l.recv.Start > issued.End && l.recv.End < o.Start {
			r.add("stale-handle-worked", fmt.Sprintf("%s had been delivered, and %s with an older handle worked", m.id, o.Kind), issued, l.recv, o)
			return
		}
		if o.Kind == history.Discard && l.recv.Start > o.End {
			r.add("delivered-after-discard", fmt.Sprintf("%s was discarded by its handle, and delivered", m.id), o, l.recv)
			return
		}
	}
}

// checkAtomicity verifies that each ack-and-send performed either both of its steps or neither.
func checkAtomicity(x *index, r *report) {
	for _, o := range x.h.Ops {
		if o.Kind != history.AckAndSend {
			continue
		}
		r.Checked++
		from, found := x.messages[o.TokenMessage], x.attempts[o.Payload].found
		if o.Outcome == history.OK && x.drained && len(found) == 0 && !x.queue(o.Queue).mayBeDeleted(o.Start) && !x.mayBeDiscarded(x.messages[o.MessageID]) {
			r.add("acked-not-sent", fmt.Sprintf("an ack-and-send acked %s, but the message that it sent is missing", o.TokenMessage), o)
		}
		if len(found) == 0 || from == nil {
			continue
		}
		by := found[0].existsBy
		for _, l := range from.deliveries {
			if l.recv.Start > by {
				r.add("sent-not-acked", fmt.Sprintf("an ack-and-send appended %s, and %s, which it acked, was delivered again", found[0].id, o.TokenMessage), o, found[0].seen[0], l.recv)
				break
			}
			for _, s := range l.settles {
				if s != o && isFinal(s.Kind) && s.Outcome == history.OK {
					r.add("sent-not-acked", fmt.Sprintf("an ack-and-send appended %s, and %s, which it acked, was settled by %s as well", found[0].id, o.TokenMessage, s.Kind), o, found[0].seen[0], s)
				}
			}
		}
	}
}

// checkResponses verifies that the status and error kind of each response are allowed for its
// request.
func checkResponses(x *index, r *report) {
	for _, o := range x.h.Ops {
		r.Checked++
		switch {
		case o.ErrorKind == "queue_not_found" && x.mustExist(o):
			r.add("queue-lost", fmt.Sprintf("%s was created and never deleted, but a response says that it does not exist", o.Queue), x.queue(o.Queue).created, o)
		case o.Kind == history.Send && (o.Status == 404 || o.Status == 410) && x.mustExist(o):
			r.add("queue-lost", fmt.Sprintf("%s was created and never deleted, but a send got status %d", o.Queue, o.Status), x.queue(o.Queue).created, o)
		case o.Status == 507 && !x.diskMayFill() && x.withinQuota(o):
			r.add("full-with-room", fmt.Sprintf("the message was within the quotas but was rejected with 507 %s", o.ErrorKind), o)
		case o.Kind == history.Send && o.Status == 200 && o.Key == "":
			r.add("duplicate-without-key", "a send without a key was reported as a duplicate", o)
		case o.Expect == "invalid_token" && (o.Outcome == history.OK || o.Outcome == history.Refused && o.Status != 0 && o.Status != 503 && o.ErrorKind != "invalid_token"):
			r.add("bad-token-taken", fmt.Sprintf("an invalid token got the response %d %s", o.Status, o.ErrorKind), o)
		case o.Status == 500 && o.ErrorKind != "operation_unconfirmed" && o.Outcome == history.Unknown && o.Error != "":
			r.add("internal-error", fmt.Sprintf("a request got a 500 that does not say that its outcome is unknown: %s", o.Error), o)
		case o.Status == 401 && o.Caller == "" || o.Status == 402 || o.Status == 403 && o.ErrorKind != "job_limit":
			r.add("not-let-in", fmt.Sprintf("a request with a valid API key got status %d", o.Status), o)
		case o.Status == 400 && o.Expect == "" && !o.StaleRead:
			r.add("bad-request", fmt.Sprintf("a valid request got 400: %s", o.Error), o)
		}
	}
}

// diskMayFill reports whether a node can have run out of disk space.
func (x *index) diskMayFill() bool {
	return x.h.Header.DiskBytes > 0 || slices.Contains(x.h.Header.Faults, "disk-full")
}

// hasBallast reports whether the spool had expiring messages that the history leaves out.
func (x *index) hasBallast() bool { return x.h.Header.Workload == workload.Expiries }

// withinQuota reports whether the cluster certainly held fewer messages than its quota during
// the send.
func (x *index) withinQuota(send *history.Op) bool {
	limit := x.h.Header.MaxMessages
	if x.hasBallast() {
		provesExpiry := func(o *history.Op) bool { return o.Kind == history.Send && o.Status == 201 && o.End < send.Start }
		if !slices.ContainsFunc(x.h.Ops, provesExpiry) {
			return false
		}
		limit = workload.ExpiriesQuota
	}
	if limit == 0 {
		return true
	}
	held := 0
	for _, o := range x.h.Ops {
		switch {
		case (o.Kind == history.Send || o.Kind == history.AckAndSend) && o.Start < send.End && (o.Status == 201 || o.Outcome == history.Unknown):
			held++
		case isFinal(o.Kind) && o.Outcome == history.OK && o.End < send.Start:
			held--
		}
	}
	return held < limit
}

// mustExist reports whether the operation's queue was created earlier and cannot have been
// deleted.
func (x *index) mustExist(o *history.Op) bool {
	q := x.queue(o.Queue)
	return q.created != nil && q.created.End < o.Start && len(q.deletes) == 0
}
