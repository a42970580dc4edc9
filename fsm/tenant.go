package fsm

import "strings"

// tenantID identifies a named tenant in one queue of one machine, and 0 is the unnamed tenant.
// Ids are neither saved nor hashed, so they differ between nodes and no result may depend on them.
type tenantID uint32

// tenant is the record of a named tenant. It exists exactly as long as the tenant has a message.
type tenant struct {
	id                       tenantID
	name                     string
	waiting, pending, failed uint64

	// These are zero unless a message is waiting.
	candidate timed // the waiting message that is visible first
	turnMs    int64 // the later of the candidate's time and the tenant's last grant
}

func (t *tenant) turn() turn { return turn{t.pending, t.turnMs, t.candidate.number} }

// tenants tracks the named tenants of a queue. The messages of the unnamed tenant are not in it.
type tenants struct {
	ids     treeMap[string, tenantID]
	lastID  tenantID
	records table[[8]uint64, string]
	waiting table[[3]uint64, struct{}] // waiting messages by tenant, visibility time and number
	turns   table[[3]uint64, struct{}] // the turn of each tenant that has a waiting message

	messages int    // the number of messages in any state
	pending  uint64 // the number of leased messages
	content  uint64 // the sum of the digests of turns and of the messages' tenants
}

func newTenants(epoch uint64) tenants {
	s := tenants{ids: newTreeMap[string, tenantID]()}
	s.records.epoch, s.waiting.epoch, s.turns.epoch = epoch, epoch, epoch
	return s
}

// fork returns a copy that can change while s stays as it is.
func (s *tenants) fork(epoch uint64) tenants {
	c := *s
	c.ids, c.records, c.waiting, c.turns = s.ids.Copy(), s.records.fork(epoch), s.waiting.fork(epoch), s.turns.fork(epoch)
	return c
}

func (s *tenants) len() int { return s.records.Len() }

// get returns a tenant's record. That of the unnamed tenant is zero.
func (s *tenants) get(id tenantID) tenant {
	var r [8]uint64
	name, _ := s.records.get(rowKey{first: uint64(id)}, &r)
	return tenantFrom(&r, name)
}

func tenantFrom(r *[8]uint64, name string) tenant {
	return tenant{
		id: tenantID(r[0]), name: name, waiting: r[1], pending: r[2], failed: r[3],
		candidate: timed{int64(r[4]), r[5]}, turnMs: int64(r[4] + r[6]),
	}
}

// name returns a tenant's name, which is empty for the unnamed tenant.
func (s *tenants) name(id tenantID) string {
	if id == 0 {
		return ""
	}
	return s.get(id).name
}

// add gives a new message to the tenant of that name, and returns the tenant's id.
func (s *tenants) add(name string, number uint64, x *message) tenantID {
	var was tenant
	if id, ok := s.ids.Get(name); ok {
		was = s.get(id)
	} else {
		was = tenant{id: s.freeID(), name: strings.Clone(name)} // The name must not keep its envelope in memory.
		s.ids.Set(was.name, was.id)
	}
	t := was
	s.enter(&t, number, x)
	s.store(&was, &t)
	s.messages++
	s.content += tenantDigest(number, name)
	return t.id
}

// freeID returns an unused id. Ids ascend until they wrap around, which keeps the tables compact.
func (s *tenants) freeID() tenantID {
	for s.lastID++; s.lastID == 0 || s.get(s.lastID).id != 0; {
		s.lastID++
	}
	return s.lastID
}

// replace records a message's new state. If the change is a grant, grantedMs is its time.
func (s *tenants) replace(number uint64, old, x *message, grantedMs int64) {
	was := s.get(x.tenant)
	t := was
	s.leave(&t, number, old)
	s.enter(&t, number, x)
	t.postpone(grantedMs)
	s.store(&was, &t)
}

func (s *tenants) remove(number uint64, x *message) {
	was := s.get(x.tenant)
	t := was
	s.leave(&t, number, x)
	s.store(&was, &t)
	s.messages--
	s.content -= tenantDigest(number, t.name)
}

// postpone moves a tenant's turn to the time of a grant, if the turn is earlier. A tenant without waiting
// messages need not remember the grant: its next message becomes visible at that time or later.
func (t *tenant) postpone(grantedMs int64) {
	if t.waiting > 0 {
		t.turnMs = max(t.turnMs, grantedMs)
	}
}

// restoreTurn sets a tenant's turn time from a snapshot. See [tenants.saved].
func (s *tenants) restoreTurn(name string, turnMs int64) {
	if id, ok := s.ids.Get(name); ok {
		was := s.get(id)
		t := was
		t.postpone(turnMs)
		s.store(&was, &t)
	}
}

// saved returns what a snapshot records about a message's tenant. That is always the name. The tenant's turn
// time is recorded with its candidate, and only if a grant has made it later than the candidate's time.
func (s *tenants) saved(number uint64, id tenantID) (name string, turnMs int64) {
	t := s.get(id)
	if t.candidate.number == number && t.turnMs > t.candidate.atMs {
		return t.name, t.turnMs
	}
	return t.name, 0
}

// enter adds a message to its tenant's count for the message's state. A waiting message also enters the index,
// and may become the candidate.
func (s *tenants) enter(t *tenant, number uint64, x *message) {
	switch x.state {
	case StatePending:
		t.pending++
	case StateFailed:
		t.failed++
	default:
		s.waiting.set(&[3]uint64{uint64(t.id), uint64(x.dueMs), number}, struct{}{})
		if at := (timed{x.dueMs, number}); t.waiting == 0 || lessTimed(at, t.candidate) {
			t.candidate, t.turnMs = at, at.atMs
		}
		t.waiting++
	}
}

// leave reverses enter.
func (s *tenants) leave(t *tenant, number uint64, x *message) {
	switch x.state {
	case StatePending:
		t.pending--
	case StateFailed:
		t.failed--
	default:
		s.waiting.remove(rowKey{uint64(t.id), uint64(x.dueMs), number})
		if t.waiting--; t.waiting == 0 {
			t.candidate, t.turnMs = timed{}, 0
		} else if number == t.candidate.number {
			next, _ := s.waiting.ceiling(rowKey{first: uint64(t.id)})
			t.candidate = timed{int64(next.second), next.third}
			t.turnMs = max(t.turnMs, t.candidate.atMs)
		}
	}
}

// store writes a changed record and its turn. It deletes the record of a tenant without messages.
func (s *tenants) store(was, t *tenant) {
	s.pending += t.pending - was.pending
	if old, now := was.turn(), t.turn(); old != now {
		if was.waiting > 0 {
			s.turns.remove(old.key())
			s.content -= old.digest()
		}
		if t.waiting > 0 {
			s.turns.set(&[3]uint64{now.load, uint64(now.atMs), now.number}, struct{}{})
			s.content += now.digest()
		}
	}
	if t.waiting+t.pending+t.failed == 0 {
		s.records.remove(rowKey{first: uint64(t.id)})
		s.ids.Delete(t.name)
		return
	}
	s.records.set(&[8]uint64{
		uint64(t.id), t.waiting, t.pending, t.failed, uint64(t.candidate.atMs), t.candidate.number, uint64(t.turnMs - t.candidate.atMs),
	}, t.name)
}

// visible counts a tenant's visible messages.
func (s *tenants) visible(id tenantID, nowMs int64) int {
	return s.waiting.rank(rowKey{first: uint64(id), second: uint64(nowMs) + 1}) - s.waiting.rank(rowKey{first: uint64(id)})
}

// bytes returns the size of the tables, whose rows grow when messages change.
func (s *tenants) bytes() int { return s.records.bytes + s.waiting.bytes + s.turns.bytes }

func tenantDigest(number uint64, name string) uint64 {
	return uint64(digest(50).word(number).text(name))
}
