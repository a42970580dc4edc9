package fsm

import "cmp"

// Coalescing says whether a new message replaces the waiting message of its group, and when the replacement
// is due. A message is waiting if it has never been delivered and has not failed. The numeric values are part
// of the log format.
type Coalescing uint8

// The kinds of coalescing. Zero means that a queue keeps every message.
const (
	Throttle Coalescing = 1 // the replacement is due at the earlier of both times
	Debounce Coalescing = 2 // the replacement is due after its own delay; without one, as with Throttle
)

var coalescingNames = [...]string{"", "throttle", "debounce"}

// String returns the name in the HTTP API, which is empty for zero.
func (c Coalescing) String() string {
	if !c.valid() {
		return "invalid"
	}
	return coalescingNames[c]
}

func (c Coalescing) valid() bool { return c <= Debounce }

// ParseCoalescing returns the kind of coalescing that has a name.
func ParseCoalescing(name string) (Coalescing, bool) {
	for _, c := range [...]Coalescing{Throttle, Debounce} {
		if name == c.String() {
			return c, true
		}
	}
	return 0, false
}

func (q *queue) coalesces() bool { return q.settings.Coalesce != 0 }

// insertLatest is like [queue.insert]. In a coalescing queue, x replaces the waiting message of its group, and
// takes its place in line and the higher of both priorities. The name of the group may be empty if it is not at hand.
func (q *queue) insertLatest(number uint64, x message, group, tenant, text string, placed *Placed, origin *Origin, nowMs int64) {
	if q.coalesces() && x.group == nil {
		q.totals.Ungrouped++
	}
	last, old, ok := q.lastToCoalesce(x.group, nowMs)
	if !ok || old.moves > 0 {
		q.retainBehind(&x, nowMs)
		q.insert(number, x, tenant, text, placed, origin)
		return
	}
	if q.settings.Coalesce == Throttle || x.dueMs == nowMs {
		x.dueMs = min(x.dueMs, old.dueMs)
	}
	x.group, x.priority = old.group, max(x.priority, old.priority)
	q.watchReplacement(group, last, &old, number, nowMs)
	q.addToTenant(number, &x, tenant) // The tenant must not lose its account with old, which may be its only message.
	q.replaceLastOfGroup(last, &old, number, &x)
	q.removeOutsideGroups(last, old, q.countReplaced(number, nowMs))
	q.insertOutsideGroups(number, x, text, placed, origin)
}

// ungroupedMemoryMs is how long the delivery of a message without a group counts as recent. Consumers that keep up leave
// no such message in the queue, so the stored messages alone would hide a producer that sets no group.
const ungroupedMemoryMs = 86_400_000

func (q *queue) noteUngroupedGrant(x *message, nowMs int64) {
	if x.group == nil && q.coalesces() && q.rules >= UngroupedTimes {
		q.ungroupedGrantMs = nowMs
	}
}

// ungroupedLongAgo computes [Stats.UngroupedLongAgo] for a queue that stores total messages.
func (q *queue) ungroupedLongAgo(total uint64, nowMs int64) bool {
	if q.rules < UngroupedTimes || q.totals.Ungrouped == 0 {
		return false
	}
	holdsOne := total > uint64(q.groups.members.count)
	deliveredLately := q.ungroupedGrantMs != 0 && nowMs-q.ungroupedGrantMs < ungroupedMemoryMs
	return !holdsOne && !deliveredLately
}

// newerThan returns the later send of a group that a coalescing queue holds, if it holds one. A message that is moved here,
// as by a redrive, must not undo that.
func (q *queue) newerThan(group *Fingerprint, born Birth, nowMs int64) (uint64, bool) {
	last, x, ok := q.lastToCoalesce(group, nowMs)
	return last, ok && born.before(q.birth(last, &x))
}

// countReplaced counts a message that the one with the given number has replaced, and returns its ending.
func (q *queue) countReplaced(by uint64, nowMs int64) departure {
	q.totals.Replaced++
	q.totals.Discarded++
	return departure{how: EndedReplaced, atMs: nowMs, next: MessageID{q.number, by}}
}

// lastToCoalesce returns the last unexpired message of a group, if the queue coalesces.
func (q *queue) lastToCoalesce(group *Fingerprint, nowMs int64) (uint64, message, bool) {
	for q.coalesces() && group != nil {
		last := q.groups.members.last(group)
		if last == 0 {
			break
		}
		if x, ok, _ := q.live(last, nowMs); ok {
			return last, x, true
		}
	}
	return 0, message{}, false
}

func (b Birth) before(other Birth) bool {
	return cmp.Or(cmp.Compare(b.AtMs, other.AtMs), cmp.Compare(b.ID.Message, other.ID.Message)) < 0
}
