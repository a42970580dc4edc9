package fsm

import (
	"math"
	"slices"
)

// stored holds the length and checksum of a message's stored text. The stored text is the payload,
// preceded by any [TraceContext] and [Envelope]. The state hash includes only these numbers, so the
// hash is the same whether the text is in memory or on disk.
type stored struct {
	bytes uint32 // the length of envelope and payload; also holds the flag bits [traced] and [enveloped]
	sum   uint32 // the checksum of trace context, envelope and payload together
	saved uint32 // how many bytes compression has taken off the payload, or 0 if it is not compressed
}

// These flags in stored.bytes say whether a trace context and an envelope precede the payload. The trace
// context comes first.
const (
	traced    = 1 << 31
	enveloped = 1 << 30
)

// storedAs packs the length and checksum of a message's content into a [stored] value, with flags that say
// whether a trace context and an [Envelope] precede the payload. The arguments bytes and sum cover all
// three parts. The packed length leaves out the trace context.
func storedAs(bytes, sum, saved uint32, withTrace, withEnvelope bool) stored {
	if withEnvelope {
		bytes += enveloped
	}
	if withTrace {
		bytes += traced - traceBytes
	}
	return stored{bytes, sum, saved}
}

// size returns the length of the envelope and payload as they were sent, which is what quotas count.
func (x stored) size() uint32 { return x.held() + x.saved }

// held returns the length of the envelope and payload as they are stored.
func (x stored) held() uint32 { return x.bytes &^ (traced | enveloped) }

// front returns the length of the trace context that is stored in front of the payload, or 0 if there is
// none.
func (x stored) front() uint32 {
	if x.bytes&traced != 0 {
		return traceBytes
	}
	return 0
}

// text returns the total length of what is stored for a message: its trace context, envelope and payload.
func (x stored) text() uint32 { return x.front() + x.held() }

// These constants limit a [run], a sequence of consecutive payloads that are stored together. A single
// payload may exceed runBytes.
const (
	runMessages = 256
	runBytes    = 1 << 20
)

// payloads holds the stored texts of a queue's messages. It divides them into runs, each of which holds
// the texts of consecutive messages. A run is either wholly in memory or wholly on disk, in a [Place].
//
// Runs are copy-on-write. Taking an [Image], a point-in-time copy of the machine, starts a new epoch. A
// run whose epoch is older than that of the payloads struct may be shared with an image, so it is copied
// before it changes.
type payloads struct {
	epoch uint64
	full  ascending[run] // all runs except the last, keyed by the number of their first message
	last  *run           // the newest run; always in memory, and the only one that can be empty
	size  PayloadSizes
}

// PayloadSizes holds the size of the stored payloads, by location.
type PayloadSizes struct{ InMemory, Placed uint64 } // in bytes; Placed counts those on disk

// run holds the payloads of consecutive messages of one queue. They are stored together, either in memory
// or in a [Place] such as a file.
type run struct {
	epoch uint64
	first uint64   // the number of the first message that was added to the run
	atMs  int64    // when the first message was created
	after []uint16 // each message's number minus run.first; may include removed messages
	left  int      // how many of the messages still exist
	bytes uint64   // the size of the remaining payloads

	texts []string // the contents of the messages; nil once they are on disk
	place Place    // the file or other storage that holds the payloads; nil while they are in memory
	at    int64    // the offset of the first payload in the storage that the field place refers to
	ends  []uint32 // the offset at which each payload ends, relative to run.at
}

// noRun is the empty sequence of payloads that all queues share. Its copy-on-write epoch is 0 and a
// machine's epochs start at 1, so [payloads.own] always treats it as shared and copies it before a change.
var noRun = new(run)

// textOverhead is the approximate overhead of a payload in memory.
const textOverhead = 24

func newPayloads(epoch uint64) payloads {
	return payloads{epoch: epoch, last: noRun}
}

// fork returns a copy of p. Changes to the copy do not affect p.
func (p *payloads) fork(epoch uint64) payloads {
	c := *p
	c.epoch, c.full = epoch, p.full.fork()
	return c
}

// add adds a payload that is in memory or, if placed is not nil, outside it.
func (p *payloads) add(number uint64, createdAtMs int64, text string, placed *Placed) {
	if placed != nil {
		p.pushPlaced(number, createdAtMs, placed)
	} else {
		p.push(number, createdAtMs, text)
	}
}

// push adds the payload of a message whose number is higher than all earlier ones.
func (p *payloads) push(number uint64, createdAtMs int64, text string) {
	r := p.own(p.last)
	switch {
	case r.left == 0:
		r.first, r.atMs, r.after, r.texts = number, createdAtMs, r.after[:0], r.texts[:0]
	case len(r.after) == runMessages, r.bytes+uint64(len(text)) > runBytes, number-r.first > math.MaxUint16:
		p.full.set(r.first, r)
		r = &run{epoch: p.epoch, first: number, atMs: createdAtMs}
	}
	r.after, r.texts = append(r.after, uint16(number-r.first)), append(r.texts, text)
	r.left++
	r.bytes += uint64(len(text))
	p.size.InMemory += uint64(len(text)) + textOverhead
	p.last = r
}

// pushPlaced is like [payloads.push], for a payload that is stored outside memory, in a [Place] such as a
// file.
func (p *payloads) pushPlaced(number uint64, createdAtMs int64, x *Placed) {
	if p.last.left > 0 {
		p.full.set(p.last.first, p.last)
		p.last = noRun
	}
	r := p.full.last()
	if r == nil || r.epoch != p.epoch || r.place != x.In || len(r.after) == runMessages || number-r.first > math.MaxUint16 ||
		x.At < r.at+int64(r.ends[len(r.ends)-1]) || x.At+int64(x.Bytes)-r.at > math.MaxUint32 {
		r = &run{epoch: p.epoch, first: number, atMs: createdAtMs, place: x.In, at: x.At}
		p.full.set(number, r)
	}
	r.after, r.ends = append(r.after, uint16(number-r.first)), append(r.ends, uint32(x.At-r.at)+x.Bytes)
	r.left++
	r.bytes += uint64(x.Bytes)
	p.size.Placed += uint64(x.Bytes)
}

// remove forgets the payload of a removed message. The exists callback reports whether the message with a
// given number is still stored.
func (p *payloads) remove(number uint64, x stored, exists func(number uint64) bool) {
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
		p.full.remove(r.first)
	case r.left <= len(r.after)/4 && was != p.full.first():
		// The oldest run of payloads is not compacted, because its messages are usually about to be consumed.
		p.full.set(r.first, r.thinned(exists))
	case r != was:
		p.full.set(r.first, r)
	}
}

// thinned returns a copy of r, a sequence of consecutive payloads, without the slice elements of removed
// messages. Otherwise one long-lived message would keep the elements of all of r's messages in memory. The
// memory estimate of [Machine.Reserve] would then be too low, because it does not count those elements.
func (r *run) thinned(exists func(number uint64) bool) *run {
	c := *r
	c.after, c.texts, c.ends = make([]uint16, 0, r.left), nil, nil
	for i, after := range r.after {
		if !exists(r.first + uint64(after)) {
			continue
		}
		if c.after = append(c.after, after); r.place == nil {
			c.texts = append(c.texts, r.texts[i])
		} else {
			c.ends = append(c.ends, r.ends[i])
		}
	}
	return &c
}

// own returns a version of the payload sequence r that the caller may change. It copies r if a read-only
// copy of the state (an [Image]) may share it.
func (p *payloads) own(r *run) *run {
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
func (p *payloads) run(number uint64) *run {
	if p.last.left == 0 || number < p.last.first {
		if r := p.full.floor(number); r != nil {
			return r
		}
	}
	return p.last
}

// index returns the index in r.after of the message with the given number.
func (r *run) index(number uint64) int {
	distance := number - r.first
	if distance < uint64(len(r.after)) && uint64(r.after[distance]) == distance {
		return int(distance) // the usual case
	}
	i, _ := slices.BinarySearch(r.after, uint16(distance))
	return i
}

// get returns a message's payload, preceded by its trace context and envelope if it has them. If these
// bytes are not in memory, get returns their location on disk instead.
func (p *payloads) get(number uint64, x stored) (string, *Placed) {
	r := p.run(number)
	i := r.index(number)
	if r.place == nil {
		return r.texts[i], nil
	}
	placed := r.placed(i, x)
	return "", &placed
}

// placed returns the location on disk of the i-th payload of r, which holds the payloads of consecutive
// messages. r must already have been written to disk.
func (r *run) placed(i int, x stored) Placed {
	return Placed{In: r.place, At: r.at + int64(r.ends[i]-x.text()), Bytes: x.text(), Sum: x.sum, layout: x}
}

// read returns a message's trace context, envelope and payload if they are in memory and not compressed.
// Otherwise it returns only their location.
func (p *payloads) read(number uint64, x stored) (trace TraceContext, envelope Envelope, payload string, placed *Placed) {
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

// split separates the bytes that are stored for a message into its trace context, envelope and payload.
func (x stored) split(text string) (TraceContext, Envelope, string) {
	trace, rest := text[:x.front()], text[x.front():]
	payload := rest
	if x.bytes&enveloped != 0 {
		_, payload = cutString(rest)
	}
	return TraceContext{trace}, Envelope{rest[:len(rest)-len(payload)]}, payload
}
