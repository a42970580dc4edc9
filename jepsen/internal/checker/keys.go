package checker

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/spoolraft/spoolraft/jepsen/internal/history"
)

// inFlightGrace is how long a send of unknown outcome may still be in flight
// somewhere in the cluster.
const inFlightGrace = int64(20 * time.Second)

// maxOverlap is the largest difference between the timestamps of two log entries that the leader
// replicates at the same time. After an outage, the leader restarts only the deduplication windows that
// began within this time before the outage.
const maxOverlap = int64(250 * time.Millisecond)

// claimed is a message that was appended under a key.
type claimed struct {
	m  *message
	op *history.Op
	by int64 // a time by which the message had certainly been appended
}

// checkKeys verifies that at most one message is appended for each deduplication key within one
// deduplication window. It also verifies that every response to a duplicate send names that message.
func checkKeys(x *index, r *report) {
	r.Checked = len(x.orderKeys)
	for _, name := range x.orderKeys {
		k := x.keys[name]
		claims := x.claims(k)
		for i := 1; i < len(claims); i++ {
			checkTwice(x, r, k, claims[i-1], claims[i])
		}
		for _, o := range k.attempts {
			switch {
			case o.Status == 200 || o.ErrorKind == "dedup_claimed" && o.MessageID != "":
				checkHit(x, r, k, claims, o)
			case o.ErrorKind == "dedup_in_flight":
				checkInFlight(r, k, o)
			}
		}
	}
}

// windowOf returns for how long the cluster remembers a key. The id of a named call counts as a key that outlasts the run.
func (x *index) windowOf(k *key) int64 {
	if k.attempts[0].Call {
		return never / 2
	}
	return x.queue(k.name.queue).window
}

// claims returns the messages that were appended under the deduplication key k, in log order.
func (x *index) claims(k *key) []claimed {
	var list []claimed
	add := func(m *message, o *history.Op) {
		if !slices.ContainsFunc(list, func(c claimed) bool { return c.m == m }) {
			list = append(list, claimed{m, o, min(m.existsBy, x.decidedBy(o))})
		}
	}
	for _, o := range k.attempts {
		for _, m := range x.attempts[o.Payload].found {
			add(m, o)
		}
		if o.Status == 201 && o.MessageID != "" {
			add(x.messages[o.MessageID], o)
		}
	}
	slices.SortFunc(list, func(a, b claimed) int {
		return cmp.Or(cmp.Compare(a.m.generation, b.m.generation), cmp.Compare(a.m.number, b.m.number))
	})
	return list
}

// checkTwice examines two messages, a and b, that were appended under the same key. It verifies that b was
// appended only after the deduplication window of a had ended or the window setting had changed.
func checkTwice(x *index, r *report, k *key, a, b claimed) {
	q := x.queue(k.name.queue)
	if a.m.generation != b.m.generation || q.mayBeCleared(a.op.Start, b.by) {
		return
	}
	if b.by < a.op.Start+x.windowOf(k)-x.tolerance {
		r.add("appended-twice", fmt.Sprintf("the key %q of %s was appended as %s and again as %s within its window",
			k.name.key, k.name.queue, a.m.id, b.m.id), a.op, b.op)
	}
}

// mayBeCleared reports whether the queue may have forgotten its deduplication keys between the two times,
// because an update changed its deduplication window.
func (q *queue) mayBeCleared(after, before int64) bool {
	return slices.ContainsFunc(q.updates, func(o *history.Op) bool {
		return o.Start < before && latestEffect(o) > after && q.effect(o) != keeps
	})
}

// These are the possible effects of a queue update on the deduplication keys that the queue remembers.
const (
	keeps = iota
	mayClear
	clears
)

// effect returns the effect of the queue update o on the remembered deduplication keys. It compares the
// window that o sets with the window that the same client read just before. The result is mayClear if
// another update may have changed the window between that read and o.
func (q *queue) effect(o *history.Op) int {
	if o.Settings == nil || o.Settings.DedupWindowSeconds == nil {
		return keeps
	}
	for _, other := range q.updates {
		if other != o && other.Outcome == history.Unknown && other.Start < o.End && other.Settings != nil && other.Settings.DedupWindowSeconds != nil {
			return mayClear
		}
	}
	var read *history.Op
	for _, g := range q.gets {
		if g.Client == o.Client && g.End < o.Start && g.Outcome == history.OK {
			read = g
		}
	}
	if read == nil || read.Settings == nil || read.Settings.DedupWindowSeconds == nil {
		return mayClear
	}
	for _, other := range q.updates {
		if other != o && other.Start < o.End && latestEffect(other) > read.Start {
			return mayClear
		}
	}
	switch {
	case *read.Settings.DedupWindowSeconds == *o.Settings.DedupWindowSeconds:
		return keeps
	case o.Outcome == history.OK:
		return clears
	}
	return mayClear
}

// checkHit checks a send (the parameter "hit") that the server reported as a duplicate. The message that
// the response names must have been sent with the same deduplication key, and the queue must not have been
// due to forget that key before the send.
func checkHit(x *index, r *report, k *key, claims []claimed, hit *history.Op) {
	q := x.queue(k.name.queue)
	i := slices.IndexFunc(claims, func(c claimed) bool { return c.m.id == hit.MessageID })
	if i < 0 {
		m := x.messages[hit.MessageID]
		if owner := x.attemptOf(m); owner != nil {
			r.add("foreign-original", fmt.Sprintf("a send of the key %q was reported as a duplicate of %s, which was sent with the key %q", k.name.key, m.id, owner.Key), owner, hit)
		} else if x.drained && !q.mayBeDeleted(hit.Start-int64(time.Hour)) {
			r.add("never-stored", fmt.Sprintf("sends of the key %q were reported as duplicates of %s, which never existed", k.name.key, hit.MessageID), firstOf(k.attempts, hit)...)
		}
		return
	}
	c := claims[i]
	if kept := x.windowOf(k) + x.tolerance; hit.Start > c.by+kept && hit.Start > x.windowStart(c, hit)+kept {
		r.add("remembered-too-long", fmt.Sprintf("the key %q had expired, but a send was reported as a duplicate of %s", k.name.key, c.m.id), c.op, hit)
	}
	for _, later := range claims[i+1:] {
		if later.by < hit.Start && !q.mayBeDeleted(later.op.Start) {
			r.add("old-original", fmt.Sprintf("the key %q already belonged to %s, but a send was reported as a duplicate of %s", k.name.key, later.m.id, c.m.id), c.op, later.op, hit)
			return
		}
	}
	for _, d := range q.deletes {
		if d.Outcome == history.OK && d.DeleteMode == "force" && d.Start > c.by && d.End < hit.Start {
			r.add("kept-by-new-queue", fmt.Sprintf("%s was removed, which forgets every key, but a send was reported as a duplicate of %s", q.name, c.m.id), c.op, d, hit)
			return
		}
	}
	for _, u := range q.updates {
		if u.Start > c.by && u.End < hit.Start && q.effect(u) == clears {
			r.add("kept-by-window-change", fmt.Sprintf("the window of %s was changed, which forgets every key, but a send was reported as a duplicate of %s", q.name, c.m.id), c.op, u, hit)
			return
		}
	}
}

// windowStart returns the latest time at which the deduplication window of c's message may have started.
//
// The window normally starts when the message is appended. After an outage, however, the leader restarts
// the windows of the sends that were in flight, because their clients may have received no response. An
// outage lasts until the cluster stores a log entry again, which can be long after the fault was healed.
// If another fault follows at once, the leader restarts the same windows again.
func (x *index) windowStart(c claimed, hit *history.Op) int64 {
	start := c.by
	for _, f := range x.faults {
		if next := x.newerEntryBy(start, hit); f.End > c.op.Start && f.Start < next {
			start = next
		}
	}
	return start
}

// newerEntryBy returns a time by which the Raft log had an entry that is more than maxOverlap newer than
// start. The result is at most the end of hit, a send that was reported as a duplicate.
//
// Once such an entry exists, an outage can no longer restart a deduplication window that began at start.
// After an outage, the leader restarts only the windows that began within maxOverlap before the outage.
func (x *index) newerEntryBy(start int64, hit *history.Op) int64 {
	by := hit.End
	for _, o := range x.h.Ops {
		if o.Start > start+maxOverlap+x.tolerance && wroteEntry(o) {
			by = min(by, o.End)
		}
	}
	return by
}

// wroteEntry reports whether the request certainly added an entry to the log.
func wroteEntry(o *history.Op) bool {
	switch o.Kind {
	case history.Send:
		return o.Status == 201
	case history.Recv:
		return o.MessageID != ""
	}
	return o.Outcome == history.OK && ends(o.Kind)
}

// checkInFlight verifies that a send was rejected with dedup_in_flight only if another send
// with the same key may have been in progress.
func checkInFlight(r *report, k *key, refused *history.Op) {
	var last *history.Op
	for _, o := range k.attempts {
		if o == refused || o.Start > refused.End {
			continue
		}
		until := o.End
		if o.Outcome == history.Unknown {
			until += inFlightGrace
		}
		if until >= refused.Start {
			return
		}
		last = o
	}
	r.add("stuck-in-flight", fmt.Sprintf("the key %q was reported as in flight, but no send with it can have been in progress", k.name.key), last, refused)
}

// firstOf selects the operations to cite in a violation. It returns the first few operations of the list
// that precede the operation last, followed by last itself.
func firstOf(before []*history.Op, last *history.Op) []*history.Op {
	const few = 6
	var list []*history.Op
	for _, o := range before {
		if o.ID < last.ID && len(list) < few {
			list = append(list, o)
		}
	}
	return append(list, last)
}
