package fsm

import (
	"encoding/hex"
	"strings"
)

// In snapshots and in the state's hash, a schedule is a channel with a reserved name and a single mark. The mark's
// source is zero, its generation is the document's version, and its offsets are Unix times in seconds.

const (
	// MaxSchedules limits the schedules of a cluster. Before log version [ManySchedules], the limit is [MaxDocuments].
	MaxSchedules = 100_000

	// MaxScheduleNameBytes limits a schedule's name, so that its [ScheduleID] is a valid name.
	MaxScheduleNameBytes = 80

	schedulePrefix = "::schedule:"
)

// ValidScheduleName reports whether s can name a schedule.
func ValidScheduleName(s string) bool { return len(s) <= MaxScheduleNameBytes && ValidName(s) }

// ScheduleID returns the name of a schedule's document. The ids of a spool sort like the schedules' names,
// and all begin with the id for the empty name.
func ScheduleID(spool, name string) string {
	f := FingerprintOf(spool)
	return schedulePrefix + hex.EncodeToString(f[:]) + ":" + name
}

// spoolPartOf returns the beginning of a schedule's id, which is the same for all schedules of its spool.
func spoolPartOf(id string) string { return id[:len(schedulePrefix)+2*len(Fingerprint{})+len(":")] }

// reservesName reports whether a name has the form of a [ScheduleID]. The prefix alone does not decide, because a
// channel that was stored before schedules existed may have it.
func (m *Machine) reservesName(name string) bool {
	rest, prefixed := strings.CutPrefix(name, schedulePrefix)
	spool, _, named := strings.Cut(rest, ":")
	isFingerprint := len(spool) == 2*len(Fingerprint{}) && strings.Trim(spool, "0123456789abcdef") == ""
	isScheduleID := prefixed && isFingerprint && named
	return m.rules >= Schedules && isScheduleID
}

// spoolOfSchedule returns the spool of a schedule, or nil.
func (m *Machine) spoolOfSchedule(id string) (found *spool) {
	m.spools.Scan(func(_ string, sp *spool) bool {
		if sp.scheduleIDPrefix == spoolPartOf(id) {
			found = sp
		}
		return found == nil
	})
	return found
}

func (m *Machine) maxSchedules() int {
	if m.rules >= ManySchedules {
		return MaxSchedules
	}
	return MaxDocuments
}

// ScheduleChange describes the creation, change or deletion of a schedule. A stored tick is no change.
type ScheduleChange struct {
	ID      string
	AtMs    int64
	Was, Is DocumentInfo // zero where the schedule does not exist
}

// ScheduleChanges returns the changes that the last batch has made.
func (m *Machine) ScheduleChanges() []ScheduleChange { return m.scheduleChanges }

// ScheduleCounts returns the number of schedules in each spool.
func (m *Machine) ScheduleCounts() map[string]int {
	counts := make(map[string]int, m.spools.Len())
	for _, sp := range m.spools.Values() {
		counts[sp.name] = int(m.schedules.countIn(sp))
	}
	return counts
}

// ScheduleCounts is like [Machine.ScheduleCounts].
func (i *Image) ScheduleCounts() map[string]int { return i.m.ScheduleCounts() }

// putSchedule creates or replaces a schedule. The new version fences the ticks that were planned for an earlier one.
func (m *Machine) putSchedule(c *Command) Result {
	_, isChannel := m.channels.Get(c.Name)
	if isChannel || !m.reservesName(c.Name) {
		return Result{Code: CodeInvalidCommand}
	}
	was, exists := m.schedules.byID.Get(c.Name)
	if c.Version != was.version {
		return Result{Code: CodeVersionConflict, Version: was.version}
	}
	if !exists {
		if r := m.admitSchedule(c.Name); r.Code != CodeOK {
			return r
		}
	}
	m.revision++
	s := newStoredSchedule(newDocument(ScheduleDocument, c.Name, c.Payload, m.revision, m.nowMs), was.next)
	m.schedules.set(s)
	m.scheduleChanges = append(m.scheduleChanges, ScheduleChange{ID: c.Name, AtMs: m.nowMs, Was: was.info(), Is: s.info()})
	return Result{Version: s.version}
}

// admitSchedule returns the result with which a new schedule is rejected, or a zero result.
func (m *Machine) admitSchedule(id string) Result {
	switch sp := m.spoolOfSchedule(id); {
	case sp == nil && m.rules >= WholeSpools:
		return Result{Code: CodeSpoolNotFound}
	case sp != nil && !within(sp.quotas.MaxSchedules, m.schedules.countIn(sp)+1):
		return Result{Code: CodeDocumentLimit, Quota: QuotaSchedules, Max: sp.quotas.MaxSchedules}
	case m.schedules.byID.Len() >= m.maxSchedules():
		return Result{Code: CodeDocumentLimit, Max: uint64(m.maxSchedules())}
	}
	return Result{}
}

func (m *Machine) deleteSchedule(s storedSchedule) {
	m.revision++
	m.schedules.remove(s)
	m.scheduleChanges = append(m.scheduleChanges, ScheduleChange{ID: s.name, AtMs: m.nowMs, Was: s.info()})
}

// sendTick stores the message of a tick, and makes that tick the schedule's position.
func (m *Machine) sendTick(sp *spool, s storedSchedule, c *Command) Result {
	if r, ok := s.mark().check(c); !ok {
		return r
	}
	if isDue := c.Offset <= uint64(m.nowMs/1000); !isDue {
		return Result{Code: CodeVersionConflict}
	}
	q, r := m.accept(sp, c, freed{})
	if r.Code != CodeOK {
		return r
	}
	r = m.enqueue(q, c)
	m.done(sp, q)
	if r.Code == CodeOK || r.Code == CodeDuplicate {
		s.next = c.Offset + 1
		m.schedules.set(s)
	}
	return r
}

// Rejection returns the result with which the machine would reject the message of c, or a zero result if
// it would store it. It changes nothing, and ignores deduplication keys and marks.
func (m *Machine) Rejection(c *Command) Result {
	if code := m.SpoolState(c.Spool); code != CodeOK {
		return Result{Code: code}
	}
	copies, r := uint64(1), Result{}
	switch q, ok := m.peekDestination(c, m.nowMs); {
	case !ok && c.Topic != "":
		r.Code = CodeTopicNotFound
	case !ok:
		r.Code = CodeQueueNotFound
	case q.state == QueueDraining:
		r.Code = CodeQueueDeleting
	case q.topic != nil:
		copies, r = m.checkCopies(q, c)
	}
	if r.Code != CodeOK {
		return r
	}
	sp, _ := m.spools.Get(c.Spool)
	return sp.checkQuotas(c, copies, freed{})
}
