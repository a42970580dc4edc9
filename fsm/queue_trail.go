package fsm

import (
	"slices"

	"github.com/spoolraft/spoolraft/fsm/internal/table"
)

// Ending says how a message left a queue. The numeric values are part of the snapshot format.
type Ending uint8

// The endings. Zero means that the ending is not known.
const (
	EndedAcked        Ending = 1
	EndedDiscarded    Ending = 2
	EndedExpired      Ending = 3
	EndedDeadLettered Ending = 4
	EndedMoved        Ending = 5
	EndedReplaced     Ending = 6 // see [Coalescing]
)

func (e Ending) moves() bool { return e == EndedDeadLettered || e == EndedMoved }

// loses reports whether a message that ended this way will never be processed.
func (e Ending) loses() bool { return e == EndedDiscarded || e == EndedExpired || e == EndedReplaced }

// departure is the ending of one message.
type departure struct {
	how  Ending
	atMs int64
	to   MessageID // the new id, if the message has moved

	// Only a queue that keeps results records these.
	next      MessageID // what an ack-and-send has stored, or the replacement
	continues bool      // next is the message's next stage
	purged    bool
}

func (m *Machine) ends(how Ending) departure { return departure{how: how, atMs: m.nowMs} }

// TrailRow describes consecutive messages that left a queue in the same way.
type TrailRow struct {
	First, Last  uint64
	How          Ending // never EndedAcked
	FromMs, ToMs int64  // the earliest and the latest of the endings

	// To is the new id of First if the messages have moved, or the id of its publish in [QueueRecord.LostCopies].
	// The other messages have the following ids.
	To MessageID
}

// idFor returns the id that [TrailRow.To] gives to a message of the row, or zero.
func (r *TrailRow) idFor(number uint64) MessageID {
	if r.To == (MessageID{}) {
		return MessageID{}
	}
	return MessageID{r.To.Queue, r.To.Message + number - r.First}
}

// continuesIn reports whether one row can describe both r and next.
func (r *TrailRow) continuesIn(next *TrailRow) bool {
	return r.Last+1 == next.First && r.How == next.How && r.idFor(next.First) == next.To
}

func (r *TrailRow) joined(next *TrailRow) TrailRow {
	return TrailRow{r.First, next.Last, r.How, min(r.FromMs, next.FromMs), max(r.ToMs, next.ToMs), r.To}
}

func (r *TrailRow) ordered() bool { return r.First <= r.Last && r.FromMs <= r.ToMs }

func (r *TrailRow) describesDepartures() bool {
	return (r.How.moves() || r.How.loses()) && r.How.moves() == (r.To != MessageID{})
}

func (r *TrailRow) digest() uint64 {
	return uint64(digest(61).word(r.First).word(r.Last).word(uint64(r.How)).word(uint64(r.FromMs)).word(uint64(r.ToMs)).word(r.To.Queue).word(r.To.Message))
}

// trail remembers how a queue's messages ended, from log version [Trails] on. An ack leaves no row.
//
// Neighboring rows are always joined if they can be, so the rows do not depend on the order of the endings.
// The progress of the sweep can change which rows have been dropped, but no command reads the trail.
type trail struct {
	rows    table.Table[[8]uint64, struct{}] // by TrailRow.Last
	content uint64                           // the sum of the rows' digests

	// since is the number of the first message that arrived after the cluster had adopted [Trails]. It is 0 in
	// a queue that was created later.
	since uint64
	// completeFrom is the number from which on every ending except an ack has its row.
	completeFrom uint64
}

func newTrail(epoch uint64) trail { return trail{rows: table.New[[8]uint64, struct{}](epoch)} }

func (t *trail) fork(epoch uint64) trail {
	c := *t
	c.rows = t.rows.Fork(epoch)
	return c
}

// ceiling returns the row that has the number, or else the next row.
func (t *trail) ceiling(number uint64) (TrailRow, bool) {
	c := t.rows.Seek(table.Key{First: number})
	return nextTrailRow(&c)
}

func nextTrailRow(c *table.Cursor[[8]uint64, struct{}]) (TrailRow, bool) {
	var r [8]uint64
	_, ok := c.Next(&r)
	return TrailRow{First: r[0] - r[1], Last: r[0], How: Ending(r[2]), FromMs: int64(r[3] - r[4]), ToMs: int64(r[3]), To: MessageID{r[5], r[6]}}, ok
}

func (t *trail) add(r *TrailRow) {
	t.rows.Set(&[8]uint64{r.Last, r.Last - r.First, uint64(r.How), uint64(r.ToMs), uint64(r.ToMs - r.FromMs), r.To.Queue, r.To.Message}, struct{}{})
	t.content += r.digest()
}

func (t *trail) drop(r *TrailRow) {
	t.rows.Remove(table.Key{First: r.Last})
	t.content -= r.digest()
}

func (t *trail) record(number uint64, d departure) {
	row := TrailRow{number, number, d.how, d.atMs, d.atMs, d.to}
	neighbors := t.rows.Seek(table.Key{First: number - 1})
	var before TrailRow
	after, _ := nextTrailRow(&neighbors)
	if after.Last < number {
		before = after
		after, _ = nextTrailRow(&neighbors)
	}
	if before.continuesIn(&row) { // A missing row has no ending, so it joins nothing.
		t.drop(&before)
		row = before.joined(&row)
	}
	if row.continuesIn(&after) {
		t.content -= after.digest() // The joined row has its key, and overwrites it.
		row = row.joined(&after)
	}
	t.add(&row)
}

// all yields the rows in the order of their messages.
func (t *trail) all(yield func(TrailRow) bool) {
	for c := t.rows.Seek(table.Key{}); ; {
		if row, ok := nextTrailRow(&c); !ok || !yield(row) {
			return
		}
	}
}

// outcome returns what is known about a message that the queue has had, and no longer has.
func (t *trail) outcome(number uint64) Ended {
	if r, ok := t.ceiling(number); ok && r.First <= number {
		return Ended{How: r.How, FromMs: r.FromMs, ToMs: r.ToMs, To: r.idFor(number)}
	}
	if number >= t.completeFrom {
		return Ended{How: EndedAcked}
	}
	return Ended{}
}

// TrailRecord is the saved form of what a queue remembers about its former messages.
type TrailRecord struct {
	Since        uint64 // the first message that arrived after the upgrade to log version [Trails], or 0
	CompleteFrom uint64 // the number from which on a message without a row was acked
	Rows         []TrailRow
}

func (t *trail) saved() TrailRecord {
	return TrailRecord{Since: t.since, CompleteFrom: t.completeFrom, Rows: slices.Collect(t.all)}
}

// restore reports false if the record is impossible in a queue whose next message has the number next.
func (t *trail) restore(r *TrailRecord, next uint64, belongs func(*TrailRow) bool) bool {
	t.since, t.completeFrom = r.Since, r.CompleteFrom
	previous := uint64(0)
	for i := range r.Rows {
		row := &r.Rows[i]
		followsPrevious, wasIssued := previous < row.First, row.Last < next
		fits := followsPrevious && wasIssued && row.ordered()
		if !fits || !belongs(row) {
			return false
		}
		t.add(row)
		previous = row.Last
	}
	return r.Since <= r.CompleteFrom && r.CompleteFrom <= next
}
