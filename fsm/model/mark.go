package model

import (
	"cmp"
	"slices"

	"github.com/spoolraft/spoolraft/fsm"
)

// mark is the read position in a source, such as a Kafka partition. It holds the next offset, and the
// generation number of the only reader that may advance it.
type mark struct {
	source           fsm.Fingerprint
	generation, next uint64
}

// markOf returns the channel's stored read position in a source, such as a Kafka partition, and creates it
// if necessary.
func (d *document) markOf(source fsm.Fingerprint) *mark {
	i := slices.IndexFunc(d.marks, func(x mark) bool { return x.source == source })
	if i < 0 {
		d.marks = append(d.marks, mark{source: source})
		i = len(d.marks) - 1
	}
	return &d.marks[i]
}

// Mark returns a channel's stored read position in an external source, such as a Kafka partition. The
// result generation identifies the source's current reader, and is 0 if the source has had no reader. The
// result next is the next offset to read.
func (m *Model) Mark(channel string, source fsm.Fingerprint) (generation, next uint64) {
	if d := m.documentNamed(fsm.ChannelDocument, channel); d != nil {
		x := d.markOf(source)
		return x.generation, x.next
	}
	return 0, 0
}

func (d *document) moveMark(c *fsm.Command) fsm.Result {
	x := d.markOf(c.Source)
	if c.Generation == 0 {
		for _, other := range d.marks {
			x.generation = max(x.generation, other.generation)
		}
		x.generation++
		return fsm.Result{Version: x.generation, Max: x.next}
	}
	if x.generation != c.Generation {
		return refuse(fsm.CodeClaimLost)
	}
	if x.next != c.After {
		return refuse(fsm.CodeVersionConflict)
	}
	x.next = c.Offset
	return fsm.Result{}
}

func (m *Model) markAndSend(c *fsm.Command) fsm.Result {
	d := cmp.Or(m.documentNamed(fsm.ChannelDocument, c.Name), m.documentNamed(fsm.ScheduleDocument, c.Name))
	if d == nil {
		return refuse(fsm.CodeDocumentNotFound)
	}
	x := d.markOf(c.Source)
	if x.generation != c.Generation {
		return refuse(fsm.CodeClaimLost)
	}
	if c.Offset < x.next {
		return fsm.Result{} // The record was already handled.
	}
	if x.next != c.After || d.kind == fsm.ScheduleDocument && int64(c.Offset) > m.nowMs/1000 {
		return refuse(fsm.CodeVersionConflict)
	}
	r := m.sendOnce(d, c)
	if r.Code == fsm.CodeOK || r.Code == fsm.CodeDuplicate {
		x.next = c.Offset + 1
	}
	return r
}
