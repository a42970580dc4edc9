package fsm

import (
	"math"
	"slices"

	"github.com/spoolraft/spoolraft/fsm/internal/ascending"
)

// payloadStore holds the stored texts of a queue's messages. It divides them into runs, each of which holds
// the texts of consecutive messages. A run is either wholly in memory or wholly on disk, in a [Place].
//
// Runs are copy-on-write. Taking an [Image], a point-in-time copy of the machine, starts a new epoch. A
// run whose epoch is older than that of the payloadStore may be shared with an image, so it is copied
// before it changes.
type payloadStore struct {
	epoch uint64
	full  ascending.List[run] // all runs except the last, keyed by the number of their first message
	last  *run                // the newest run; always in memory, and the only one that can be empty
	size  PayloadSizes
}

// PayloadSizes holds the size of the stored payloads, by location.
type PayloadSizes struct{ InMemory, Placed uint64 } // in bytes; Placed counts those on disk

// textOverhead is the approximate overhead of a payload in memory.
const textOverhead = 24

func newPayloadStore(epoch uint64) payloadStore {
	return payloadStore{epoch: epoch, last: noRun}
}

// fork returns a copy of p. Changes to the copy do not affect p.
func (p *payloadStore) fork(epoch uint64) payloadStore {
	c := *p
	c.epoch, c.full = epoch, p.full.Fork()
	return c
}

// add adds a payload that is in memory or, if placed is not nil, outside it.
func (p *payloadStore) add(number uint64, createdAtMs int64, text string, placed *Placed) {
	if placed != nil {
		p.pushPlaced(number, createdAtMs, placed)
	} else {
		p.push(number, createdAtMs, text)
	}
}

// push adds the payload of a message whose number is higher than all earlier ones.
func (p *payloadStore) push(number uint64, createdAtMs int64, text string) {
	r := p.own(p.last)
	switch {
	case r.left == 0:
		r.first, r.atMs, r.after, r.texts = number, createdAtMs, r.after[:0], r.texts[:0]
	case len(r.after) == runMessages, r.bytes+uint64(len(text)) > runBytes, number-r.first > math.MaxUint16:
		p.full.Set(r.first, r)
		r = &run{epoch: p.epoch, first: number, atMs: createdAtMs}
	}
	r.after, r.texts = append(r.after, uint16(number-r.first)), append(r.texts, text)
	r.left++
	r.bytes += uint64(len(text))
	p.size.InMemory += uint64(len(text)) + textOverhead
	p.last = r
}

// pushPlaced is like [payloadStore.push], for a payload that is stored outside memory, in a [Place] such as a
// file.
func (p *payloadStore) pushPlaced(number uint64, createdAtMs int64, x *Placed) {
	if p.last.left > 0 {
		p.full.Set(p.last.first, p.last)
		p.last = noRun
	}
	r := p.full.Last()
	if r == nil || r.epoch != p.epoch || r.place != x.In || len(r.after) == runMessages || number-r.first > math.MaxUint16 ||
		x.At < r.at+int64(r.ends[len(r.ends)-1]) || x.At+int64(x.Bytes)-r.at > math.MaxUint32 {
		r = &run{epoch: p.epoch, first: number, atMs: createdAtMs, place: x.In, at: x.At}
		p.full.Set(number, r)
	}
	r.after, r.ends = append(r.after, uint16(number-r.first)), append(r.ends, uint32(x.At-r.at)+x.Bytes)
	r.left++
	r.bytes += uint64(x.Bytes)
	p.size.Placed += uint64(x.Bytes)
}

// remove forgets the payload of a removed message. The exists callback reports whether the message with a
// given number is still stored.
func (p *payloadStore) remove(number uint64, x payloadLayout, exists func(number uint64) bool) {
	was := p.run(number)
	r := p.own(was)
	r.left--
	r.bytes -= uint64(x.text())
	if r.place == nil {
		r.texts[r.index(number)] = ""
		p.size.InMemory -= uint64(x.text()) + textOverhead
	} else {
		p.size.Placed -= uint64(x.text())
	}
	switch {
	case was == p.last:
		p.last = r
	case r.left == 0:
		p.full.Remove(r.first)
	case r.left <= len(r.after)/4 && was != p.full.First():
		// The oldest run of payloads is not compacted, because its messages are usually about to be consumed.
		p.full.Set(r.first, r.thinned(exists))
	case r != was:
		p.full.Set(r.first, r)
	}
}

// own returns a version of the payload sequence r that the caller may change. It copies r if a read-only
// copy of the state (an [Image]) may share it.
func (p *payloadStore) own(r *run) *run {
	if r.epoch == p.epoch {
		return r
	}
	c := *r
	c.epoch = p.epoch
	if r.place == nil { // If r is on disk, only its counts change, so the copy can share its slices.
		c.after, c.texts = slices.Clone(r.after), slices.Clone(r.texts)
	}
	return &c
}

// run returns the sequence of consecutive payloads that holds the payload of the message with the given
// number.
func (p *payloadStore) run(number uint64) *run {
	if p.last.left == 0 || number < p.last.first {
		if r := p.full.Floor(number); r != nil {
			return r
		}
	}
	return p.last
}

// get returns a message's payload, preceded by its trace context and envelope if it has them. If these
// bytes are not in memory, get returns their location on disk instead.
func (p *payloadStore) get(number uint64, x payloadLayout) (string, *Placed) {
	r := p.run(number)
	i := r.index(number)
	if r.place == nil {
		return r.texts[i], nil
	}
	placed := r.placed(i, x)
	return "", &placed
}

// read returns a message's trace context, envelope and payload if they are in memory and not compressed.
// Otherwise it returns only their location.
func (p *payloadStore) read(number uint64, x payloadLayout) (trace TraceContext, envelope Envelope, payload string, placed *Placed) {
	text, placed := p.get(number, x)
	switch {
	case placed != nil:
	case x.saved > 0:
		placed = &Placed{In: &unexpanded{text}, Bytes: x.text(), Sum: x.sum, layout: x}
	default:
		trace, envelope, payload = x.split(text)
	}
	return trace, envelope, payload, placed
}
