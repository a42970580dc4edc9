package model

import (
	"slices"

	"github.com/spoolraft/spoolraft/fsm"
)

// attempt applies a send that has a deduplication key and an attempt number ([fsm.Command.Attempt]). A
// client gives all attempts of one request the same key but different numbers, so a known key with a new
// number is a retry.
func (m *Model) attempt(c *fsm.Command) fsm.Result {
	q, missing := m.destination(c)
	if q == nil {
		return refuse(missing)
	}
	unkeyed := *c
	unkeyed.Keyed = false
	i := slices.IndexFunc(q.claims, func(k claim) bool { return k.key == c.Key && len(k.attempts) > 0 })
	var known *claim
	if i >= 0 {
		known = &q.claims[i]
	} else {
		known = m.recalled(q, c)
	}
	if known == nil {
		remember := q.settings.DedupWindowSeconds > 0 && m.full(c, nil).Code == fsm.CodeOK
		r := m.send(&unkeyed)
		if r.Code != fsm.CodeOK {
			return r
		}
		first := claim{key: c.Key, message: r.ID.Message, atMs: m.nowMs, attempts: []uint8{c.Attempt}}
		if remember {
			q.claims = append(q.claims, first)
		}
		m.recordAsCall(q, first)
		return r
	}
	if !known.collided && !slices.Contains(known.attempts, c.Attempt) {
		known.attempts = append(slices.Clip(known.attempts), c.Attempt)
		m.recordAsCall(q, *known)
		return fsm.Result{Code: fsm.CodeDuplicate, ID: fsm.MessageID{Queue: q.number, Message: known.message}}
	}
	// Each retry of a request has a new attempt number, so a repeated number shows that two different requests
	// use this deduplication key. From now on, no send with the key counts as a duplicate. Record the
	// collision even if this send is refused. Otherwise a retry of this send would look like a duplicate of
	// the other request.
	known.collided = true
	m.recordAsCall(q, *known)
	r := m.send(&unkeyed)
	r.Collision = r.Code == fsm.CodeOK
	return r
}

func (m *Model) recordsAsCalls(q *queue) bool {
	return m.rules >= 34 && q.settings.DedupWindowSeconds < 300
}

func (m *Model) callOf(q *queue, key fsm.Fingerprint) int {
	return slices.IndexFunc(m.calls, func(k call) bool { return k.queue == q.number && k.attempts.key == key })
}

// recalled returns a copy of what the table of calls has of the attempts with a key, or nil.
func (m *Model) recalled(q *queue, c *fsm.Command) *claim {
	if i := m.callOf(q, c.Key); i >= 0 && m.recordsAsCalls(q) {
		return new(m.calls[i].attempts)
	}
	return nil
}

// recordAsCall makes the attempts the newest call, unless the table has them already.
func (m *Model) recordAsCall(q *queue, attempts claim) {
	if !m.recordsAsCalls(q) {
		return
	}
	m.calls = slices.Clone(m.calls)
	if i := m.callOf(q, attempts.key); i >= 0 {
		was := m.calls[i].attempts
		sameNumbers := slices.Equal(slices.Sorted(slices.Values(was.attempts)), slices.Sorted(slices.Values(attempts.attempts)))
		if sameNumbers && was.collided == attempts.collided {
			return
		}
		m.calls = slices.Delete(m.calls, i, i+1)
	}
	m.callsMade++
	m.calls = append(m.calls, call{count: m.callsMade, size: 7, queue: q.number, attempts: attempts})
	m.forgetCalls()
}

// forgetsAtMs returns the time at which the queue forgets a deduplication key. A key that was sent with an
// attempt number is remembered for at most five minutes.
func (q *queue) forgetsAtMs(c claim) int64 {
	seconds := int64(q.settings.DedupWindowSeconds)
	if len(c.attempts) > 0 {
		seconds = min(seconds, 300)
	}
	return c.atMs + seconds*1000
}
