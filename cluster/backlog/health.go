package backlog

import (
	"time"

	"github.com/spoolraft/spoolraft/fsm"
)

// maxNamed is the maximum number of message ids that a [Tally] lists. Further messages are only counted.
const maxNamed = 10

// Health says which payloads a node lacks.
type Health struct {
	// MissingBytes is the total size of the payloads that are absent from incomplete files and can probably be
	// fetched from other members.
	MissingBytes int64
	// Partial is set while an incomplete payload file on this node lacks payloads that another member may
	// still have. Unlike MissingBytes, it also covers payloads that only an unreachable member could supply.
	Partial bool
	// Unrepaired counts the unreadable payloads that the repairer will try to fetch again. It covers only
	// complete payload files.
	Unrepaired int
	// Unavailable counts the payloads of which no reachable member has a good copy. An unreachable member may
	// still have one.
	Unavailable Tally
	// Lost counts the payloads of which no member has a good copy.
	Lost Tally
}

// Tally counts messages, and keeps the ids of the first few.
type Tally struct {
	Count int
	Named []fsm.MessageID
}

func (t *Tally) add(count int, ids ...fsm.MessageID) {
	t.Count += count
	t.Named = append(t.Named, ids[:min(len(ids), maxNamed-len(t.Named))]...)
}

// verdict is the outcome of an attempt to repair a file.
type verdict struct {
	at                             time.Time
	pending, unavailable, lost     Tally
	pendingBytes, unavailableBytes int64
}

func (v *verdict) whole() bool { return v.pending.Count+v.unavailable.Count+v.lost.Count == 0 }

// note records a payload that could not be fetched. If ioError is set, an I/O error prevented reading this
// node's own copy. That copy may still be good, so the payload counts as pending and never as lost.
func (v *verdict) note(s *fsm.Stored, o Outcome, ioError bool) {
	switch {
	case o == Pending || ioError:
		v.pending.add(1)
		v.pendingBytes += int64(s.Bytes)
	case o == Lost:
		v.lost.add(1, s.ID)
	default:
		v.unavailable.add(1, s.ID)
		v.unavailableBytes += int64(s.Bytes)
	}
}

// reconsider makes the file due for another repair immediately. Payloads for which no reachable member had
// a good copy count as waiting to be fetched again. It is called when the set of reachable members
// changes, because a member that has those payloads may have returned.
func (f *file) reconsider() {
	if v := f.verdict.Load(); v != nil {
		again := *v
		again.at, again.pendingBytes, again.unavailableBytes = time.Time{}, v.pendingBytes+v.unavailableBytes, 0
		f.verdict.Store(&again)
	}
}

// Health reports which payloads are known to be missing or unreadable in the store's files.
func (s *Store) Health() Health {
	if h := s.health.Load(); h != nil {
		return *h
	}
	return Health{}
}

func (s *Store) wake() {
	select {
	case s.woken <- struct{}{}:
	default:
	}
}

// Replace installs m, a state machine that was restored from a snapshot. The swap function must make m the
// node's state. Before calling swap, Replace records which of m's payloads are missing, so that the node
// never appears to have all payloads while some are missing. It also marks truncated payload files for
// repair.
func (s *Store) Replace(m *fsm.Machine, swap func()) {
	s.surveying.Lock()
	defer s.surveying.Unlock()
	image := m.Image()
	for place, extent := range image.Extents() {
		if f, ok := place.(*file); ok && f.bytes < extent.End {
			f.bytes = extent.End // No lock is needed. Only a file that was found on disk at startup can be too short, and no other goroutine uses such a file yet.
			f.suspect.Store(true)
		}
	}
	s.updateHealth(image)
	swap()
	s.replaced.Store(s.Health().MissingBytes > 0)
	s.wake()
}

// survey updates the store's health. It returns the files that need repair, ordered by the id of their
// first message. It also returns the number of extents in the current state. An [fsm.Extent] is a range of
// consecutive payloads of one queue in one file.
func (s *Store) survey(current func() *fsm.Image) (unsound []*file, extents int) {
	s.surveying.Lock()
	defer s.surveying.Unlock()
	return s.updateHealth(current())
}

func (s *Store) updateHealth(image *fsm.Image) (unsound []*file, extents int) {
	live := make(map[*file]int64)
	for place, extent := range image.Extents() {
		extents++
		if f, ok := place.(*file); ok && f.unsound() {
			if _, seen := live[f]; !seen {
				unsound = append(unsound, f)
			}
			live[f] += extent.Bytes
		}
	}
	var h Health
	for _, f := range unsound {
		v := f.verdict.Load()
		if v == nil {
			v = &verdict{pendingBytes: live[f]}
		}
		if f.partial.Load() {
			h.MissingBytes += min(v.pendingBytes, live[f])
			h.Partial = h.Partial || v.pendingBytes > 0 || v.unavailable.Count > 0
		} else {
			h.Unrepaired += v.pending.Count
		}
		h.Unavailable.add(v.unavailable.Count, v.unavailable.Named...)
		h.Lost.add(v.lost.Count, v.lost.Named...)
	}
	s.health.Store(&h)
	return unsound, extents
}
