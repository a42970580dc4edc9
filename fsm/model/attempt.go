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
	if i < 0 {
		remember := (m.rules >= 34 || q.settings.DedupWindowSeconds > 0) && m.full(c, nil).Code == fsm.CodeOK
		r := m.send(&unkeyed)
		if r.Code == fsm.CodeOK && remember {
			q.claims = append(q.claims, claim{key: c.Key, message: r.ID.Message, atMs: m.nowMs, attempts: []uint8{c.Attempt}})
		}
		return r
	}
	known := &q.claims[i]
	if !known.collided && !slices.Contains(known.attempts, c.Attempt) {
		known.attempts = append(slices.Clip(known.attempts), c.Attempt)
		return fsm.Result{Code: fsm.CodeDuplicate, ID: fsm.MessageID{Queue: q.number, Message: known.message}}
	}
	// Each retry of a request has a new attempt number, so a repeated number shows that two different requests
	// use this deduplication key. From now on, no send with the key counts as a duplicate. Record the
	// collision even if this send is refused. Otherwise a retry of this send would look like a duplicate of
	// the other request.
	known.collided = true
	r := m.send(&unkeyed)
	r.Collision = r.Code == fsm.CodeOK
	return r
}

// forgetsAtMs returns the time at which the queue forgets a deduplication key. A key that was sent with an
// attempt number is remembered for five minutes, and before version 34 for at most the window. The model never has
// [fsm.MaxWindowlessAttempts] keys.
func (m *Model) forgetsAtMs(q *queue, c claim) int64 {
	seconds := int64(q.settings.DedupWindowSeconds)
	switch {
	case len(c.attempts) == 0:
	case m.rules >= 34:
		seconds = 300
	default:
		seconds = min(seconds, 300)
	}
	return c.atMs + seconds*1000
}
