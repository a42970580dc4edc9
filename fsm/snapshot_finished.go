package fsm

import (
	"fmt"
	"iter"

	"github.com/spoolraft/spoolraft/fsm/internal/table"
)

// OutputRecord is the saved result or progress of a message.
type OutputRecord struct {
	Holder  uint64 // with Text.Number, it makes the id of the stored bytes; see [MessageID.IsOutput]
	Message uint64
	Text    MessageRecord // only Number, CreatedAtMs and Payload or Placed are set
}

// Finished yields the queue's finished messages in the order of their numbers.
func (s SavedQueue) Finished() iter.Seq[Finished] {
	return func(yield func(Finished) bool) {
		if s.q.keepsResults() {
			s.q.archive.ascend(0, yield)
		}
	}
}

// Outputs yields the queue's outputs in the order of their numbers.
func (s SavedQueue) Outputs() iter.Seq[OutputRecord] {
	return func(yield func(OutputRecord) bool) {
		if !s.q.keepsResults() {
			return
		}
		p := &s.q.archive.outputs.pool
		var row poolRow
		for rows := p.rows.Seek(table.Key{}); ; {
			if _, ok := rows.Next(&row); !ok {
				return
			}
			text := MessageRecord{Number: row[0], CreatedAtMs: int64(row[poolTime])}
			text.Payload, text.Placed = p.payloads.get(row[0], row.stored())
			if !yield(OutputRecord{s.q.number + outputHolder, row[poolOwner], text}) {
				return
			}
		}
	}
}

// AddFinished adds a finished message to the queue that was added last, after that queue's messages.
func (b *Builder) AddFinished(f Finished) error {
	q := b.queue
	if q == nil || !q.keepsResults() {
		return fmt.Errorf("the finished message %d belongs to no queue that keeps results", f.Number)
	}
	last, _ := q.archive.rows.MaxKey()
	isNew := last.First < f.Number && f.Number < q.nextMessage && !q.messages.has(f.Number)
	hasStage := StageSucceeded <= f.Stage && f.Stage <= StageMoved && f.Failure <= FailedByExpiry
	hasTexts := validReason(f.Reason) && (f.Tenant == "" || ValidTenant(f.Tenant))
	if !isNew || !hasStage || !hasTexts || f.KeptFromMs > b.m.nowMs {
		return fmt.Errorf("the finished message %d of queue %d is invalid or out of order", f.Number, q.number)
	}
	q.archive.add(&f)
	return nil
}

// AddOutput adds an output to the queue that was added last, after that queue's finished messages.
func (b *Builder) AddOutput(r OutputRecord) error {
	q := b.queue
	if q == nil || !q.keepsResults() || r.Holder != q.number+outputHolder {
		return fmt.Errorf("output %d belongs to no queue that keeps results", r.Text.Number)
	}
	all := &q.archive.outputs
	last, _ := all.pool.rows.MaxKey()
	_, _, isSecond := all.find(r.Message)
	isNew := last.First < r.Text.Number && r.Text.Number <= q.outputCount && !isSecond
	hasMessage := q.archive.has(r.Message) || q.messages.has(r.Message) || q.mayHavePurged(r.Message)
	if !isNew || !hasMessage || !r.Text.fits() || r.Text.Saved > 0 || r.Text.CreatedAtMs > b.m.nowMs {
		return fmt.Errorf("output %d of queue %d is invalid or out of order", r.Text.Number, q.number)
	}
	q.addOutput(r.Text.Number, r.Message, r.Text.CreatedAtMs, b.storedOf(&r.Text), r.Text.Payload, r.Text.Placed)
	return nil
}

// mayHavePurged reports whether the queue has had a message, and has none that is as old.
func (q *queue) mayHavePurged(number uint64) bool {
	firstStored := q.nextMessage
	q.messages.ascend(0, func(first uint64, _ message) bool {
		firstStored = first
		return false
	})
	return q.issued(number) && number < firstStored
}
