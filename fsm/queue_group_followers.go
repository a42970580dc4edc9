package fsm

import (
	"encoding/binary"
	"math"
	"slices"

	"github.com/spoolraft/spoolraft/fsm/internal/tree"
)

// followers lists the numbers of the messages behind each group's head, in about 5 bytes per message.
type followers struct{ segments tree.Set[segment] }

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

// floor returns the last segment of a group that starts at or before the given message number.
func (f followers) floor(group *Fingerprint, number uint64) (s segment, ok bool) {
	s, ok = f.segments.Floor(segmentAt(group, number))
	return s, ok && *s.group == *group
}

// last returns the group's last follower, or 0 if there is none.
func (f followers) last(group *Fingerprint) uint64 {
	if s, ok := f.floor(group, math.MaxUint64); ok {
		return s.base + uint64(s.offsets[len(s.offsets)-1])
	}
	return 0
}

// after returns the group's first follower after the given number, or 0 if there is none.
func (f followers) after(group *Fingerprint, number uint64) uint64 {
	if s, ok := f.floor(group, number); ok && number-s.base < uint64(s.offsets[len(s.offsets)-1]) {
		i, _ := slices.BinarySearch(s.offsets, uint32(number-s.base)+1)
		return s.base + uint64(s.offsets[i])
	}
	if s, ok := f.segments.Ceiling(segmentAt(group, number+1)); ok && *s.group == *group {
		return s.base + uint64(s.offsets[0])
	}
	return 0
}

// add appends a follower to a group.
func (f followers) add(group *Fingerprint, number uint64) {
	s, exists := f.floor(group, number)
	if !exists || len(s.offsets) == segmentMessages || number-s.base > math.MaxUint32 {
		s = segmentAt(group, number)
	}
	s.offsets = append(s.offsets, uint32(number-s.base))
	f.segments.Set(s)
}

// remove takes a stored follower out of its group.
func (f followers) remove(group *Fingerprint, number uint64) {
	s, _ := f.floor(group, number)
	if i, _ := slices.BinarySearch(s.offsets, uint32(number-s.base)); i == 0 {
		s.offsets = s.offsets[1:]
	} else {
		s.offsets = slices.Concat(s.offsets[:i], s.offsets[i+1:])
	}
	if len(s.offsets) == 0 {
		f.segments.Delete(s)
	} else {
		f.segments.Set(s)
	}
}
