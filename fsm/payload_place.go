package fsm

import (
	"cmp"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"
)

// Place is a store, such as a file, for payloads that were moved out of memory. It must stay readable for
// as long as anything refers to it. The state machine reads from a Place only for a [QueryPayloads].
// Otherwise its callers read the payloads with [Result.Load].
type Place interface {
	ReadAt(p []byte, offset int64) (int, error)
}

// RepairablePlace is a [Place] that is notified when a payload cannot be read from it.
type RepairablePlace interface {
	Place
	// ReadFailed must not block.
	ReadFailed()
}

// Nowhere is the [Place] of a payload that a snapshot left out, recording only its length and checksum. A
// snapshot for a peer can leave out payloads in this way, and the peer fetches them later. Every read of
// Nowhere fails.
var Nowhere Place = nowhere{}

type nowhere struct{}

func (nowhere) ReadAt([]byte, int64) (int, error) { return 0, ErrBadCopy }
func (nowhere) String() string                    { return "a snapshot that left it out" }

// ErrBadCopy is the cause of an [UnreadError] if the stored bytes are wrong, missing or in an unreadable
// block. Any other cause says nothing about the bytes and may be temporary. A
// [Place] returns ErrBadCopy for bytes that it does not have.
var ErrBadCopy = errors.New("it is damaged or missing")

// UnreadError reports that a payload which was moved out of memory cannot be read.
type UnreadError struct{ Err error }

func (e *UnreadError) Error() string {
	return fmt.Sprintf("a payload cannot be read: %v", e.Err)
}

// Unwrap returns the reason.
func (e *UnreadError) Unwrap() error { return e.Err }

// Placed describes where a payload is stored outside memory, such as at an offset in a file.
// Its length and checksum cover the stored bytes, which may be compressed.
type Placed struct {
	In    Place
	At    int64
	Bytes uint32
	Sum   uint32 // its checksum, CRC-32C

	layout payloadLayout // says whether a trace context or an [Envelope] precedes the payload
}

// Matches reports whether b has the length and checksum of the payload.
func (p *Placed) Matches(b []byte) bool {
	return len(b) == int(p.Bytes) && crc32.Checksum(b, castagnoli) == p.Sum
}

// check verifies the result (b, err) of a read that started at the payload's offset. It returns an
// [*UnreadError] unless b begins with the intact payload.
func (p *Placed) check(b []byte, err error) error {
	switch {
	case len(b) < int(p.Bytes) && err != nil:
	case p.Matches(b[:min(len(b), int(p.Bytes))]):
		return nil
	default:
		err = ErrBadCopy
	}
	if name, ok := p.In.(fmt.Stringer); ok {
		err = fmt.Errorf("%d bytes at offset %d of %s: %w", p.Bytes, p.At, name, err)
	}
	return &UnreadError{err}
}

// text verifies the result (b, err) of a read with [Placed.check], and returns the payload. If the check
// fails and the payload's storage is a [RepairablePlace], text reports the failure to that storage.
func (p *Placed) text(b []byte, err error) (string, error) {
	if err := p.check(b, err); err != nil {
		p.reportFailure()
		return "", err
	}
	return string(b[:p.Bytes]), nil
}

func (p *Placed) reportFailure() {
	if place, ok := p.In.(RepairablePlace); ok {
		place.ReadFailed()
	}
}

// load reads the bytes that *from points to, and splits them into the trace context, the envelope and the
// payload. If that succeeds, it sets *from to nil, which marks the payload as loaded.
func load(trace *TraceContext, envelope *Envelope, payload *string, from **Placed) error {
	p := *from
	if p == nil {
		return nil
	}
	if held, ok := p.In.(*unexpanded); ok {
		return fill(trace, envelope, payload, from, held.text)
	}
	text, err := p.text(readPlace(p.In, p.At, p.Bytes))
	if err != nil {
		return err
	}
	return fill(trace, envelope, payload, from, text)
}

// fill completes [load] with a text that has passed its checks.
func fill(trace *TraceContext, envelope *Envelope, payload *string, from **Placed, text string) error {
	layout := (*from).layout
	t, e, rest := layout.split(text)
	rest, ok := expand(rest, layout.saved)
	if !ok {
		return &UnreadError{ErrBadCopy}
	}
	*trace, *envelope, *payload, *from = t, e, rest, nil
	return nil
}

func readPlace(p Place, at int64, bytes uint32) ([]byte, error) {
	b := make([]byte, bytes)
	n, err := p.ReadAt(b, at)
	return b[:n], err
}

// Loaded reports whether all payloads of the result are in memory.
func (r *Result) Loaded() bool {
	for i := range r.Deliveries {
		if r.Deliveries[i].placed != nil {
			return false
		}
	}
	return r.placed == nil
}

// Load reads the result's payloads that are on disk, or left by [Machine.DeferExpansion]. They are empty until then.
// It blocks on the disk, and needs no lock. If some payloads cannot be read, Load still reads the rest,
// and returns an [*UnreadError] for the first failure.
func (r *Result) Load() error {
	failure := load(&r.Trace, &r.Envelope, &r.Payload, &r.placed)
	for left := r.Deliveries; len(left) > 0; {
		n, err := loadTogether(left)
		failure, left = cmp.Or(failure, err), left[n:]
	}
	return failure
}

// One read may pass over bytes that no delivery needs, because copying a few pages costs less than another read.
const (
	maxGapBytes    = 8 << 10   // between two payloads
	maxPassedBytes = 128 << 10 // in all
)

// loadTogether loads the payload of the first delivery. With the same read, it also loads the following
// deliveries whose payloads come soon after it in the [Place]. Messages that were sent together are adjacent,
// but priorities and tenants deliver only some of them at a time. It returns how many deliveries it handled.
func loadTogether(all []Delivery) (n int, err error) {
	first := all[0].placed
	if first == nil {
		return 1, nil
	}
	end, passed := first.At+int64(first.Bytes), int64(0)
	for n = 1; n < len(all); n++ {
		next := all[n].placed
		if next == nil || next.In != first.In {
			break
		}
		gap := next.At - end
		if gap < 0 || gap > min(maxGapBytes, maxPassedBytes-passed) {
			break
		}
		end, passed = next.At+int64(next.Bytes), passed+gap
	}
	loadFirst := func() (int, error) {
		d := &all[0]
		return 1, load(&d.Trace, &d.Envelope, &d.Payload, &d.placed)
	}
	if n == 1 {
		return loadFirst()
	}
	b, readErr := readPlace(first.In, first.At, uint32(end-first.At))
	if readErr != nil && passed > 0 { // The fault may lie in a gap.
		return loadFirst()
	}
	for i := range all[:n] {
		d := &all[i]
		text, failure := d.placed.text(b[min(int64(len(b)), d.placed.At-first.At):], readErr)
		if failure == nil {
			failure = fill(&d.Trace, &d.Envelope, &d.Payload, &d.placed, text)
		}
		err = cmp.Or(err, failure)
	}
	return n, err
}

// Load is like [Result.Load].
func (a *QueryResult) Load() error { return load(&a.Trace, &a.Envelope, &a.Payload, &a.placed) }

// Unread returns the payloads that [Result.Load] could not read.
func (r *Result) Unread() (all []Stored) {
	if r.placed != nil {
		return []Stored{{r.ID, *r.placed}}
	}
	for i := range r.Deliveries {
		if d := &r.Deliveries[i]; d.placed != nil {
			all = append(all, Stored{d.ID, *d.placed})
		}
	}
	return all
}

// Unread is like [Result.Unread].
func (a *QueryResult) Unread() []Stored {
	if a.placed == nil {
		return nil
	}
	return []Stored{{a.Messages[0].ID, *a.placed}}
}

// Supply fills in the payloads that [Result.Load] could not read, using copies that the caller obtained
// elsewhere. It ignores a copy whose length or checksum does not match.
func (r *Result) Supply(copies map[MessageID][]byte) {
	supply(&r.Trace, &r.Envelope, &r.Payload, &r.placed, copies[r.ID])
	for i := range r.Deliveries {
		d := &r.Deliveries[i]
		supply(&d.Trace, &d.Envelope, &d.Payload, &d.placed, copies[d.ID])
	}
}

// Supply is like [Result.Supply].
func (a *QueryResult) Supply(copies map[MessageID][]byte) {
	if a.placed != nil {
		supply(&a.Trace, &a.Envelope, &a.Payload, &a.placed, copies[a.Messages[0].ID])
	}
}

func supply(trace *TraceContext, envelope *Envelope, payload *string, from **Placed, b []byte) {
	if *from != nil && (*from).Matches(b) {
		_ = fill(trace, envelope, payload, from, string(b)) // After an error, the payload stays unread.
	}
}

// Withhold removes from a receive's result each message whose payload could not be read, and returns the
// leases of those messages as the first list. To keep each message group in order, it also removes each
// later message that may belong to the same group as an unread one. It returns those leases as the second
// list. If no message is left, the result becomes [CodeEmpty].
func (r *Result) Withhold() (unread, behind []Token) {
	lease := func(id MessageID, moves uint32) Token {
		return Token{Sort: Lease, Queue: id.Queue, Message: id.Message, Moves: moves}
	}
	if r.placed != nil {
		unread = append(unread, lease(r.ID, r.Moves))
	}
	// The messages of a group are consecutive in a result. The group of an unread message is unknown, because
	// the group's name is in the envelope, which is stored with the unreadable payload. To be safe, the loop
	// assumes that an unread message belongs to the group of the first readable message after it.
	kept, afterUnread, blocked := r.Deliveries[:0], false, ""
	for _, d := range r.Deliveries {
		if d.placed != nil {
			unread, afterUnread = append(unread, lease(d.ID, d.Moves)), true
			continue
		}
		isGrouped := d.Publication.GroupOf(d.Envelope) != ""
		if group := d.Envelope.GroupKey(); isGrouped && (afterUnread || group == blocked) {
			behind, blocked = append(behind, lease(d.ID, d.Moves)), group
		} else {
			kept = append(kept, d)
		}
		afterUnread = false
	}
	if r.Deliveries = kept; len(unread) > 0 && len(kept) == 0 {
		*r = Result{Code: CodeEmpty}
	}
	return unread, behind
}

// firstRead is the minimum size in bytes of the read-ahead when a [PlaceReader] starts reading payloads at
// a new position.
const firstRead = 32 << 10

// PlaceReader reads payloads through a buffer from a [Place], such as a file, to which they were moved
// from memory. Its read-ahead grows as long as the reads are sequential.
type PlaceReader struct {
	in   Place
	at   int64
	data []byte // the buffered bytes, which were read from "in" starting at offset "at"
}

// Read returns a payload as it is stored. The error is an [*UnreadError].
func (r *PlaceReader) Read(p *Placed) (string, error) { return p.text(r.from(p)) }

// Check returns a payload's bytes, which are valid until the next call. Unlike [PlaceReader.Read], it does
// not report a failed read to the [Place] that holds the payload.
func (r *PlaceReader) Check(p *Placed) ([]byte, error) {
	b, err := r.from(p)
	if err := p.check(b, err); err != nil {
		return nil, err
	}
	return b[:p.Bytes], nil
}

// from returns data from the file or other store that holds payload p, starting at the payload's offset.
// Because it reads ahead, the data may extend beyond the payload.
func (r *PlaceReader) from(p *Placed) ([]byte, error) {
	start := p.At - r.at
	if r.in == p.In && start >= 0 && start+int64(p.Bytes) <= int64(len(r.data)) {
		return r.data[start:], nil
	}
	size := firstRead
	if r.in == p.In && start >= 0 && start <= int64(len(r.data)) {
		size = min(2*len(r.data), runBytes)
	}
	size = max(size, int(p.Bytes))
	ahead := slices.Grow(r.data[:0], size)
	n, err := p.In.ReadAt(ahead[:size], p.At)
	r.in, r.at, r.data = p.In, p.At, ahead[:n]
	return r.data, err
}
