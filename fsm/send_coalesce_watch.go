package fsm

import "strings"

// This file finds a debounced group that never gets to run. A message does not record what it replaced, so a queue
// watches one group at a time, until that group has run. A group that never runs therefore keeps the watch.

// A group starves once it has been postponed for this many of its delays, and for at least leastStarvationMs.
const (
	starvationDelays  = 10
	leastStarvationMs = 60_000
)

// Watch is the group whose replacements a debouncing queue follows. It is zero before log version [WatchedDebounces].
type Watch struct {
	Group      string
	Message    uint64 // the group's waiting message
	FirstDueMs int64  // when the first message that the watch saw replaced was due
}

// Starvation describes a debounced group that new sends keep from running.
type Starvation struct {
	Tenant      string `json:",omitempty"`
	Group       string
	PostponedMs int64 // by how much the sends have postponed it, at least
}

// watchReplacement notes that the message with the given number is about to replace old, whose number is last. The name
// of the group is empty for a moved message, which therefore begins no watch.
func (q *queue) watchReplacement(group string, last uint64, old *message, number uint64, nowMs int64) {
	if q.rules < WatchedDebounces || q.settings.Coalesce != Debounce {
		return
	}
	if q.watch.Message == last {
		q.watch.Message = number
		return
	}
	_, watchesAnother := q.watched(nowMs)
	waitsForItsOwnJob := q.groups.members.head(old.group) != last
	if group != "" && !watchesAnother && !waitsForItsOwnJob {
		q.watch = Watch{strings.Clone(group), number, old.dueMs}
	}
}

// watched returns the watched message, unless it has been delivered or is gone.
func (q *queue) watched(nowMs int64) (message, bool) {
	x, stored := q.messages.get(q.watch.Message)
	if stored {
		x, stored = q.current(q.watch.Message, x, nowMs)
	}
	return x, stored && x.moves == 0 && x.state == StateVisible
}

func (q *queue) starvation(nowMs int64) Starvation {
	x, waits := q.watched(nowMs)
	postponedMs, delayMs := x.dueMs-q.watch.FirstDueMs, x.dueMs-x.createdAtMs
	if !waits || q.settings.Paused || postponedMs < max(starvationDelays*delayMs, leastStarvationMs) {
		return Starvation{}
	}
	return Starvation{q.tenants.name(x.tenant), q.watch.Group, postponedMs}
}
