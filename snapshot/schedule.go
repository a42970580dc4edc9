package snapshot

import "github.com/spoolraft/spoolraft/fsm"

// This file encodes what snapshot format 6 added to queue and message records for the order of delivery.

// A message has one byte for these flags and, in the four bits between them, its suspicion.
const (
	withShare      = 1
	sheltered      = 2
	suspicionShift = 2
	spared         = 64  // from format 8 on
	withPriority   = 128 // from format 8 on
)

func appendShare(dst []byte, s fsm.Share) []byte {
	return appendUvarints(dst, uint64(s.ServiceMs), uint64(s.JobMs), uint64(s.JoinedMs), s.Unanswered)
}

func (d *decoder) share() fsm.Share {
	return fsm.Share{ServiceMs: int64(d.Uvarint()), JobMs: d.Int63(), JoinedMs: d.Int63(), Unanswered: d.Uvarint()}
}

func appendQueueSchedule(dst []byte, q *fsm.QueueRecord) []byte {
	s := &q.Schedule
	return appendShare(appendUvarints(dst, q.LastSuspect, uint64(s.VirtualMs), uint64(s.JobMs), s.Turns, uint64(s.PaceMicros)), s.Unnamed)
}

func (d *decoder) queueSchedule(q *fsm.QueueRecord) {
	q.LastSuspect = d.Uvarint()
	q.Schedule = fsm.Schedule{VirtualMs: d.Int63(), JobMs: d.Int63(), Turns: d.Uvarint(), PaceMicros: d.Int63(), Unnamed: d.share()}
}

func appendMessageSchedule(dst []byte, m *fsm.MessageRecord) []byte {
	flags := m.Suspicion << suspicionShift
	if m.Sheltered {
		flags |= sheltered
	}
	if m.Spared {
		flags |= spared
	}
	at := len(dst)
	dst = append(dst, flags)
	if m.Priority > 0 {
		dst[at] |= withPriority
		dst = append(dst, m.Priority)
	}
	if m.Share != (fsm.Share{}) {
		dst[at] |= withShare
		dst = appendShare(dst, m.Share)
	}
	return dst
}

func (d *decoder) messageSchedule(m *fsm.MessageRecord) {
	flags := d.Byte()
	if d.version >= 8 {
		if flags&withPriority != 0 {
			if m.Priority = d.Byte(); m.Priority == 0 {
				d.Fail()
			}
		}
		m.Spared, flags = flags&spared != 0, flags&^(spared|withPriority)
	}
	m.Sheltered, m.Suspicion = flags&sheltered != 0, flags>>suspicionShift
	if flags&withShare != 0 {
		if m.Share = d.share(); m.Share == (fsm.Share{}) {
			d.Fail()
		}
	}
}
