package fsm

import (
	"encoding/binary"
	"errors"
	"slices"

	"github.com/spoolraft/spoolraft/fsm/internal/table"
)

// receiptPeriodMs is the time during which receipts can join each other. They expire together, a whole
// [RepeatWindowSeconds] after the end of their period.
const receiptPeriodMs = 10_000

// endOfReceiptPeriod returns the first millisecond after the period that contains atMs.
func endOfReceiptPeriod(atMs int64) int64 { return atMs - atMs%receiptPeriodMs + receiptPeriodMs }

// ReceiptRun stands for the receipts of settlements that differ only in their consecutive message numbers. Consumers
// that keep up settle nearly every message of a period alike, in whatever order and requests, and so leave few runs.
type ReceiptRun struct {
	Queue uint64
	Moves uint32 // of each lease
	Op    Op
	First uint64 // the number of the first message
	Count uint64
	// Content is a hash of all of the command but its message number. It is compared only with that of
	// the same operation on the same lease, so 64 bits are enough.
	Content uint64
	Sent    MessageID // the message that an ack-and-send appended, whose run has a Count of 1
}

// receiptRow is the stored form of a [ReceiptRun]. Its key is the queue, the moves with the operation, and the first message.
type receiptRow [7]uint64

func (r *ReceiptRun) key() table.Key {
	return table.Key{First: r.Queue, Second: uint64(r.Moves)<<8 | uint64(r.Op), Third: r.First}
}

func (r *ReceiptRun) row() receiptRow {
	key := r.key()
	return receiptRow{key.First, key.Second, key.Third, r.Count, r.Content, r.Sent.Queue, r.Sent.Message}
}

func (r *receiptRow) run() ReceiptRun {
	return ReceiptRun{Queue: r[0], Moves: uint32(r[1] >> 8), Op: Op(r[1]), First: r[2], Count: r[3], Content: r[4], Sent: MessageID{r[5], r[6]}}
}

// end returns the number after that of the run's last message.
func (r *ReceiptRun) end() uint64 { return r.First + r.Count }

// isLike reports whether the settlements of two runs differ in nothing but their message numbers.
func (r *ReceiptRun) isLike(o *ReceiptRun) bool {
	return r.Content == o.Content && r.Queue == o.Queue && r.Moves == o.Moves && r.Op == o.Op
}

// continuesWith reports whether next can become the end of r.
func (r *ReceiptRun) continuesWith(next *ReceiptRun) bool {
	return r.end() == next.First && r.isLike(next) && r.Sent == next.Sent
}

// digest is a difference between the run's ends, so that the digests of two runs add up to that of their union.
func (r *ReceiptRun) digest() uint64 {
	d := digest(120).word(r.Queue).word(r.key().Second).word(r.Content).word(r.Sent.Queue).word(r.Sent.Message)
	return uint64(d.word(r.end()) - d.word(r.First))
}

// receipt returns the run that holds only the receipt of c, a command that ends a lease.
func (c *Command) receipt() ReceiptRun {
	content := c.receiptKeyFor(0)
	return ReceiptRun{
		Queue: c.Token.Queue, Moves: c.Token.Moves, Op: c.Op, First: c.Token.Message, Count: 1, Content: binary.BigEndian.Uint64(content[:]),
	}
}

// receiptPeriod holds the receipts of the settlements of one period.
type receiptPeriod struct {
	endMs    int64 // when the window of its receipts begins
	runs     table.Table[receiptRow, struct{}]
	receipts int
	content  uint64 // the sum of the runs' digests
}

func (p *receiptPeriod) expiresAtMs() int64 { return p.endMs + repeatWindowMs }

// add stores a run, and joins it with its neighbors if it can.
func (p *receiptPeriod) add(r ReceiptRun) {
	p.receipts += int(r.Count)
	p.content += r.digest()
	before, after := p.around(r.key())
	if r.continuesWith(&after) {
		p.runs.Remove(after.key())
		r.Count += after.Count
	}
	if before.continuesWith(&r) {
		r.First = before.First
		r.Count += before.Count
	}
	row := r.row()
	p.runs.Set(&row, struct{}{})
}

// around returns the last run below a key, and the one after it. Each is zero if there is none.
func (p *receiptPeriod) around(key table.Key) (before, after ReceiptRun) {
	var previous, next receiptRow
	backward := p.runs.Seek(key)
	forward := backward
	backward.Previous(&previous)
	forward.Next(&next)
	return previous.run(), next.run()
}

// receiptPeriods holds the receipts of settlements from log version [ReceiptRuns] on, oldest first.
type receiptPeriods []receiptPeriod

// image returns a copy for a snapshot. The original goes on in the given copy-on-write epoch.
func (all receiptPeriods) image(epoch uint64) receiptPeriods {
	copied := slices.Clone(all)
	for i := range all {
		all[i].runs = all[i].runs.Fork(epoch)
	}
	return copied
}

func (all receiptPeriods) last() *receiptPeriod { return &all[len(all)-1] }

// open begins a period.
func (all *receiptPeriods) open(endMs int64, epoch uint64) {
	*all = append(*all, receiptPeriod{endMs: endMs, runs: table.New[receiptRow, struct{}](epoch)})
}

func (all *receiptPeriods) add(r ReceiptRun, nowMs int64, epoch uint64) {
	if len(*all) == 0 || all.last().endMs <= nowMs {
		all.open(endOfReceiptPeriod(nowMs), epoch)
	}
	all.last().add(r)
}

// find looks for a single receipt that has not expired, and returns the message that its settlement has sent.
func (all receiptPeriods) find(r ReceiptRun, nowMs int64) (sent MessageID, found bool) {
	key := r.key()
	key.Third++
	for i := len(all) - 1; i >= 0 && nowMs < all[i].expiresAtMs(); i-- {
		run, _ := all[i].around(key)
		if run.isLike(&r) && r.First < run.end() {
			return run.Sent, true
		}
	}
	return MessageID{}, false
}

// restamp makes the window begin at toMs or later for every receipt that was made at fromMs or later.
func (all receiptPeriods) restamp(fromMs, toMs int64) {
	for i := range all {
		if all[i].endMs > fromMs {
			all[i].endMs = endOfReceiptPeriod(toMs)
		}
	}
}

func (all receiptPeriods) nextDueMs() int64 {
	if len(all) == 0 {
		return never
	}
	return all[0].expiresAtMs()
}

// sweep forgets the expired periods, and returns the number of their receipts.
func (all *receiptPeriods) sweep(nowMs int64) (receipts int) {
	for all.nextDueMs() <= nowMs {
		receipts += (*all)[0].receipts
		*all = slices.Delete(*all, 0, 1)
	}
	return receipts
}

// digest is 0 if there are no receipts.
func (all receiptPeriods) digest() (sum uint64) {
	for i := range all {
		sum += uint64(digest(121).word(uint64(all[i].endMs)).word(all[i].content))
	}
	return sum
}

// ReceiptRunRecord is the saved form of a [ReceiptRun].
type ReceiptRunRecord struct {
	ReceiptRun
	// PeriodEndMs is 0 unless the run is the first of a period. After an [OpResume], several periods can have the same end.
	PeriodEndMs int64
}

// ReceiptRuns yields the runs of receipts by period, and within a period by queue, moves, operation and message.
func (i *Image) ReceiptRuns(yield func(ReceiptRunRecord) bool) {
	for _, p := range i.m.receipts.periods {
		var row receiptRow
		endMs := p.endMs
		rows := p.runs.Seek(table.Key{})
		for range p.runs.Len() {
			rows.Next(&row)
			if !yield(ReceiptRunRecord{row.run(), endMs}) {
				return
			}
			endMs = 0
		}
	}
}

var errBadReceiptRun = errors.New("a run of receipts is invalid or out of order")

// AddReceiptRun adds a run of receipts. They must come in the order of [Image.ReceiptRuns].
func (b *Builder) AddReceiptRun(r ReceiptRunRecord) error {
	all := &b.m.receipts.periods
	if r.PeriodEndMs != 0 {
		goesBack := len(*all) > 0 && r.PeriodEndMs < all.last().endMs
		if goesBack || r.PeriodEndMs > endOfReceiptPeriod(b.m.nowMs) {
			return errBadReceiptRun
		}
		all.open(r.PeriodEndMs, b.m.epoch)
	}
	hasMessages := r.First > 0 && r.First < r.end()
	if len(*all) == 0 || !hasMessages || b.m.rules < ReceiptRuns {
		return errBadReceiptRun
	}
	if last, some := all.last().runs.MaxKey(); some && !last.Less(r.key()) {
		return errBadReceiptRun
	}
	all.last().add(r.ReceiptRun)
	return nil
}
