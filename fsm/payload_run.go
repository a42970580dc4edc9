package fsm

import "slices"

// These constants limit a [run], a sequence of consecutive payloads that are stored together. A single
// payload may exceed runBytes.
const (
	runMessages = 256
	runBytes    = 1 << 20
)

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
// machine's epochs start at 1, so [payloadStore.own] always treats it as shared and copies it before a change.
var noRun = new(run)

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

// index returns the index in r.after of the message with the given number.
func (r *run) index(number uint64) int {
	distance := number - r.first
	if distance < uint64(len(r.after)) && uint64(r.after[distance]) == distance {
		return int(distance) // the usual case
	}
	i, _ := slices.BinarySearch(r.after, uint16(distance))
	return i
}

// placed returns the location on disk of the i-th payload of r, which holds the payloads of consecutive
// messages. r must already have been written to disk.
func (r *run) placed(i int, x payloadLayout) Placed {
	return Placed{In: r.place, At: r.at + int64(r.ends[i]-x.text()), Bytes: x.text(), Sum: x.sum, layout: x}
}

// Run is a sequence of payloads of one queue that can be moved together, either from memory to a [Place]
// (a store outside memory, such as a file) or from one Place to another.
type Run struct {
	Texts []string
	Bytes int
	Place Place // nil if the payloads are in memory

	queue uint64
	first uint64
	after []uint16 // after[i] is the message number of the i-th text, minus first
	ends  []uint32
}

// First identifies the run for [Machine.Seal].
func (r *Run) First() MessageID { return MessageID{r.queue, r.first} }

func newRun(queue uint64, r *run) Run {
	out := Run{Texts: r.texts, queue: queue, first: r.first, after: r.after, ends: make([]uint32, len(r.texts))}
	for i, text := range r.texts {
		out.Bytes += len(text)
		out.ends[i] = uint32(out.Bytes)
	}
	return out
}

// endsOf returns the offset at which each message's stored payload ends. The argument is the queue's
// current list of the messages in this run. Like r.after, it holds message numbers minus r.first. It may
// be shorter than r.after, because messages may have been removed since r was obtained. endsOf reports
// false if the argument has a message that r lacks.
func (r *Run) endsOf(after []uint16) ([]uint32, bool) {
	if slices.Equal(after, r.after) {
		return r.ends, true
	}
	ends := make([]uint32, len(after))
	for i := range after {
		j, ok := slices.BinarySearch(r.after, after[i])
		if !ok {
			return nil, false
		}
		ends[i] = r.ends[j]
	}
	return ends, true
}
