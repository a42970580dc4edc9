package fsm

import (
	"encoding/binary"

	"github.com/spoolraft/spoolraft/fsm/internal/tree"
)

// Limits of [Command.Attempt], which numbers a client library's attempts at one send, starting from 1.
const (
	MaxAttempt = 16
	// AttemptWindowSeconds is the longest time for which a queue remembers the key of a send that has an
	// attempt number.
	AttemptWindowSeconds = 300
)

// attemptSet is a bit set of the attempts at a send that were applied under one deduplication key. A
// client library numbers its attempts from 1 (see [Command.Attempt]), and attempt n is bit n−1.
type attemptSet uint32

const (
	firstAttempt attemptSet = 1
	collided     attemptSet = 1 << MaxAttempt // set once two different sends, not retries of one send, have used the deduplication key
)

func (c *Command) attempt() attemptSet { return 1 << (c.Attempt - 1) }

func (c *Command) isAttempt() bool { return c.Op == OpSend && c.Keyed && c.Attempt > 0 }

// invocations holds a queue's deduplication keys that came from sends with an attempt number (see
// [Command.Attempt]). These keys are stored apart from the queue's other keys, because their window can be
// shorter.
type invocations struct {
	claims dedupClaims
	// seen holds the set of attempt numbers that were applied under each deduplication key. It is indexed by
	// the number of the key's message. A key under which only attempt 1 was applied has no entry.
	//
	// The sets change, so they cannot be stored in the claims field, which shares its memory with
	// point-in-time copies of the machine (see [Image]).
	seen    tree.Map[uint64, attemptSet]
	content uint64 // sum of the digests of all sets in the seen map
}

func newInvocations() invocations {
	return invocations{claims: newDedupClaims(), seen: tree.NewMap[uint64, attemptSet]()}
}

// fork returns a copy of v. If image is true, the copy is for a read-only, point-in-time copy of the
// machine, and has no index for looking up keys. Otherwise it shares that index with v. Everything else in
// the copy can be changed without affecting v.
func (v *invocations) fork(image bool) invocations {
	return invocations{v.claims.fork(image), v.seen.Copy(), v.content}
}

func (v *invocations) digest() uint64 { return v.claims.content + v.content }

func attemptsDigest(message uint64, set attemptSet) uint64 {
	return uint64(digest(15).word(message).word(uint64(set)))
}

func (v *invocations) add(x dedupClaim, set attemptSet) {
	v.claims.add(x)
	v.content += attemptsDigest(x.message, firstAttempt)
	if set != firstAttempt {
		v.set(x.message, set)
	}
}

func (v *invocations) get(message uint64) attemptSet {
	if set, ok := v.seen.Get(message); ok {
		return set
	}
	return firstAttempt
}

func (v *invocations) set(message uint64, set attemptSet) {
	v.content += attemptsDigest(message, set) - attemptsDigest(message, v.get(message))
	v.seen.Set(message, set)
}

// pop forgets the oldest deduplication key, and the attempt numbers that were recorded for it.
func (v *invocations) pop() {
	message := v.claims.pop().message
	v.content -= attemptsDigest(message, v.get(message))
	v.seen.Delete(message)
}

func (q *queue) attemptWindowMs() int64 { return min(q.windowMs(), AttemptWindowSeconds*1000) }

// invocation is what the machine knows of the earlier attempts with a key.
type invocation struct {
	message uint64 // the first one that was stored under the key, or 0 if there is none
	seen    attemptSet
}

// isRetriedBy reports whether c is a retry of the send that stored the message. A retry has an attempt number that is new
// for the key, whereas a repeated number reveals a different send. Once two different sends are known to have used the key,
// nothing counts as a retry.
func (v invocation) isRetriedBy(c *Command) bool {
	return v.message != 0 && v.seen&(collided|c.attempt()) == 0
}

// invoked looks up the key of a send that has an attempt number, among the queue's own records.
func (q *queue) invoked(c *Command, nowMs int64) invocation {
	x, ok := q.invocations.claims.get(c.Key)
	if !ok || nowMs >= x.atMs+q.attemptWindowMs() {
		return invocation{}
	}
	return invocation{x.message, q.invocations.get(x.message)}
}

// lacksAttemptWindow reports whether the table of calls must protect the attempts at a queue.
func (q *queue) lacksAttemptWindow() bool {
	return q.rules >= WindowlessAttempts && q.settings.DedupWindowSeconds < AttemptWindowSeconds
}

// attemptSession returns the session under which the table of calls has the attempts with a key. The record's number is their set.
func (q *queue) attemptSession(c *Command) Fingerprint {
	return FingerprintOf(string(binary.BigEndian.AppendUint64(nil, q.number)) + string(c.Key[:]))
}

// invoked is like [queue.invoked], but also consults the table of calls.
func (m *Machine) invoked(q *queue, c *Command, nowMs int64) invocation {
	own := q.invoked(c, nowMs)
	if own.message != 0 || !q.lacksAttemptWindow() {
		return own
	}
	if r := m.calls.latest(q.attemptSession(c)); r != nil {
		return invocation{r.Runs[0].First.Message, attemptSet(r.Number)}
	}
	return invocation{}
}

// noteAttempts updates the records of a key that the machine knows.
func (m *Machine) noteAttempts(q *queue, c *Command, v invocation) {
	if q.invoked(c, m.nowMs).message == v.message {
		q.invocations.set(v.message, v.seen)
	}
	m.recordAttempts(q, c, v)
}

func (m *Machine) recordAttempts(q *queue, c *Command, v invocation) {
	if q.lacksAttemptWindow() {
		session := q.attemptSession(c)
		record := m.ownCall(&Call{Session: session, Number: uint64(v.seen)}, m.calls.latest(session))
		if len(record.Runs) == 0 {
			m.calls.extend(record, 0, MessageID{q.number, v.message})
		}
	}
}

// sendAttempt applies a send that has an attempt number. It stores the message unless the send is
// a retry. A repeated key alone does not prove a retry, because the clients that
// number their attempts may use the same key for two different messages.
func (m *Machine) sendAttempt(sp *spool, c *Command) Result {
	q, code := m.findDestination(sp, c)
	if code != CodeOK {
		return Result{Code: code}
	}
	earlier := m.invoked(q, c, m.nowMs)
	first := earlier.message
	if earlier.isRetriedBy(c) {
		m.noteAttempts(q, c, invocation{first, earlier.seen | c.attempt()})
		m.done(sp, q)
		return Result{Code: CodeDuplicate, ID: MessageID{q.number, first}}
	}
	if first != 0 {
		// A different send, not an earlier attempt at this one, has already used this deduplication key. Record
		// the collision even if this send is rejected below. Otherwise a retry of this send, which has a new
		// attempt number, would be taken for a retry of the other send and dropped as a duplicate.
		m.noteAttempts(q, c, invocation{first, earlier.seen | collided})
		m.done(sp, q)
	}
	unkeyed := *c
	unkeyed.Keyed = false
	if _, r := m.accept(sp, &unkeyed, freed{}); r.Code != CodeOK {
		return r
	}
	if first == 0 && q.windowMs() > 0 && m.keyFits(sp) {
		q.invocations.add(dedupClaim{key: c.Key, message: q.nextMessage, atMs: m.nowMs}, c.attempt())
	}
	if first == 0 {
		m.recordAttempts(q, c, invocation{q.nextMessage, c.attempt()})
	}
	r := m.enqueue(q, &unkeyed)
	r.Collision = first != 0
	r.Keeps = q.keepsResults()
	m.done(sp, q)
	return r
}

// keyFits reports whether the spool's quota allows another deduplication key. If the quota is used up,
// keyFits first applies the spool's overdue expiries to make room.
func (m *Machine) keyFits(sp *spool) bool {
	fits := func() bool { return sp.quotas.MaxDedupKeys == 0 || sp.keys < sp.quotas.MaxDedupKeys }
	if !fits() {
		m.sweepSpool(sp, fits)
	}
	return fits()
}
