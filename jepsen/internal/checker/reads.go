package checker

import (
	"fmt"
	"slices"

	"github.com/spoolraft/spoolraft/jepsen/internal/history"
)

// checkReads verifies that a linearizable read, which is the default, reflects every operation that
// completed before the read began. It also verifies that stale reads from different nodes agree at the
// same log index.
func checkReads(x *index, r *report) {
	byQueue := map[string][]*history.Op{}
	for _, o := range x.h.Ops {
		if o.Outcome != history.OK || o.Stats == nil && o.Kind != history.ReadItems {
			continue
		}
		r.Checked++
		if o.Stats != nil {
			checkSums(r, o)
			if !o.StaleRead {
				byQueue[o.Queue] = append(byQueue[o.Queue], o)
			}
		} else if !o.StaleRead {
			checkListing(x, r, o)
		}
	}
	c := newCounters(x)
	for _, name := range sortedNames(byQueue) {
		if len(x.queue(name).deletes) == 0 {
			c.check(x, r, name, byQueue[name])
		}
	}
	checkReplicas(x, r)
}

func sortedNames[V any](m map[string]V) []string {
	var names []string
	for name := range m {
		names = append(names, name)
	}
	slices.Sort(names)
	return names
}

// checkSums verifies that the counts in one response are consistent with each other.
func checkSums(r *report, o *history.Op) {
	s := o.Stats
	if sum := s.Delayed + s.Visible + s.Pending + s.Failed + s.Unavailable; sum != s.Total {
		r.add("states-do-not-add-up", fmt.Sprintf("%s has %d messages, and %d by state", o.Queue, s.Total, sum), o)
	}
	if left := s.AddedTotal - s.AckedTotal - s.DiscardedTotal - s.ExpiredTotal; left != s.Total {
		r.add("totals-do-not-add-up", fmt.Sprintf("%s has %d messages; its totals since creation leave %d", o.Queue, s.Total, left), o)
	}
}

// checkListing verifies that a listing includes the stored messages, and omits those that were
// removed before it began.
func checkListing(x *index, r *report, o *history.Op) {
	checkListingComplete(x, r, o)
	for _, it := range o.Items {
		m := x.messages[it.ID]
		for _, l := range m.deliveries {
			for _, s := range l.settles {
				if isFinal(s.Kind) && s.Outcome == history.OK && s.End < o.Start {
					r.add("gone-but-listed", fmt.Sprintf("%s was settled by %s, and listed afterwards", m.id, s.Kind), s, o)
					return
				}
			}
		}
	}
}

// counter is one of a queue's totals, with the operations that certainly or possibly increment
// it.
type counter struct {
	name              string
	value             func(*history.Stats) int64
	certain, possible []*history.Op
}

// counters maps each queue to its totals.
type counters map[string][]*counter

func newCounters(x *index) counters {
	c := counters{}
	for _, o := range x.h.Ops {
		c.count(x, o)
	}
	return c
}

const (
	added = iota
	acked
	nacked
	released
	discarded
)

func (c counters) of(queue string) []*counter {
	if c[queue] == nil {
		c[queue] = []*counter{
			added:     {name: "addedTotal", value: func(s *history.Stats) int64 { return s.AddedTotal }},
			acked:     {name: "ackedTotal", value: func(s *history.Stats) int64 { return s.AckedTotal }},
			nacked:    {name: "nackedTotal", value: func(s *history.Stats) int64 { return s.NackedTotal }},
			released:  {name: "releasedTotal", value: func(s *history.Stats) int64 { return s.ReleasedTotal }},
			discarded: {name: "discardedTotal", value: func(s *history.Stats) int64 { return s.DiscardedTotal }},
		}
	}
	return c[queue]
}

// count adds the operation to each total that it increments.
func (c counters) count(x *index, o *history.Op) {
	if !o.Applied() {
		return
	}
	file := func(queue string, which int, certain bool) {
		k := c.of(queue)[which]
		k.possible = append(k.possible, o)
		if certain {
			k.certain = append(k.certain, o)
		}
	}
	source := o.Queue
	if l := x.leases[o.TokenOp]; l != nil {
		source = l.recv.Queue
	}
	sure := o.Outcome == history.OK
	switch o.Kind {
	case history.Send:
		c.countSend(x, o, file)
	case history.AckAndSend:
		c.countSend(x, o, file)
		file(source, acked, sure)
	case history.Ack:
		file(source, acked, sure)
	case history.Nack:
		file(source, nacked, sure)
	case history.Release:
		file(source, released, sure)
	case history.Recv:
		// A receive with an unknown outcome may cause a release, because the server releases a message if the
		// client has disconnected by the time the message is leased.
		if !sure {
			file(source, released, false)
		}
	case history.Discard:
		file(source, discarded, sure)
	}
}

// countSend counts a send that may have appended a message. It skips duplicates. It also skips a send with
// an unknown outcome if the queues were drained and its payload was never seen.
func (c counters) countSend(x *index, o *history.Op, file func(string, int, bool)) {
	if o.Status == 201 || o.Outcome == history.Unknown && (len(x.attempts[o.Payload].found) > 0 || !x.drained) {
		file(o.Queue, added, o.Status == 201)
	}
}

// check verifies each read of a queue's totals. A total must count at least the operations that certainly
// took effect before the read began, and at most those that may have taken effect before the read ended.
// The upper bound does not apply to releases if the run keeps payloads on disk. A leader may then lack the
// payload of a message that it has leased, and release that message without a client's request.
func (c counters) check(x *index, r *report, queue string, reads []*history.Op) {
	for which, k := range c.of(queue) {
		unbounded := which == released && x.mayWithhold()
		ends, starts := make([]int64, 0, len(k.certain)), make([]int64, 0, len(k.possible))
		for _, o := range k.certain {
			ends = append(ends, o.End)
		}
		for _, o := range k.possible {
			starts = append(starts, o.Start)
		}
		slices.Sort(ends)
		slices.Sort(starts)
		for _, read := range reads {
			low, _ := slices.BinarySearch(ends, read.Start)
			high, _ := slices.BinarySearch(starts, read.End)
			if got := k.value(read.Stats); got < int64(low) || got > int64(high) && !unbounded {
				r.add("wrong-count", fmt.Sprintf("%s of %s was read as %d, but must have been %d to %d", k.name, queue, got, low, high), read)
			}
		}
		k.checkOrder(r, queue, reads)
	}
}

// checkOrder verifies that a total never decreases from one read to a later one.
func (k *counter) checkOrder(r *report, queue string, reads []*history.Op) {
	byEnd := slices.Clone(reads)
	slices.SortFunc(byEnd, func(a, b *history.Op) int { return int(a.End - b.End) })
	var highest *history.Op
	next := 0
	for _, read := range reads { // The reads are sorted by start time.
		for next < len(byEnd) && byEnd[next].End < read.Start {
			if highest == nil || k.value(byEnd[next].Stats) > k.value(highest.Stats) {
				highest = byEnd[next]
			}
			next++
		}
		if highest != nil && k.value(read.Stats) < k.value(highest.Stats) {
			r.add("count-fell", fmt.Sprintf("%s of %s read %d, and later %d", k.name, queue, k.value(highest.Stats), k.value(read.Stats)), highest, read)
			return
		}
	}
}

// checkReplicas verifies that stale reads from different nodes agree if they were served at the
// same log index.
func checkReplicas(x *index, r *report) {
	type point struct {
		queue string
		index uint64
		kind  history.Kind
	}
	first := map[point]*history.Op{}
	for _, o := range x.h.Ops {
		if !o.StaleRead || o.Outcome != history.OK || o.AppliedIndex == 0 {
			continue
		}
		p := point{o.Queue, o.AppliedIndex, o.Kind}
		a := first[p]
		if a == nil {
			first[p] = o
			continue
		}
		if differ(a, o) {
			r.add("replicas-differ", fmt.Sprintf("at index %d of the log, %s and %s hold different states of %s", o.AppliedIndex, a.Node, o.Node, o.Queue), a, o)
		}
	}
}

// differ reports whether two reads disagree. It ignores message states and retry counts, which
// depend on the time of the read because delays and leases expire.
func differ(a, b *history.Op) bool {
	if a.Stats != nil && b.Stats != nil {
		return timeless(*a.Stats) != timeless(*b.Stats)
	}
	return !slices.EqualFunc(a.Items, b.Items, func(i, j history.Item) bool { return i.ID == j.ID })
}

func timeless(s history.Stats) history.Stats {
	s.Delayed, s.Visible, s.Pending, s.Failed, s.FailedTotal = 0, 0, 0, 0, 0
	return s
}
