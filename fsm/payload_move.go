package fsm

import (
	"iter"
	"slices"

	"github.com/spoolraft/spoolraft/fsm/internal/tree"
)

// Seal returns a [Run] as it is now, and ends it, so that [Machine.Move] succeeds although more messages
// arrive. It reports false if the run is no longer in memory. Seal needs the same lock as Apply.
func (m *Machine) Seal(first MessageID) (sealed Run, ok bool) {
	m.changePayloads(first.Queue, func(p *payloadStore) {
		r := p.run(first.Message)
		if ok = r.left > 0 && r.first == first.Message && r.place == nil; !ok {
			return
		}
		if r == p.last {
			p.full.Set(r.first, r)
			p.last = noRun
		}
		sealed = newRun(first.Queue, r)
		sealed.Texts = slices.Clone(r.texts) // Removing a message clears its text.
	})
	return sealed, ok
}

// Oldest yields each [Run] of payloads that is in memory, roughly in the order in which they were sent.
// After the caller has written a Run to a [Place], it reports the new location with [Machine.Move].
func (i *Image) Oldest() iter.Seq[Run] {
	return func(yield func(Run) bool) {
		order := tree.NewSet(lessTimed) // queues, ordered by the creation time of their next sequence of in-memory payloads
		next := make(map[uint64]*run)   // by the queue's number
		enter := func(number uint64, h holder, from uint64) {
			if r := h.held().inMemory(from); r != nil {
				next[number] = r
				order.Set(timed{r.atMs, number})
			}
		}
		i.m.holders(0, func(number uint64, h holder) bool {
			enter(number, h, 0)
			return true
		})
		for first, ok := order.PopMin(); ok; first, ok = order.PopMin() {
			r := next[first.number]
			if !yield(newRun(first.number, r)) {
				return
			}
			h, _ := i.m.holder(first.number)
			enter(first.number, h, r.first+1)
		}
	}
}

// Placed yields each [Run] (a sequence of one queue's payloads) that has been moved out of memory to a
// [Place], such as a file. It does not load the payloads, so the Texts field is empty. The Bytes field
// counts only the stored bytes of messages that still exist.
func (i *Image) Placed() iter.Seq[Run] {
	return func(yield func(Run) bool) {
		i.m.placedRuns(MessageID{}, func(r heldRun) bool {
			return yield(Run{Bytes: int(r.bytes), Place: r.place, queue: r.number, first: r.first})
		})
	}
}

// Load fills run.Texts with the payloads of run, a sequence of one queue's payloads that move together. It
// reads them from their current [Place], a store such as a file, so that the caller can move them to
// another one. The error is an [*UnreadError].
func (i *Image) Load(run *Run, from *PlaceReader) error {
	h, _ := i.m.holder(run.queue)
	r := h.held().run(run.first)
	run.after = r.after
	run.Texts, run.ends, run.Bytes = make([]string, len(r.after)), make([]uint32, len(r.after)), 0
	for i, after := range r.after {
		number := r.first + uint64(after)
		if x, ok := h.storedAt(number); ok {
			_, placed := h.held().get(number, x)
			text, err := from.Read(placed)
			if err != nil {
				return err
			}
			run.Texts[i] = text
			run.Bytes += len(text)
		}
		run.ends[i] = uint32(run.Bytes)
	}
	return nil
}

// inMemory returns the first [run] (a sequence of consecutive payloads) that is in memory and starts at or
// after the given message number. It returns nil if there is none.
func (p *payloadStore) inMemory(from uint64) *run {
	for _, e := range p.full.From(from) {
		if e.Value.place == nil {
			return e.Value
		}
	}
	if p.last.left > 0 && p.last.first >= from {
		return p.last
	}
	return nil
}

// Move records that the payloads of r, a sequence of payloads of one queue, are now stored consecutively
// in the given [Place] (such as a file), starting at the given offset. It releases their old location. It
// does nothing if messages were added to that sequence after the caller obtained r, which [Machine.Seal]
// prevents. Move needs the same lock as Apply. It changes neither the result of any command
// nor [Machine.Hash].
func (m *Machine) Move(r Run, to Place, at int64) {
	m.changePayloads(r.queue, func(p *payloadStore) { p.move(&r, to, at) })
}

func (p *payloadStore) move(r *Run, to Place, at int64) bool {
	was := p.run(r.first)
	if was.left == 0 || was.first != r.first || was.place != r.Place {
		return false
	}
	ends, ok := r.endsOf(was.after)
	if !ok {
		return false
	}
	p.full.Set(was.first, &run{
		epoch: p.epoch, first: was.first, atMs: was.atMs, after: was.after, left: was.left, bytes: was.bytes, place: to, at: at, ends: ends,
	})
	if was == p.last {
		p.last = noRun
	}
	if was.place == nil {
		p.size.InMemory -= was.bytes + uint64(was.left)*textOverhead
		p.size.Placed += was.bytes
	}
	return true
}

// PayloadSizes returns the size of the payloads that are in memory, and of those that were moved to a
// [Place], such as a file. A payload that several messages share counts once.
func (m *Machine) PayloadSizes() PayloadSizes {
	return PayloadSizes{m.payloads.InMemory + m.shared.size.InMemory, m.payloads.Placed + m.shared.size.Placed}
}
