package fsm

import "github.com/spoolraft/spoolraft/fsm/internal/tree"

// maxMarks is the maximum number of sources, such as Kafka partitions, for which a channel stores a
// position. Deleted Kafka topics count toward this limit, because the machine never learns of their
// deletion.
const maxMarks = 100_000

const maxOffset = 1<<63 - 1

// mark is a channel's position in an external source of ordered records, such as a Kafka
// partition. The command that stores a record's message also advances the mark, so that no
// record is stored twice or skipped.
type mark struct {
	source     Fingerprint
	generation uint64 // identifies the source's current reader; the channel gives each new reader a higher number
	next       uint64 // the offset after the last handled record
}

func (x mark) digest() uint64 {
	return uint64(digest(8).text(string(x.source[:])).word(x.generation).word(x.next))
}

// marks holds a channel's stored read positions, one for each external source of records, such as a Kafka
// partition.
type marks struct {
	bySource tree.Set[mark]
	newest   uint64 // the highest generation
	content  uint64 // sum of the digests of the read positions in bySource
}

func newMarks() marks {
	return marks{bySource: tree.NewSet(func(a, b mark) bool { return lessKey(a.source, b.source) })}
}

func (s *marks) copy() marks {
	c := *s
	c.bySource = s.bySource.Copy()
	return c
}

func (s *marks) set(x mark) {
	if was, ok := s.bySource.Set(x); ok {
		s.content -= was.digest()
	}
	s.content += x.digest()
	s.newest = max(s.newest, x.generation)
}

// take assigns a source, such as a Kafka partition, to a new reader. It gives the source's stored read
// position a new generation number, which identifies that reader. Commands from the previous reader are
// rejected from then on.
func (s *marks) take(source Fingerprint) mark {
	x, known := s.bySource.Get(mark{source: source})
	if !known && s.bySource.Len() >= maxMarks {
		s.forgetOldest()
	}
	x.source, x.generation = source, s.newest+1
	s.set(x)
	return x
}

func (s *marks) forgetOldest() {
	oldest := mark{generation: s.newest + 1}
	s.bySource.Scan(func(x mark) bool {
		if x.generation < oldest.generation {
			oldest = x
		}
		return true
	})
	s.bySource.Delete(oldest)
	s.content -= oldest.digest()
}

// check reports whether the command may move the stored read position (the mark) of its source, such as a
// Kafka partition. The command must come from the source's current reader, and the position that it
// expects (c.After) must be the stored one. If ok is false, r is the command's result. For a source record
// that was already handled, that result is a success.
func (x mark) check(c *Command) (r Result, ok bool) {
	switch {
	case x.source != c.Source, x.generation != c.Generation:
		return Result{Code: CodeClaimLost}, false
	case c.Op == OpMarkAndSend && c.Offset < x.next:
		return Result{}, false
	case c.After != x.next:
		return Result{Code: CodeVersionConflict}, false
	}
	return Result{}, true
}

// moveMark changes a channel's stored read position in a source, such as a Kafka partition. If
// c.Generation is 0, it instead assigns the source to a new reader, and returns that reader's generation
// number and the position. Only the current reader may move the position.
func (m *Machine) moveMark(c *Command) Result {
	ch, ok := m.findChannel(c.Name)
	if !ok {
		return Result{Code: CodeDocumentNotFound}
	}
	if c.Generation == 0 {
		x := ch.marks.take(c.Source)
		m.doneChannel(ch)
		return Result{Version: x.generation, Max: x.next}
	}
	x, _ := ch.marks.bySource.Get(mark{source: c.Source})
	r, ok := x.check(c)
	if ok {
		x.next = c.Offset
		ch.marks.set(x)
		m.doneChannel(ch)
	}
	return r
}

// markAndSend handles the next record of a source, such as a Kafka partition. It atomically appends a
// message, stores the record's deduplication key as processed (if it has a key), and advances the
// channel's stored read position (the mark). If the key was already processed, markAndSend only advances
// that position.
func (m *Machine) markAndSend(sp *spool, c *Command) Result {
	if s, ok := m.schedules.byID.Get(c.Name); ok {
		return m.sendTick(sp, s, c)
	}
	ch, ok := m.findChannel(c.Name)
	if !ok {
		return Result{Code: CodeDocumentNotFound}
	}
	x, _ := ch.marks.bySource.Get(mark{source: c.Source})
	r, ok := x.check(c)
	if !ok {
		return r
	}
	if r = m.sendOnce(sp, ch, c); r.Code == CodeOK || r.Code == CodeDuplicate {
		x.next = c.Offset + 1
		ch.marks.set(x)
	}
	m.doneChannel(ch)
	return r
}
