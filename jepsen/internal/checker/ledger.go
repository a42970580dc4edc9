package checker

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/spoolraft/spoolraft/jepsen/internal/history"
)

// ledger indexes the history of a workload whose clients repeat each request until they know the outcome.
// Because every outcome is known, the checkers can demand exact counts.
//
// A message gets a new message id in each queue that it is moved to, so the ledger identifies it across
// queues by its payload.
type ledger struct {
	*index
	settings map[string]*history.Settings // keyed by queue
	sent     map[string]*sending          // keyed by payload
	stays    map[string]*stay             // keyed by message id
	grants   map[string]*grant            // keyed by lease token
	receives map[string][]*history.Op     // the attempts of each receive, keyed by queue and receive key
	unseen   map[string][]span            // for each queue, the periods in which leases may have existed that no client saw
}

// span is a period of the run.
type span struct{ from, to int64 }

// sending holds all attempts to send one payload.
type sending struct {
	attempts []*history.Op
	accepted *history.Op // the first successful attempt, or nil
	removals []*grant    // the leases that ended in an ack or a discard
}

// stay is the history of a message in one queue, under one message id.
type stay struct {
	id, queue, group string
	grants           []*grant // sorted in log order
}

// grant is one lease.
type grant struct {
	history.Delivery
	recv        *history.Op // the first response that returned the lease
	at, expires int64       // the log times of the grant and of its expiry
	attempts    []*history.Op
	settled     *history.Op // the first attempt that succeeded, or nil
}

func newLedger(x *index) *ledger {
	l := &ledger{
		index: x, settings: map[string]*history.Settings{}, sent: map[string]*sending{}, stays: map[string]*stay{},
		grants: map[string]*grant{}, receives: map[string][]*history.Op{}, unseen: map[string][]span{},
	}
	for _, o := range x.h.Ops {
		switch o.Kind {
		case history.QueueCreate:
			l.settings[o.Queue] = o.Settings
		case history.Send, history.AckAndSend:
			l.addSend(o)
		case history.KeyedRecv:
			l.addReceive(o)
		}
	}
	for _, o := range x.h.Ops {
		if g := l.grants[o.Settles]; g != nil {
			l.addSettlement(g, o)
		}
	}
	for _, s := range l.stays {
		slices.SortStableFunc(s.grants, func(a, b *grant) int {
			return cmp.Or(cmp.Compare(a.at, b.at), cmp.Compare(a.recv.End, b.recv.End))
		})
	}
	for _, attempts := range l.receives {
		l.addUnseen(attempts)
	}
	return l
}

func (l *ledger) addSend(o *history.Op) {
	s := l.sent[o.Payload]
	if s == nil {
		s = &sending{}
		l.sent[o.Payload] = s
	}
	s.attempts = append(s.attempts, o)
	if s.accepted == nil && o.Outcome == history.OK {
		s.accepted = o
	}
}

// receiveName returns a name that all attempts of one receive share. Retries are recognized by their queue
// and idempotency key, so a receive without such a key has only one attempt.
func receiveName(o *history.Op) string { return o.Queue + " " + cmp.Or(o.Key, fmt.Sprint("#", o.ID)) }

func (l *ledger) addReceive(o *history.Op) {
	l.receives[receiveName(o)] = append(l.receives[receiveName(o)], o)
	for _, d := range o.Deliveries {
		if l.grants[d.Lease] != nil {
			continue
		}
		g := &grant{Delivery: d, recv: o, expires: l.logTime(d.LeaseExpiresAt)}
		g.at = g.expires - seconds(o.LeaseSeconds)
		l.grants[d.Lease] = g
		if l.stays[d.ID] == nil {
			l.stays[d.ID] = &stay{id: d.ID, queue: o.Queue, group: d.GroupID()}
		}
		l.stays[d.ID].grants = append(l.stays[d.ID].grants, g)
	}
}

func (l *ledger) addSettlement(g *grant, o *history.Op) {
	g.attempts = append(g.attempts, o)
	if g.settled != nil || o.Outcome != history.OK {
		return
	}
	g.settled = o
	if s := l.sent[g.Payload]; s != nil && isFinal(o.Kind) {
		s.removals = append(s.removals, g)
	}
}

// addUnseen records the period in which a receive may have held leases that no client saw. The argument
// holds the original request and all of its retries. Unseen leases are possible if the response to one
// attempt was lost and no other attempt returned messages. The server may have granted leases to the lost
// attempt, and they may have expired before the client retried.
func (l *ledger) addUnseen(attempts []*history.Op) {
	if !slices.ContainsFunc(attempts, isUnknown) || slices.ContainsFunc(attempts, func(o *history.Op) bool { return len(o.Deliveries) > 0 }) {
		return
	}
	s := span{attempts[0].Start, never}
	for _, o := range attempts {
		switch {
		case o.Status == http.StatusNoContent:
			s.from = o.Start
		case isSpent(o):
			s.to = o.End
		}
	}
	l.unseen[attempts[0].Queue] = append(l.unseen[attempts[0].Queue], s)
}

// unseenLeases returns an upper bound on the number of leases that one message of the queue may have had
// during the period without any client seeing them. It counts one lease for each receive whose lost
// response may have granted leases in that period.
func (l *ledger) unseenLeases(queue string, during span) (n int) {
	for _, s := range l.unseen[queue] {
		if s.from < during.to && s.to > during.from {
			n++
		}
	}
	return n
}

// requested returns the start time of the first attempt of the receive that obtained the lease.
func (l *ledger) requested(g *grant) int64 { return l.receives[receiveName(g.recv)][0].Start }

// heldUntil returns the time, on the harness's clock, until which the lease g was certainly held. The
// lease may have ended later. If a request such as an ack ended the lease, that time is the start of the
// first attempt to end it.
func (l *ledger) heldUntil(g *grant) int64 {
	if g.settled != nil {
		return g.attempts[0].Start
	}
	return g.expires - l.tolerance
}

// countsRetry reports whether the lease's end counts as a retry of the message, which is true of a nack
// and of an expiry.
func (g *grant) countsRetry() bool { return g.settled == nil || g.settled.Kind == history.Nack }

// failed reports whether the end of lease g left its message in the failed state. That happens if the
// consumer failed the message explicitly, or if a nack or an expiry found no retries left.
func (l *ledger) failed(g *grant) bool {
	if g.countsRetry() {
		s := l.settings[g.recv.Queue]
		return !s.UnlimitedRetries && g.Retries >= *s.MaxRetries
	}
	return g.settled.Kind == history.Fail
}

func (l *ledger) logTime(t time.Time) int64 { return int64(t.Sub(l.h.Header.StartedAt)) }

// inOrder returns the values of a map in the order of their keys, so that reports are stable.
func inOrder[V any](m map[string]V) (values []V) {
	for _, name := range sortedNames(m) {
		values = append(values, m[name])
	}
	return values
}

func last[T any](list []T) T       { return list[len(list)-1] }
func seconds(n int) int64          { return int64(n) * int64(time.Second) }
func isUnknown(o *history.Op) bool { return o.Outcome == history.Unknown }
func isSpent(o *history.Op) bool   { return o.ErrorKind == "receive_key_spent" }

func messageNumber(id string) int {
	_, n := splitID(id)
	return n
}
