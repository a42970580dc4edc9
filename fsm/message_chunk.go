package fsm

import (
	"math"
	"slices"
)

const (
	chunkMessages = 256 // At this capacity, each of a chunk's per-field slices exactly fills one of the allocator's size classes.
	minCapacity   = 4
)

// chunk stores messages in columns, with one slice per field. Message numbers and creation times are
// stored as offsets from those of the chunk's first message. In its methods, the index i counts from the
// first message that has not been removed.
type chunk struct {
	// If epoch is older than the machine's epoch, a read-only copy of the state (an [Image]) may share the
	// chunk, so the chunk must be copied before a change. See [Machine.own].
	epoch          uint64
	number         uint64      // the message number to which the offsets in the numbers slice are added
	createdAtMs    int64       // the base for the offsets in the createdAfterMs column
	dated          bool        // whether the messages have a firstVisibleMs, the time from which their retention counts
	gone           int         // how many messages at the front have been removed
	payloads       [][2]uint32 // payloadLayout.bytes and payloadLayout.sum
	saved          []uint32    // payloadLayout.saved; nil until the chunk gets a compressed payload
	numbers        []uint16
	createdAfterMs []uint32
	groups         []*Fingerprint // nil in a chunk of ungrouped messages
	tenants        []tenantID     // nil until the chunk gets a message with a tenant
}

// noChunk is the empty chunk that all queues share. A machine changes a chunk in
// place only if both have the same copy-on-write epoch. The epoch of noChunk is 0, which no machine has,
// so a machine always copies noChunk instead of changing it.
var noChunk = new(chunk)

func (k *chunk) len() int { return len(k.numbers) - k.gone }

// takes reports whether the message can be appended to the chunk. A non-empty chunk must not be full, the
// message's number and creation time must fit as offsets from the chunk's, and either all or none of the
// messages must have a firstVisibleMs.
func (k *chunk) takes(number uint64, x *message) bool {
	return k.len() == 0 || k.len() < chunkMessages && number-k.number <= math.MaxUint16 &&
		x.createdAtMs-k.createdAtMs <= math.MaxUint32 && (x.firstVisibleMs != 0) == k.dated
}

// push appends a message. The caller must ensure that [chunk.takes] reports true and that the chunk has
// spare capacity.
func (k *chunk) push(number uint64, x *message) {
	if k.len() == 0 {
		k.number, k.createdAtMs, k.dated = number, x.createdAtMs, x.firstVisibleMs != 0
	}
	if k.saved == nil && x.payload.saved > 0 {
		k.saved = make([]uint32, len(k.numbers), cap(k.numbers))
	}
	if k.saved != nil {
		k.saved = append(k.saved, x.payload.saved)
	}
	if k.tenants == nil && x.tenant != 0 {
		k.tenants = make([]tenantID, len(k.numbers), cap(k.numbers))
	}
	if k.tenants != nil {
		k.tenants = append(k.tenants, x.tenant)
	}
	k.payloads = append(k.payloads, [2]uint32{x.payload.bytes, x.payload.sum})
	k.numbers = append(k.numbers, uint16(number-k.number))
	k.createdAfterMs = append(k.createdAfterMs, uint32(x.createdAtMs-k.createdAtMs))
	if x.group != nil {
		k.groups = append(slices.Grow(k.groups, cap(k.numbers)-len(k.groups)), x.group)
	}
}

// withCapacity returns a chunk that holds the messages of k, has capacity for one more message, and can be
// changed in place. It returns k itself if possible, and otherwise a copy with capacity room. If k is not
// from the given copy-on-write epoch, it is always copied, because a read-only copy of the state may share
// it.
func (k *chunk) withCapacity(epoch uint64, room int) *chunk {
	switch full := len(k.numbers) == cap(k.numbers); {
	case k.epoch != epoch, full && k.gone < k.len():
		return k.copy(epoch, room)
	case full:
		k.cut(0, k.gone)
		k.gone = 0
	}
	return k
}

// fitting returns k, or a smaller copy if most of its capacity is unused.
func (k *chunk) fitting(epoch uint64) *chunk {
	if room := cap(k.numbers); room <= minCapacity || k.len() >= room/4 {
		return k
	}
	return k.copy(epoch, max(k.len(), minCapacity))
}

// copy returns a chunk with the remaining messages of k and the given capacity.
func (k *chunk) copy(epoch uint64, room int) *chunk {
	c := &chunk{epoch: epoch, number: k.number, createdAtMs: k.createdAtMs, dated: k.dated}
	c.payloads = append(make([][2]uint32, 0, room), k.payloads[k.gone:]...)
	c.numbers = append(make([]uint16, 0, room), k.numbers[k.gone:]...)
	c.createdAfterMs = append(make([]uint32, 0, room), k.createdAfterMs[k.gone:]...)
	if k.saved != nil {
		c.saved = append(make([]uint32, 0, room), k.saved[k.gone:]...)
	}
	if k.groups != nil {
		c.groups = append(make([]*Fingerprint, 0, room), k.groups[k.gone:]...)
	}
	if k.tenants != nil {
		c.tenants = append(make([]tenantID, 0, room), k.tenants[k.gone:]...)
	}
	return c
}

func (k *chunk) remove(i int) {
	switch i += k.gone; {
	case k.len() == 1:
		k.cut(0, len(k.numbers))
		k.gone = 0
	case i == k.gone:
		k.gone++
	default:
		k.cut(i, i+1)
	}
}

// cut removes the elements [from:to] from each of the chunk's per-message slices.
func (k *chunk) cut(from, to int) {
	k.payloads = slices.Delete(k.payloads, from, to)
	k.numbers = slices.Delete(k.numbers, from, to)
	k.createdAfterMs = slices.Delete(k.createdAfterMs, from, to)
	if k.saved != nil {
		k.saved = slices.Delete(k.saved, from, to)
	}
	if k.groups != nil {
		k.groups = slices.Delete(k.groups, from, to)
	}
	if k.tenants != nil {
		k.tenants = slices.Delete(k.tenants, from, to)
	}
}

// find returns the index of the message with the given number, and true. If there is no such message, it
// returns the index of the first message with a higher number, and false.
func (k *chunk) find(number uint64) (i int, ok bool) {
	left := k.numbers[k.gone:]
	distance := number - k.number
	switch {
	case number < k.number, len(left) == 0:
		return 0, false
	case distance > math.MaxUint16:
		return len(left), false
	}
	if i := int(uint16(distance) - left[0]); i < len(left) && left[i] == uint16(distance) {
		return i, true // Usually the numbers have no gaps.
	}
	return slices.BinarySearch(left, uint16(distance))
}

func (k *chunk) at(i int) (uint64, message) {
	i += k.gone
	atMs := k.createdAtMs + int64(k.createdAfterMs[i])
	x := message{payload: payloadLayout{bytes: k.payloads[i][0], sum: k.payloads[i][1]}, createdAtMs: atMs, dueMs: atMs, state: StateVisible}
	if k.saved != nil {
		x.payload.saved = k.saved[i]
	}
	if k.groups != nil {
		x.group = k.groups[i]
	}
	if k.tenants != nil {
		x.tenant = k.tenants[i]
	}
	if k.dated {
		x.firstVisibleMs = atMs
	}
	return k.number + uint64(k.numbers[i]), x
}

// ascend yields the messages in order, starting at the given message number. It reports false if yield
// stopped the iteration.
func (k *chunk) ascend(from uint64, yield func(uint64, message) bool) bool {
	for i, _ := k.find(from); i < k.len(); i++ {
		if !yield(k.at(i)) {
			return false
		}
	}
	return true
}
