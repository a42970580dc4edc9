package checker

import (
	"cmp"
	"fmt"
	"math"
	"net/http"
	"slices"

	"github.com/spoolraft/spoolraft/jepsen/internal/history"
	"github.com/spoolraft/spoolraft/jepsen/internal/workload"
)

// sqsLedger indexes the history of an SQS workload. A grant is one lease on a message. SQS responses do
// not report lease deadlines, and a delete can succeed without effect. sqsLedger therefore makes these
// approximations:
//
//   - A grant has the earliest possible start and expiry times.
//   - A grant counts as ended by the first request that may have ended it before it expired.
//   - The receive count determines the order of a message's grants.
type sqsLedger struct {
	*ledger
	fifo bool
	uses map[*grant][]*history.Op // the requests that used each grant's receipt handle
}

func sqsCheckers(x *index) []checker {
	l := newSQSLedger(x)
	checkers := []checker{
		{"health", "phases", checkHealth},
		{"accounting", "messages", withoutIndex(l.checkStored)},
		{"envelopes", "deliveries", withoutIndex(l.checkEnvelopes)},
		{"exclusive", "leases", withoutIndex(l.checkLeases)},
		{"answers", "operations", withoutIndex(l.checkErrors)},
		{"hashes", "comparisons", checkHashes},
	}
	if !l.fifo {
		return append(checkers, checker{"dead-letters", "moves", withoutIndex(l.checkRedrive)})
	}
	return append(checkers,
		checker{"groups", "leases", withoutIndex(l.checkGroups)},
		checker{"prefixes", "batch items", withoutIndex(l.checkPrefixes)},
		checker{"receive-keys", "keys", withoutIndex(l.checkReceiveKeys)},
	)
}

func newSQSLedger(x *index) *sqsLedger {
	l := &sqsLedger{ledger: newLedger(x), fifo: x.h.Header.Workload == workload.SQSFIFO, uses: map[*grant][]*history.Op{}}
	for _, g := range l.grants {
		l.uses[g], g.attempts, g.settled = g.attempts, nil, nil
	}
	for _, s := range l.stays {
		slices.SortStableFunc(s.grants, func(a, b *grant) int { return cmp.Compare(a.Retries, b.Retries) })
	}
	for _, g := range l.grants {
		g.at = l.requested(g)
		limit := int64(math.MaxInt64)
		for _, o := range l.lateUses(g) {
			limit = min(limit, o.Start)
		}
		g.expires = min(limit, g.at+seconds(g.recv.LeaseSeconds))
		for _, o := range l.uses[g] {
			switch {
			case o.Kind == history.Renew && o.Outcome == history.OK && l.inTime(g, o):
				g.expires = min(limit, o.Start+seconds(o.LeaseSeconds))
			case o.Kind != history.Renew && o.Applied() && o.Start < g.expires-l.tolerance:
				g.attempts = append(g.attempts, o)
				g.settled = g.attempts[0]
			}
		}
	}
	for _, s := range l.sent {
		if l.cloned(s) {
			s.accepted = nil // The payload may be stored under several ids, so checkEnvelopes must not expect the id of one send.
		}
	}
	return l
}

// lateUses returns the requests that used a receipt handle from an earlier delivery of g's message, and
// that may have taken effect after g began. It returns none for a FIFO queue, which rejects such handles.
func (l *sqsLedger) lateUses(g *grant) (late []*history.Op) {
	for _, earlier := range l.stays[g.ID].grants {
		if l.fifo || earlier.Retries >= g.Retries || earlier.recv.Queue != g.recv.Queue {
			continue
		}
		for _, o := range l.uses[earlier] {
			if o.Applied() && (o.Outcome != history.OK || o.End >= g.at) {
				late = append(late, o)
			}
		}
	}
	return late
}

// inTime reports whether the response to the request o arrived before the lease g could have expired or
// been ended by another request. If the request that ended g is of the same kind as o, inTime assumes that
// the two are attempts of the same call, and does not count it as another request.
func (l *sqsLedger) inTime(g *grant, o *history.Op) bool {
	return o.End < g.expires-l.tolerance && (g.settled == nil || g.settled.Kind == o.Kind)
}

// cloned reports whether two separate SQS calls, rather than retries of one call, sent the payload to a
// standard queue. The queue may then store the payload more than once.
func (l *sqsLedger) cloned(s *sending) bool {
	return !l.fifo && slices.ContainsFunc(s.attempts[1:], func(o *history.Op) bool { return o.Attempt == 1 })
}

// checkStored verifies that each SQS call stores its message only once, however often the call was
// retried. It also verifies that a message disappears only through a delete that follows the message's
// last delivery.
func (l *sqsLedger) checkStored(r *report) {
	stored := map[string]*history.Op{} // the first operation that reported a message id, keyed by payload
	ids := map[string]string{}         // the message ids, keyed by payload
	names := func(o *history.Op, payload, id string) {
		s := l.sent[payload]
		switch first := stored[payload]; {
		case s == nil: // The payload was never sent, which checkEnvelopes reports.
		case first == nil:
			stored[payload], ids[payload] = o, id
			if !slices.ContainsFunc(s.attempts, (*history.Op).Applied) {
				r.add("refused-but-there", fmt.Sprintf("%q was refused, but was delivered as %s", payload, id), last(s.attempts), o)
			}
		case ids[payload] != id && !l.cloned(s):
			r.add("appended-twice", fmt.Sprintf("%q was stored as %s and as %s", payload, ids[payload], id), first, o)
		}
	}
	accepted := map[string][]*history.Op{} // keyed by message id
	retried := 0
	for _, o := range l.h.Ops {
		for _, d := range o.Deliveries {
			names(o, d.Payload, d.ID)
		}
		if o.Kind != history.Send || o.Outcome != history.OK {
			continue
		}
		names(o, o.Payload, o.MessageID)
		for _, other := range accepted[o.MessageID] {
			if other.Payload != o.Payload || !l.fifo && other.Attempt == o.Attempt {
				r.add("merged", fmt.Sprintf("separate sends of %q and %q both got the id %s", other.Payload, o.Payload, o.MessageID), other, o)
			}
		}
		accepted[o.MessageID] = append(accepted[o.MessageID], o)
		if o.Attempt > 1 {
			retried++
		}
		if l.drained && l.stays[o.MessageID] == nil {
			r.add("lost", fmt.Sprintf("%q was accepted as %s and never delivered, but the queues are empty", o.Payload, o.MessageID), o)
		}
	}
	for _, s := range inOrder(l.stays) {
		r.Checked++
		g := last(s.grants)
		if l.drained && !slices.ContainsFunc(append(l.lateUses(g), l.uses[g]...), func(o *history.Op) bool { return o.Kind == history.Ack && o.Applied() }) {
			r.add("lost", fmt.Sprintf("%s was not deleted after its last delivery, but the queues are empty", s.id), g.recv)
		}
	}
	r.Note = fmt.Sprintf("%d sends succeeded at a retry", retried)
}

// checkLeases verifies that a message is invisible for its whole visibility timeout, that each delivery
// increases the receive count, and that a deleted message stays deleted.
func (l *sqsLedger) checkLeases(r *report) {
	r.Checked = len(l.grants)
	for _, s := range inOrder(l.stays) {
		for i, next := range s.grants[1:] {
			switch prev := s.grants[i]; {
			case next.recv.End < l.heldUntil(prev):
				r.add("leased-twice", fmt.Sprintf("%s was delivered during the visibility timeout of another delivery", s.id), prev.recv, next.recv)
			case next.Retries == prev.Retries:
				r.add("wrong-count", fmt.Sprintf("two deliveries of %s have the receive count %d", s.id, next.Retries+1), prev.recv, next.recv)
			}
		}
		end := last(s.grants)
		for _, g := range s.grants {
			for _, o := range l.uses[g] {
				deleted := o.Kind == history.Ack && o.Outcome == history.OK
				switch {
				case deleted && g != end && (l.inTime(g, o) || l.fifo && o.End < end.at):
					r.add("came-back", fmt.Sprintf("%s was delivered after it had been deleted", s.id), o, end.recv)
				case saysStale(o) && o.Kind != history.Release && l.inTime(g, o):
					r.add("denied", fmt.Sprintf("the receipt handle of %s was rejected during its visibility timeout", s.id), g.recv, o)
				}
			}
		}
	}
}

// checkRedrive verifies that a message is dead-lettered exactly when it has been received the maximum
// number of times.
func (l *sqsLedger) checkRedrive(r *report) {
	for _, g := range inOrder(l.grants) {
		switch dead, spent := g.MovedFrom != nil, g.Retries >= workload.SQSMaxReceives; {
		case dead && spent:
			r.Checked++
		case dead:
			r.add("not-failed", fmt.Sprintf("%s was dead-lettered after only %d receives", g.ID, g.Retries), g.recv)
		case spent:
			r.add("not-moved", fmt.Sprintf("%s was delivered from %s although it had been received %d times", g.ID, g.recv.Queue, g.Retries), g.recv)
		}
	}
}

// checkErrors verifies that a valid request fails only with an error that SDKs retry, or with an error
// that says that its lease has ended. It also checks that the nodes' statistics are consistent.
func (l *sqsLedger) checkErrors(r *report) {
	for _, o := range l.h.Ops {
		if o.Stats != nil {
			checkSums(r, o)
		}
		if o.Invocation == "" {
			continue
		}
		r.Checked++
		status := func(want int) bool { return o.Status == want || o.Status == http.StatusOK && o.Batch != 0 }
		switch {
		case o.ErrorKind == "":
		case o.ErrorKind == "InternalFailure" && status(http.StatusInternalServerError):
		case o.ErrorKind == "ServiceUnavailable" && status(http.StatusServiceUnavailable):
		case o.ErrorKind == history.Throttled && status(http.StatusForbidden) && l.diskMayFill():
		case saysStale(o) && status(http.StatusBadRequest) && l.mayBeStale(o):
		default:
			r.add("unexpected-error", fmt.Sprintf("a valid %s got %d %s: %s", o.Kind, o.Status, o.ErrorKind, o.Error), o)
		}
	}
	checkReplicas(l.index, r)
}

// saysStale reports whether the request got the error for a lease that has ended. A batch entry has a code of
// its own.
func saysStale(o *history.Op) bool {
	if o.Batch != 0 {
		return o.ErrorKind == history.InvalidHandle
	}
	return o.ErrorKind == history.InvalidParameter
}

// mayBeStale reports whether the request is of a kind that fails once its lease has ended. A
// delete in a standard queue succeeds even then.
func (l *sqsLedger) mayBeStale(o *history.Op) bool {
	return o.Kind == history.Renew || o.Kind == history.Release || l.fifo && (o.Kind == history.Ack || o.Kind == history.KeyedRecv)
}
