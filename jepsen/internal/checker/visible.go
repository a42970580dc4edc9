package checker

import (
	"fmt"
	"maps"
	"slices"
	"sort"
	"time"

	"github.com/spoolraft/spoolraft/jepsen/internal/history"
)

// untouchedUntil returns the earliest time at which a client may have received the message, or changed it
// through a handle (a token that identifies a message without leasing it).
func (x *index) untouchedUntil(m *message) int64 {
	until := x.undeliveredUntil(m)
	for _, o := range m.byHandle {
		if o.Kind != history.Inspect && o.Applied() {
			until = min(until, o.Start)
		}
	}
	return until
}

// undeliveredUntil returns the earliest time at which a client may have received the message.
func (x *index) undeliveredUntil(m *message) int64 {
	sent := x.attemptOf(m)
	if sent == nil {
		return 0
	}
	since, until := sent.Start, x.keptUntil(m)
	for _, l := range m.deliveries {
		until = min(until, l.recv.Start)
	}
	q := x.queue(m.queue)
	for _, o := range q.unknownRecvs {
		if o.End+recvGrace > since {
			until = min(until, o.Start)
		}
	}
	for _, o := range slices.Concat(q.deletes, q.updates) {
		if latestEffect(o) > since {
			until = min(until, o.Start)
		}
	}
	return until
}

// visibility holds the messages of a queue that were sent without a delay, in log order, with
// the period in which each was certainly visible.
type visibility struct {
	messages    []*message
	from, until []int64
	// longest[i] is the index of the message in messages[:i+1] that stays visible until the latest time.
	longest []int
}

// visibilities returns, for each queue, the periods in which its messages were certainly visible. The map
// key is the queue's number (message.generation). A recreated queue gets a new number.
func (x *index) visibilities() map[int]*visibility {
	all := map[int]*visibility{}
	for _, m := range x.inLogOrder() {
		sent := x.attemptOf(m)
		if sent == nil || sent.DelaySeconds > 0 {
			continue
		}
		s := all[m.generation]
		if s == nil {
			s = &visibility{}
			all[m.generation] = s
		}
		s.add(m, x.untouchedUntil(m))
	}
	return all
}

func (s *visibility) add(m *message, until int64) {
	n := len(s.messages)
	s.messages, s.from, s.until = append(s.messages, m), append(s.from, m.existsBy), append(s.until, until)
	if n > 0 && s.until[s.longest[n-1]] >= until {
		s.longest = append(s.longest, s.longest[n-1])
	} else {
		s.longest = append(s.longest, n)
	}
}

// visible returns a message that was certainly visible throughout the period, or nil if there
// is none.
func (s *visibility) visible(from, to int64) *message {
	n := sort.Search(len(s.from), func(i int) bool { return s.from[i] > from })
	if n == 0 || s.until[s.longest[n-1]] <= to {
		return nil
	}
	return s.messages[s.longest[n-1]]
}

// steady reports whether the queue was never deleted and never had a receive rate limit.
func (q *queue) steady() bool {
	return len(q.deletes) == 0 && !slices.ContainsFunc(q.updates, func(o *history.Op) bool { return o.Settings != nil && o.Settings.RecvRateLimit != nil })
}

// emptyAfter is how long a message must have been visible before an empty receive counts as a violation.
// The server wakes only one long poll for a new message, and gives that poll some time to receive it.
// Meanwhile, another long poll may end with no message.
const emptyAfter = int64(5 * time.Second)

// checkOrder verifies that receives return visible messages, oldest first.
func checkOrder(x *index, r *report) {
	if x.mayWithhold() {
		r.Note = "not checked: a message whose payload must be fetched may be passed over"
		return
	}
	visibilities := x.visibilities()
	of := map[string]*visibility{} // keyed by queue name; used only for queues that were never recreated
	for _, generation := range slices.Sorted(maps.Keys(visibilities)) {
		s := visibilities[generation]
		r.Checked += len(s.messages)
		for _, m := range s.messages {
			of[m.queue] = s
			for _, l := range m.deliveries {
				if older := s.visible(x.attemptOf(m).Start, l.recv.End); older != nil && older.number < m.number {
					r.add("younger-first", fmt.Sprintf("%s was delivered while %s, which is older, was visible", m.id, older.id), older.seen[0], l.recv)
				}
			}
		}
	}
	for _, o := range x.h.Ops {
		s := of[o.Queue]
		if o.Kind != history.Recv || o.Outcome != history.OK || o.MessageID != "" || s == nil || !x.queue(o.Queue).steady() {
			continue
		}
		if m := s.visible(o.Start-emptyAfter, o.End); m != nil {
			r.add("empty-beside-visible", fmt.Sprintf("a receive from %s found nothing, while %s was visible", o.Queue, m.id), m.seen[0], o)
		}
	}
}

// mayWithhold reports whether the run has a backlog on disk, in which case a leader may lack the payload
// of a message. If no peer supplies the payload in time, the leader delays that message and delivers the
// next one, out of order.
func (x *index) mayWithhold() bool { return x.h.Header.BacklogBytes > 0 }

// checkListingComplete verifies that a listing includes every message that was stored for the
// whole duration of the request.
func checkListingComplete(x *index, r *report, o *history.Op) {
	if o.State != "" || len(x.queue(o.Queue).deletes) > 0 {
		return
	}
	first, last := 0, never
	if o.After != "" {
		_, first = splitID(o.After)
	}
	if o.More && len(o.Items) > 0 {
		_, n := splitID(o.Items[len(o.Items)-1].ID)
		last = int64(n)
	}
	listed := map[string]bool{}
	for _, it := range o.Items {
		listed[it.ID] = true
	}
	for _, m := range x.ordered {
		if m.queue != o.Queue || listed[m.id] || m.existsBy >= o.Start || m.number <= first || int64(m.number) > last || x.mayLeaveBy(m, o.End) {
			continue
		}
		r.add("not-listed", fmt.Sprintf("%s was stored, but a listing of %s omits it", m.id, o.Queue), m.seen[0], o)
		return
	}
}

// mayLeaveBy reports whether the message may have been removed from its queue by the given
// time.
func (x *index) mayLeaveBy(m *message, by int64) bool {
	takes := func(o *history.Op) bool { return isFinal(o.Kind) && o.Applied() && o.Start < by }
	return x.keptUntil(m) < by || slices.ContainsFunc(m.byHandle, takes) ||
		slices.ContainsFunc(m.deliveries, func(l *lease) bool { return slices.ContainsFunc(l.settles, takes) })
}
