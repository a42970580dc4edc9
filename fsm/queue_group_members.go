package fsm

import (
	"encoding/binary"
	"math"
	"slices"

	"github.com/spoolraft/spoolraft/fsm/internal/tree"
)

// members lists the message numbers of each ordered group, in about 5 bytes per message. An ordered group
// is a set of messages that are delivered in the order in which they were sent. A group exists exactly as
// long as it has a message.
type members struct {
	segments tree.Set[segment]
	groups   int
	count    int // the number of messages
}

// segment holds the numbers of consecutive messages of one ordered group. A read-only copy of the state
// (an [Image]) shares the offsets array with the machine, so the machine never overwrites an element. The
// machine may append in place, because the copy neither reads nor writes past the length of its own slice.
type segment struct {
	prefix  uint64       // the first bytes of the group's fingerprint, so that most comparisons need no pointer dereference
	group   *Fingerprint // all segments and messages of a group share this pointer
	base    uint64
	offsets []uint32 // the message numbers as offsets from base, in ascending order; never empty
}

const segmentMessages = 128

func segmentAt(group *Fingerprint, base uint64) segment {
	return segment{prefix: binary.BigEndian.Uint64(group[:]), group: group, base: base}
}

func lessSegment(a, b segment) bool {
	switch {
	case a.prefix != b.prefix:
		return a.prefix < b.prefix
	case *a.group != *b.group:
		return string(a.group[:]) < string(b.group[:])
	}
	return a.base < b.base
}

// floor returns the last [segment] of a group's list of message numbers that starts at or before the given
// message number.
func (m *members) floor(group *Fingerprint, number uint64) (s segment, ok bool) {
	s, ok = m.segments.Floor(segmentAt(group, number))
	return s, ok && *s.group == *group
}

// firstFrom returns the number of a group's first message, or 0 if there is none. The group's message
// numbers are stored in blocks (segments), and firstFrom considers only those that start at message number
// base or later.
func (m *members) firstFrom(group *Fingerprint, base uint64) uint64 {
	if s, ok := m.segments.Ceiling(segmentAt(group, base)); ok && *s.group == *group {
		return s.base + uint64(s.offsets[0])
	}
	return 0
}

// head returns the group's lowest-numbered message.
func (m *members) head(group *Fingerprint) uint64 { return m.firstFrom(group, 0) }

// locate finds a stored message in the group's list of message numbers, which is split into segments. It
// returns the segment that holds the number, and the number's index in that segment. It also returns the
// number of the group's next message, or 0 if there is none.
func (m *members) locate(group *Fingerprint, number uint64) (s segment, i int, next uint64) {
	s, _ = m.floor(group, number)
	i, _ = slices.BinarySearch(s.offsets, uint32(number-s.base))
	if i+1 < len(s.offsets) {
		return s, i, s.base + uint64(s.offsets[i+1])
	}
	return s, i, m.firstFrom(group, number+1)
}

// last returns the group's highest-numbered message, or 0 if there is none.
func (m *members) last(group *Fingerprint) uint64 {
	if s, ok := m.floor(group, math.MaxUint64); ok {
		return s.base + uint64(s.offsets[len(s.offsets)-1])
	}
	return 0
}

// after returns the group's first message after the given number, or 0 if there is none.
func (m *members) after(group *Fingerprint, number uint64) uint64 {
	if s, ok := m.floor(group, number); ok {
		for _, offset := range s.offsets {
			if next := s.base + uint64(offset); next > number {
				return next
			}
		}
	}
	return m.firstFrom(group, number+1)
}

// add appends a message to a group. It returns the group's shared fingerprint, and whether the message is
// the group's first (its head).
func (m *members) add(group *Fingerprint, number uint64) (shared *Fingerprint, head bool) {
	s, exists := m.floor(group, number)
	switch {
	case !exists:
		s = segmentAt(group, number)
		m.groups++
	case len(s.offsets) == segmentMessages, number-s.base > math.MaxUint32:
		s = segmentAt(s.group, number)
	}
	m.count++
	s.offsets = append(s.offsets, uint32(number-s.base))
	m.segments.Set(s)
	return s.group, !exists
}

// replaceLast replaces the number of a group's last message with a higher one, and reports whether that
// message is the group's head.
func (m *members) replaceLast(group *Fingerprint, last, number uint64) (head bool) {
	s, _ := m.floor(group, last)
	if number-s.base > math.MaxUint32 {
		m.remove(group, last)
		_, head = m.add(group, number)
		return head
	}
	earlier := s.offsets[:len(s.offsets)-1]
	head = len(earlier) == 0 && m.head(group) == last
	s.offsets = append(slices.Clip(earlier), uint32(number-s.base))
	m.segments.Set(s)
	return head
}

// remove takes a message out of its group. It returns the number of the group's next message, or 0 if
// there is none. It also reports whether the removed message was the head.
func (m *members) remove(group *Fingerprint, number uint64) (next uint64, head bool) {
	s, i, next := m.locate(group, number)
	m.count--
	head = i == 0 && m.head(group) == number
	if i == 0 {
		s.offsets = s.offsets[1:]
	} else {
		s.offsets = slices.Concat(s.offsets[:i], s.offsets[i+1:])
	}
	if len(s.offsets) == 0 {
		m.segments.Delete(s)
	} else {
		m.segments.Set(s)
	}
	if head && next == 0 {
		m.groups--
	}
	return next, head
}
