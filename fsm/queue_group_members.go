package fsm

import "github.com/spoolraft/spoolraft/fsm/internal/tree"

// members lists the message numbers of each ordered group. An ordered group is a set of messages that are
// delivered in the order in which they were sent. A group exists exactly as long as it has a message.
//
// Many queues have a group for each message. Such a group needs only its ends, which are quick to find.
type members struct {
	ends      *tree.Trie[groupEnds]
	followers followers
	count     int // the number of messages
}

type groupEnds struct {
	group      *Fingerprint // all messages of a group share this pointer
	head, last uint64
}

func newMembers() members {
	return members{ends: new(tree.Trie[groupEnds]), followers: followers{tree.NewSet(lessSegment)}}
}

// fork returns a copy that can change while m stays as it is.
func (m *members) fork() members {
	return members{m.ends.Copy(), followers{m.followers.segments.Copy()}, m.count}
}

// head returns the group's lowest-numbered message, or 0 if there is none.
func (m *members) head(group *Fingerprint) uint64 {
	e, _ := m.ends.Get(*group)
	return e.head
}

// last returns the group's highest-numbered message, or 0 if there is none.
func (m *members) last(group *Fingerprint) uint64 {
	e, _ := m.ends.Get(*group)
	return e.last
}

// after returns the group's first message after the given number, or 0 if there is none.
func (m *members) after(group *Fingerprint, number uint64) uint64 {
	switch e, _ := m.ends.Get(*group); {
	case number < e.head:
		return e.head
	case number >= e.last:
		return 0
	}
	return m.followers.after(group, number)
}

// add appends a message to a group. It returns the group's shared fingerprint, and whether the message is
// the group's first (its head).
func (m *members) add(group *Fingerprint, number uint64) (shared *Fingerprint, head bool) {
	e, exists := m.ends.Get(*group)
	if exists {
		m.followers.add(e.group, number)
	} else {
		e = groupEnds{group: group, head: number}
	}
	e.last = number
	m.ends.Set(*group, e)
	m.count++
	return e.group, !exists
}

// replaceLast replaces the number of a group's last message with a higher one, and reports whether that
// message is the group's head.
func (m *members) replaceLast(group *Fingerprint, last, number uint64) (head bool) {
	e, _ := m.ends.Get(*group)
	if head = e.head == last; head {
		e.head = number
	} else {
		m.followers.remove(group, last)
		m.followers.add(e.group, number)
	}
	e.last = number
	m.ends.Set(*group, e)
	return head
}

// remove takes a message out of its group. It returns the number of the group's next message, or 0 if
// there is none. It also reports whether the removed message was the head.
func (m *members) remove(group *Fingerprint, number uint64) (next uint64, head bool) {
	m.count--
	e, _ := m.ends.Get(*group)
	if e.head == e.last {
		m.ends.Delete(*group)
		return 0, true
	}
	next, head = m.followers.after(group, number), number == e.head
	if head {
		m.followers.remove(group, next)
		e.head = next
	} else {
		m.followers.remove(group, number)
	}
	if number == e.last {
		e.last = max(e.head, m.followers.last(group))
	}
	m.ends.Set(*group, e)
	return next, head
}
