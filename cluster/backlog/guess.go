package backlog

import (
	"hash/crc32"
	"slices"

	"github.com/spoolraft/spoolraft/fsm"
)

// This file recovers the payloads of messages that moved between queues before the cluster upgraded to log
// version [fsm.PayloadIdentity].
//
// A node that installs a snapshot normally finds its own copy of a payload by the message's original id
// and creation time (its [fsm.Birth]). A move before that version did not record them. If the node learns
// of such a move only from the snapshot, it can match its copy only by length and checksum. Such a match
// is called a guess. Among millions of messages some guesses are wrong, so a guess is a last resort.
//
// The node stores a guess where the payload belongs in the payload file, but with the first byte inverted.
// Ordinary reads then fail the checksum, and a good copy from another member overwrites the guess. The
// node also needs no separate record of its guesses, which a restart could lose.

const guessMask = 0xff

// Reread reads a payload from its file again after a read has failed. If the payload has been repaired
// since, Reread returns it. The file may instead hold a guess: bytes that have the right length and
// checksum but are not known to belong to the message. Reread then returns those bytes and true. Otherwise
// it returns nil. The caller may use a guess only if no member has a good copy.
func Reread(p *fsm.Placed) (b []byte, guessed bool) {
	b = make([]byte, p.Bytes)
	if n, _ := p.In.ReadAt(b, p.At); n < len(b) { // The caller's earlier read has already reported the error.
		return nil, false
	}
	if p.Matches(b) {
		return b, false
	}
	if b[0] ^= guessMask; p.Matches(b) {
		return b, true
	}
	return nil, false
}

// shapes is a set with one entry for each payload that this node has. An entry packs the payload's length
// and checksum into one number.
type shapes []uint64

func shape(bytes, sum uint32) uint64 { return uint64(bytes)<<32 | uint64(sum) }

func (s *shapes) addText(text []byte) {
	*s = append(*s, shape(uint32(len(text)), crc32.Checksum(text, castagnoli)))
}

// addState adds the length and checksum of every payload in state to s, and then sorts s so that
// [shapes.has] can search it.
func (s *shapes) addState(state *fsm.Image) {
	for q := range state.Queues() {
		for m := range q.Messages() {
			if m.Placed == nil {
				s.addText([]byte(m.Payload))
			} else {
				*s = append(*s, shape(m.Placed.Bytes, m.Placed.Sum))
			}
		}
	}
	slices.Sort(*s)
	*s = slices.Compact(*s)
}

func (s shapes) has(p *fsm.Placed) bool {
	_, ok := slices.BinarySearch(s, shape(p.Bytes, p.Sum))
	return ok && p.Bytes > 0
}

// guessable calls visit for each payload in the node's state and log. Any of them could serve as a guess:
// a last-resort substitute for a payload that a received snapshot needs, matched only by length and
// checksum. The message's creation time is not compared, so visit gets 0 in its place.
func (in *Intake) guessable(visit visitText) error {
	var from fsm.PlaceReader
	for q := range in.have.Queues() {
		for m := range q.Messages() {
			text := []byte(m.Payload)
			if m.Placed != nil {
				if _, wanted := in.guesses.search(Identity{0, m.Placed.Bytes, m.Placed.Sum}); wanted {
					text, _ = from.Check(m.Placed) // Skip a damaged copy, so that it cannot stand in for a missing payload.
				}
			}
			if err := visit(0, text); err != nil {
				return err
			}
		}
	}
	return in.logged(func(_ int64, text []byte) error { return visit(0, text) })
}
