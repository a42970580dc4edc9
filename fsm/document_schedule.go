package fsm

import (
	"encoding/hex"
	"slices"
	"strings"
)

// A schedule is stored as a channel with a reserved name and a single mark. The mark's source is zero, its
// generation is the document's version, and its offsets are Unix times in seconds.

const (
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

// kindOfChannel returns the kind of the document that m.channels holds, or would hold, under a name. The
// prefix alone does not decide, because a channel that was stored before schedules existed may have it.
func (m *Machine) kindOfChannel(name string) DocumentKind {
	rest, prefixed := strings.CutPrefix(name, schedulePrefix)
	spool, _, named := strings.Cut(rest, ":")
	if m.rules >= Schedules && prefixed && named && len(spool) == 2*len(Fingerprint{}) && strings.Trim(spool, "0123456789abcdef") == "" {
		return ScheduleDocument
	}
	return ChannelDocument
}

// scheduleIDs returns the ids of the schedules that begin with prefix.
func (m *Machine) scheduleIDs(prefix string) (ids []string) {
	m.channels.Ascend(prefix, func(id string, _ *channel) bool {
		ok := strings.HasPrefix(id, prefix)
		if ok && m.kindOfChannel(id) == ScheduleDocument {
			ids = append(ids, id)
		}
		return ok
	})
	return ids
}

// hasSpoolOf reports whether the spool of a schedule exists.
func (m *Machine) hasSpoolOf(scheduleID string) bool {
	return slices.ContainsFunc(m.spools.Values(), func(sp *spool) bool { return strings.HasPrefix(scheduleID, ScheduleID(sp.name, "")) })
}

// lastTick returns the tick of a schedule's last stored message, or 0.
func (ch *channel) lastTick() int64 {
	x, _ := ch.marks.bySource.Get(mark{})
	return max(0, int64(x.next)-1)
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
