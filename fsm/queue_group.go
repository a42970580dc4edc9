package fsm

import "github.com/spoolraft/spoolraft/fsm/internal/tree"

// groups tracks the ordered groups of a queue. The head of a group is its lowest-numbered message. Only a
// head can start a delivery, so receives never examine the blocked messages behind it.
type groups struct {
	members members
	ready   readyHeads // the waiting heads without a tenant
	named   timeline   // the waiting heads with a tenant, by when they are ready
	failed  int        // number of failed heads

	// unblocked maps a message's number to the latest time at which an earlier message of its group was
	// removed. The head of a group counts as ready no earlier than that time.
	//
	// When a message is removed, the entry of the next message in its group becomes the maximum of three
	// times: the removal time, the removed message's entry and the next message's own entry. Taking the
	// maximum gives the same result in whatever order expired messages are removed.
	unblocked tree.Map[uint64, int64]
	content   uint64 // sum of the digests of the entries in the unblocked map, for the machine's hash
}

func newGroups(epoch uint64) groups {
	return groups{members: newMembers(), ready: readyHeads{newTimeline(epoch), newRanking(epoch)}, named: newTimeline(epoch), unblocked: tree.NewMap[uint64, int64]()}
}

// fork returns a copy that can change while g stays as it is.
func (g *groups) fork(epoch uint64) groups {
	c := *g
	c.members, c.ready, c.unblocked = g.members.fork(), g.ready.fork(epoch), g.unblocked.Copy()
	c.named = g.named.fork(epoch)
	return c
}

func (g *groups) len() int { return g.members.ends.Len() }

// addToGroup appends a message to its group. The messages of a group share one pointer to the group's
// [Fingerprint], and addToGroup sets x.group to that pointer.
func (q *queue) addToGroup(number uint64, x *message) {
	var head bool
	if x.group, head = q.groups.members.add(x.group, number); head {
		q.indexHead(number, x)
	}
}

func (q *queue) replaceInGroup(number uint64, old, x *message) {
	keepsPlace := old.state == x.state && old.dueMs == x.dueMs // Its tenant then keeps its turn too.
	if !keepsPlace && q.groups.members.head(x.group) == number {
		q.unindexHead(number, old)
		q.indexHead(number, x)
	}
}

// replaceLastOfGroup puts the new message x in the place of old, which is visible and the last of their group.
func (q *queue) replaceLastOfGroup(last uint64, old *message, number uint64, x *message) {
	g := &q.groups
	unblockedMs, _ := g.unblocked.Get(last)
	g.addUnblocked(number, unblockedMs)
	if head := g.members.replaceLast(old.group, last, number); head {
		q.indexHead(number, x) // In this order, the tenant keeps its turn.
		q.unindexHead(last, old)
	}
	g.takeUnblocked(last)
}

// removeFromGroup takes a message out of its ordered group. The time of the removal is atMs, and later messages
// of the group count as ready for delivery no earlier than that. If the message was the first of its group
// and others remain, removeFromGroup returns the new first message and its number.
func (q *queue) removeFromGroup(number uint64, x *message, atMs int64) (uint64, message) {
	g := &q.groups
	next, head := g.members.remove(x.group, number)
	if head {
		q.unindexHead(number, x)
	}
	atMs = max(atMs, g.takeUnblocked(number))
	if next == 0 {
		return 0, message{}
	}
	if x.tenant != 0 { // A shortened retention dates expiries back, which [tenant.moveTurnBack] does not allow for.
		atMs = max(atMs, q.lastReceiveMs)
	}
	g.addUnblocked(next, max(atMs, g.takeUnblocked(next)))
	if !head {
		return 0, message{}
	}
	successor, _ := q.messages.get(next)
	q.indexHead(next, &successor)
	return next, successor
}

// indexHead lists the head of a group. A named tenant has a waiting head among its messages without a group.
func (q *queue) indexHead(number uint64, x *message) {
	g := &q.groups
	switch {
	case x.state == StateFailed:
		g.failed++
	case x.state == StateVisible && x.tenant == 0:
		g.ready.add(x, g.readyAt(number, x))
	case x.state == StateVisible:
		ready := g.readyAt(number, x)
		g.named.Set(ready)
		q.ranked.add(x, ready)
		q.tenants.addHead(x.tenant, ready)
	}
}

func (q *queue) unindexHead(number uint64, x *message) {
	g := &q.groups
	switch {
	case x.state == StateFailed:
		g.failed--
	case x.state == StateVisible && x.tenant == 0:
		g.ready.drop(x, g.readyAt(number, x))
	case x.state == StateVisible:
		ready := g.readyAt(number, x)
		g.named.Delete(ready)
		q.ranked.drop(x, ready)
		q.tenants.dropHead(x.tenant, ready)
	}
}

func (g *groups) readyAt(number uint64, x *message) timed {
	unblockedMs, _ := g.unblocked.Get(number)
	return timed{max(x.dueMs, unblockedMs), number}
}

func (g *groups) addUnblocked(number uint64, atMs int64) {
	if atMs != 0 {
		g.unblocked.Set(number, atMs)
		g.content += unblockedDigest(number, atMs)
	}
}

func (g *groups) takeUnblocked(number uint64) int64 {
	atMs, ok := g.unblocked.Delete(number)
	if ok {
		g.content -= unblockedDigest(number, atMs)
	}
	return atMs
}

func unblockedDigest(number uint64, atMs int64) uint64 {
	return uint64(digest(11).word(number).word(uint64(atMs)))
}

// firstReady returns the message that can be received earliest, regardless of its tenant. Of each message
// group, it considers only the first message.
func (q *queue) firstReady() (timed, bool) {
	first, ok := q.firstUnnamed()
	if named, some := q.messages.firstNamed(); some && (!ok || lessTimed(named, first)) {
		first, ok = named, true
	}
	if head, some := q.groups.named.Min(); some && (!ok || lessTimed(head, first)) {
		return head, true
	}
	return first, ok
}

// firstUnnamed returns the message that becomes deliverable first among the messages without a tenant. In
// an ordered group, only the first message is considered. [queue.firstReady] does the same across all
// tenants.
func (q *queue) firstUnnamed() (timed, bool) {
	first, ok := q.messages.firstWaiting()
	if head, some := q.groups.ready.first(); some && (!ok || lessTimed(head, first)) {
		return head, true
	}
	return first, ok
}

// visibleSuccessor returns the message that follows the given message in its group, and reports whether
// that successor is visible. It removes expired messages on the way, but at most *work of them. Each
// removal subtracts one from *work, and visibleSuccessor reports false if *work runs out.
func (q *queue) visibleSuccessor(group *Fingerprint, number uint64, nowMs int64, work *int) (uint64, message, bool) {
	for ; *work > 0; *work-- {
		next := q.groups.members.after(group, number)
		if next == 0 {
			break
		}
		if x, ok, _ := q.live(next, nowMs); ok {
			return next, x, x.state == StateVisible && x.dueMs <= nowMs
		}
	}
	return 0, message{}, false
}

// liveHead removes the expired messages at the front of a group, and returns the group's new head. The group
// must have an unexpired message. Each removal subtracts one from *work, and liveHead reports false if *work
// runs out.
func (q *queue) liveHead(group *Fingerprint, nowMs int64, work *int) (uint64, bool) {
	for ; *work > 0; *work-- {
		head := q.groups.members.head(group)
		if _, ok, _ := q.live(head, nowMs); ok {
			return head, true
		}
	}
	return 0, false
}
