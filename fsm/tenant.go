package fsm

import (
	"strings"

	"github.com/spoolraft/spoolraft/fsm/internal/table"
	"github.com/spoolraft/spoolraft/fsm/internal/tree"
)

// tenantID identifies a named tenant in one queue of one machine. The id 0 stands for the unnamed tenant,
// which owns all messages without a tenant. Ids are neither saved nor hashed, so they differ between nodes
// and no result may depend on them.
type tenantID uint32

// tenant is the record of a named tenant. It exists exactly as long as the tenant has a message.
type tenant struct {
	id                       tenantID
	name                     string
	waiting, pending, failed uint64
	share                    Share

	// The following fields are zero unless the tenant has a message in [tenants.unblocked].
	candidate timed // the one of those messages that is ready first
	// turnMs orders tenants with equally many leases. It is the later of the candidate's ready time and
	// the time at which the tenant last got a lease.
	turnMs int64
}

func (t *tenant) hasCandidate() bool { return t.candidate.number != 0 }

func (t *tenant) turn() turn { return turn{t.pending, t.turnMs, t.candidate.number} }

// tenants tracks the tenants of a queue. It does not track the messages without a tenant name, which
// together count as one unnamed tenant.
type tenants struct {
	ids     tree.Map[string, tenantID]
	lastID  tenantID
	records table.Table[tenantRow, string]
	// unblocked has the waiting (visible or delayed) messages that have no group or are its head, ordered by tenant,
	// ready time and message number.
	unblocked table.Table[[3]uint64, struct{}]
	turns     table.Table[[3]uint64, struct{}] // the tenants that have a candidate, ordered by number of leases and then by [tenant.turnMs]

	// Each tenant in turns is also in one of these two; see [Share.inLine].
	line     table.Table[[3]uint64, struct{}] // ordered by number of leases and then by [Share.rank]
	arrivals timeline                         // the next messages of the tenants that are not in line
	rules    Version                          // decides the order of the line

	messages  int    // the number of messages in any state
	nameBytes int    // the length of each message's tenant name, summed
	pending   uint64 // the number of leased messages
	content   uint64 // a hash of this state: the sum of one digest per share and per row of the turns table, and one [tenantDigest] per message
}

func newTenants(epoch uint64, rules Version) tenants {
	s := tenants{ids: tree.NewMap[string, tenantID](), rules: rules}
	s.records, s.arrivals = table.New[tenantRow, string](epoch), newTimeline(epoch)
	empty := table.New[[3]uint64, struct{}](epoch)
	s.unblocked, s.turns, s.line = empty, empty, empty
	return s
}

// fork returns a copy that can change while s stays as it is.
func (s *tenants) fork(epoch uint64) tenants {
	c := *s
	c.ids, c.records, c.unblocked, c.turns = s.ids.Copy(), s.records.Fork(epoch), s.unblocked.Fork(epoch), s.turns.Fork(epoch)
	c.line, c.arrivals = s.line.Fork(epoch), s.arrivals.fork(epoch)
	return c
}

func (s *tenants) len() int { return s.records.Len() }

// get returns a tenant's name and message counts, and its position in the delivery order. For the unnamed
// tenant, which stands for all messages without a tenant, it returns the zero value.
func (s *tenants) get(id tenantID) tenant {
	var r tenantRow
	name, _ := s.records.Get(table.Key{First: uint64(id)}, &r)
	return tenantFrom(&r, name)
}

type tenantRow [11]uint64

func tenantFrom(r *tenantRow, name string) tenant {
	return tenant{
		id: tenantID(r[0]), name: name, waiting: r[1], pending: r[2], failed: r[3],
		candidate: timed{int64(r[4]), r[5]}, turnMs: int64(r[4] + r[6]),
		share: Share{timeSince(0, r[7]), int64(r[8]), int64(r[9]), r[10]},
	}
}

// name returns a tenant's name, which is empty for the unnamed tenant.
func (s *tenants) name(id tenantID) string {
	if id == 0 {
		return ""
	}
	return s.get(id).name
}

// add records a new message for the named tenant, and returns the tenant's id. It creates the tenant's
// record if necessary.
func (s *tenants) add(name string, number uint64, x *message) tenantID {
	var was tenant
	if id, ok := s.ids.Get(name); ok {
		was = s.get(id)
	} else {
		was = tenant{id: s.freeID(), name: strings.Clone(name)} // Clone the name, because it is a substring of the message's [Envelope] and would keep all of that in memory.
		s.ids.Set(was.name, was.id)
	}
	t := was
	s.enter(&t, number, x)
	s.store(&was, &t)
	s.messages++
	s.nameBytes += len(name)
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

// replace updates the counts and indexes of a message's tenant when the message changes from old to x. If
// the change grants a lease, grantedMs is the time of the grant.
func (s *tenants) replace(number uint64, old, x *message, grantedMs int64) {
	was := s.get(x.tenant)
	t := was
	s.leave(&t, number, old)
	s.enter(&t, number, x)
	t.moveTurnBack(grantedMs)
	s.store(&was, &t)
}

func (s *tenants) remove(number uint64, x *message) {
	was := s.get(x.tenant)
	t := was
	s.leave(&t, number, x)
	s.store(&was, &t)
	s.messages--
	s.nameBytes -= len(t.name)
	s.content -= tenantDigest(number, t.name)
}

// moveTurnBack moves a tenant back in the order in which tenants are served, after the tenant got a lease at
// grantedMs. Among tenants with equally many leases, the one with the earliest turnMs is served first, so
// moveTurnBack raises turnMs to at least grantedMs.
//
// A tenant without a candidate needs no update. When it next has one, turnMs is set to
// that message's ready time, which cannot be earlier than grantedMs.
func (t *tenant) moveTurnBack(grantedMs int64) {
	if t.hasCandidate() {
		t.turnMs = max(t.turnMs, grantedMs)
	}
}

// restore restores a tenant's turnMs and share from a snapshot. See [tenants.saved].
func (s *tenants) restore(name string, turnMs int64, share Share) {
	if id, ok := s.ids.Get(name); ok {
		was := s.get(id)
		t := was
		t.moveTurnBack(turnMs)
		t.share = share
		s.store(&was, &t)
	}
}

// saved returns what a snapshot records with a message about its tenant. The turn time and the share are
// recorded only with the tenant's candidate, or with every message if it has none. The
// turn time is 0 unless it is later than that message's ready time.
func (s *tenants) saved(number uint64, id tenantID) (name string, turnMs int64, share Share) {
	t := s.get(id)
	if t.hasCandidate() && t.candidate.number != number {
		return t.name, 0, Share{}
	}
	if t.turnMs > t.candidate.atMs {
		turnMs = t.turnMs
	}
	return t.name, turnMs, t.share
}

// enter adds a message to its tenant's count for the message's state. A waiting message without a group
// is unblocked at once. For one with a group, that is up to [tenants.addHead].
func (s *tenants) enter(t *tenant, number uint64, x *message) {
	switch x.state {
	case StatePending:
		t.pending++
	case StateFailed:
		t.failed++
	default:
		t.waiting++
		if x.group == nil {
			s.addUnblocked(t, timed{x.dueMs, number})
		}
	}
}

// leave reverses [tenants.enter].
func (s *tenants) leave(t *tenant, number uint64, x *message) {
	switch x.state {
	case StatePending:
		t.pending--
	case StateFailed:
		t.failed--
	default:
		t.waiting--
		if x.group == nil {
			s.dropUnblocked(t, timed{x.dueMs, number})
		}
	}
}

// addHead lets the waiting head of a group become its tenant's candidate. The tenant must count the message already.
func (s *tenants) addHead(id tenantID, ready timed) {
	was := s.get(id)
	t := was
	s.addUnblocked(&t, ready)
	s.store(&was, &t)
}

// dropHead reverses [tenants.addHead].
func (s *tenants) dropHead(id tenantID, ready timed) {
	was := s.get(id)
	t := was
	s.dropUnblocked(&t, ready)
	s.store(&was, &t)
}

func (s *tenants) addUnblocked(t *tenant, ready timed) {
	s.unblocked.Set(&[3]uint64{uint64(t.id), uint64(ready.atMs), ready.number}, struct{}{})
	if !t.hasCandidate() || lessTimed(ready, t.candidate) {
		t.candidate = ready
		t.turnMs = ready.atMs
	}
}

func (s *tenants) dropUnblocked(t *tenant, ready timed) {
	s.unblocked.Remove(table.Key{First: uint64(t.id), Second: uint64(ready.atMs), Third: ready.number})
	if ready.number != t.candidate.number {
		return
	}
	next, found := s.unblocked.Ceiling(table.Key{First: uint64(t.id)})
	if !found || next.First != uint64(t.id) {
		t.candidate = timed{}
		t.turnMs = 0
		return
	}
	t.candidate = timed{int64(next.Second), next.Third}
	t.turnMs = max(t.turnMs, t.candidate.atMs)
}

// store replaces a tenant's old record, was, with t. It also updates the tenant's position in s.turns, the
// order in which tenants get the next lease. It deletes the record if the tenant has no messages.
func (s *tenants) store(was, t *tenant) {
	s.pending += t.pending - was.pending
	if old, now := was.turn(), t.turn(); old != now {
		if was.hasCandidate() {
			s.turns.Remove(old.key())
			s.content -= old.digest()
		}
		if t.hasCandidate() {
			s.turns.Set(&[3]uint64{now.load, uint64(now.atMs), now.number}, struct{}{})
			s.content += now.digest()
		}
	}
	s.moveInLine(was, t)
	if t.share != was.share {
		s.content += t.share.digest(t.name) - was.share.digest(t.name)
	}
	if t.waiting+t.pending+t.failed == 0 {
		s.content -= t.share.digest(t.name)
		s.records.Remove(table.Key{First: uint64(t.id)})
		s.ids.Delete(t.name)
		return
	}
	s.records.Set(&tenantRow{
		uint64(t.id), t.waiting, t.pending, t.failed, uint64(t.candidate.atMs), t.candidate.number, uint64(t.turnMs - t.candidate.atMs),
		since(0, t.share.ServiceMs), uint64(t.share.JobMs), uint64(t.share.JoinedMs), t.share.Unanswered,
	}, t.name)
}

// moveInLine updates s.line and s.arrivals for the change of a record.
func (s *tenants) moveInLine(was, t *tenant) {
	if was.candidate == t.candidate && was.pending == t.pending && was.share == t.share {
		return
	}
	switch {
	case !was.hasCandidate():
	case was.share.inLine(was.candidate.atMs):
		s.line.Remove(table.Key{First: was.turn().load, Second: uint64(was.share.rank(was.pending, s.rules)), Third: was.candidate.number})
	default:
		s.arrivals.Delete(was.candidate)
	}
	switch {
	case !t.hasCandidate():
	case t.share.inLine(t.candidate.atMs):
		s.line.Set(&[3]uint64{t.turn().load, uint64(t.share.rank(t.pending, s.rules)), t.candidate.number}, struct{}{})
	default:
		s.arrivals.Set(t.candidate)
	}
}

// adoptRules puts the line into the order of a log version.
func (s *tenants) adoptRules(rules Version) {
	if keepsOrder := s.rules >= SpareSlots; keepsOrder {
		s.rules = rules
		return
	}
	var r tenantRow
	records := s.records.Seek(table.Key{})
	for name, ok := records.Next(&r); ok; name, ok = records.Next(&r) {
		if t := tenantFrom(&r, name); t.pending > 0 && t.hasCandidate() && t.share.inLine(t.candidate.atMs) {
			s.line.Remove(table.Key{First: t.pending, Second: uint64(t.share.rank(t.pending, s.rules)), Third: t.candidate.number})
			s.line.Set(&[3]uint64{t.pending, uint64(t.share.rank(t.pending, rules)), t.candidate.number}, struct{}{})
		}
	}
	s.rules = rules
}

// visible counts a tenant's visible messages that no group blocks.
func (s *tenants) visible(id tenantID, nowMs int64) int {
	return s.unblocked.Rank(table.Key{First: uint64(id), Second: uint64(nowMs) + 1}) - s.unblocked.Rank(table.Key{First: uint64(id)})
}

// bytes returns the memory size of the tables that track the queue's tenants. The size can grow even if no
// message is added, because a message gets a row in s.unblocked whenever it becomes visible or delayed
// again.
func (s *tenants) bytes() int {
	return s.records.Bytes() + s.unblocked.Bytes() + s.turns.Bytes() + s.line.Bytes() + s.arrivals.Bytes()
}

func tenantDigest(number uint64, name string) uint64 {
	return uint64(digest(50).word(number).text(name))
}
