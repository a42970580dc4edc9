package fsm

import "encoding/binary"

// KeyScope is for a sender that derives its deduplication keys either from an id alone, or from an id and the
// message's group, depending on the destination's [Metadata]. That choice can change between a send and its
// retry. The machine therefore marks the stored key with the group, and also looks up the key of the other choice.
type KeyScope struct {
	// OtherKey makes the send a duplicate if a send of the same group has stored it. It is not stored.
	OtherKey Fingerprint
	// Unmarked makes OtherKey match also if a send without a KeyScope has stored it.
	Unmarked bool
	// Revision is that of the metadata by which the sender chose. If the destination has another one, a
	// duplicate gets [CodeVersionConflict] instead, because it may be a new message under the current choice.
	Revision uint64
}

func (c *Command) hasScope() bool {
	return c.Op == OpSend && c.Keyed && c.Attempt == 0 && c.Scope != nil
}

// groupMark returns the hash of the group that is stored with the command's key, or 0 if it has no [KeyScope].
func (c *Command) groupMark() uint32 {
	if !c.hasScope() {
		return 0
	}
	sum := FingerprintOf(c.Envelope.Group())
	return max(binary.BigEndian.Uint32(sum[:]), 1)
}

// original returns the record of the earlier send that a keyed command repeats, if there is one.
func (q *queue) original(c *Command, nowMs int64) (dedupClaim, bool) {
	was, known := q.remembered(c.Key, nowMs)
	if known || !c.hasScope() {
		return was, known
	}
	was, known = q.remembered(c.Scope.OtherKey, nowMs)
	return was, known && (was.group == c.groupMark() || was.group == 0 && c.Scope.Unmarked)
}

// outdates reports whether the queue's metadata has changed since the sender chose the command's key.
func (q *queue) outdates(c *Command) bool {
	return c.hasScope() && c.Scope.Revision != q.metadata.Revision
}
