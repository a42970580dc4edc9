package fsm

import (
	"math"
	"slices"
)

const (
	chunkMessages = 256 // With this many, the columns match the allocator's size classes.
	minCapacity   = 4
)

// chunk stores messages in columns, as offsets from its first message. The index i in its
// methods counts from the first remaining message.
type chunk struct {
	epoch          uint64 // an image may share a chunk of an earlier epoch; see Machine.own
	number         uint64 // the number from which the offsets in the numbers column count
	createdAtMs    int64  // the time from which the offsets in createdAfterMs count
	dated          bool   // whether the messages have a firstVisibleMs
	gone           int    // how many messages at the front have been removed
	payloads       []stored
	numbers        []uint16
	createdAfterMs []uint32
	groups         []*Fingerprint // nil in a chunk of ungrouped messages
	tenants        []tenantID     // nil in a chunk of the unnamed tenant's messages
}

// noChunk is the empty chunk that all queues share. Its epoch is that of no machine, so it is always copied
// instead of changed.
var noChunk = new(chunk)

func (k *chunk) len() int { return len(k.numbers) - k.gone }

// takes reports whether the message can be appended to the chunk.
func (k *chunk) takes(number uint64, x *message) bool {
	return k.len() == 0 || k.len() < chunkMessages && number-k.number <= math.MaxUint16 &&
		x.createdAtMs-k.createdAtMs <= math.MaxUint32 && (x.firstVisibleMs != 0) == k.dated
}

// push appends a message. The chunk must accept it (see takes) and have spare capacity.
func (k *chunk) push(number uint64, x *message) {
	if k.len() == 0 {
		k.number, k.createdAtMs, k.dated = number, x.createdAtMs, x.firstVisibleMs != 0
	}
	k.payloads = append(k.payloads, x.payload)
	k.numbers = append(k.numbers, uint16(number-k.number))
	k.createdAfterMs = append(k.createdAfterMs, uint32(x.createdAtMs-k.createdAtMs))
	if x.group != nil {
		k.groups = append(slices.Grow(k.groups, cap(k.numbers)-len(k.groups)), x.group)
	}
	if x.tenant != 0 {
		k.tenants = append(slices.Grow(k.tenants, cap(k.numbers)-len(k.tenants)), x.tenant)
	}
}

// withCapacity returns a chunk of the given epoch with capacity for another message. That is k
// itself if possible, and otherwise a copy.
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
	c.payloads = append(make([]stored, 0, room), k.payloads[k.gone:]...)
	c.numbers = append(make([]uint16, 0, room), k.numbers[k.gone:]...)
	c.createdAfterMs = append(make([]uint32, 0, room), k.createdAfterMs[k.gone:]...)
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
		k.payloads[i] = stored{} // Clear the removed entry.
		k.gone++
	default:
		k.cut(i, i+1)
	}
}

// cut removes a range from the columns.
func (k *chunk) cut(from, to int) {
	k.payloads = slices.Delete(k.payloads, from, to)
	k.numbers = slices.Delete(k.numbers, from, to)
	k.createdAfterMs = slices.Delete(k.createdAfterMs, from, to)
	if k.groups != nil {
		k.groups = slices.Delete(k.groups, from, to)
	}
	if k.tenants != nil {
		k.tenants = slices.Delete(k.tenants, from, to)
	}
}

// find returns the index of a number, or of the next higher one.
func (k *chunk) find(number uint64) (i int, ok bool) {
	left := k.numbers[k.gone:]
	switch distance := number - k.number; {
	case number < k.number, len(left) == 0:
		return 0, false
	case distance > math.MaxUint16:
		return len(left), false
	case left[0] == uint16(distance):
		return 0, true // the usual case
	default:
		return slices.BinarySearch(left, uint16(distance))
	}
}

func (k *chunk) at(i int) (uint64, message) {
	i += k.gone
	atMs := k.createdAtMs + int64(k.createdAfterMs[i])
	x := message{payload: k.payloads[i], createdAtMs: atMs, dueMs: atMs, state: StateVisible}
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

// ascend yields the messages from a number on. It reports whether it reached the end.
func (k *chunk) ascend(from uint64, yield func(uint64, message) bool) bool {
	for i, _ := k.find(from); i < k.len(); i++ {
		if !yield(k.at(i)) {
			return false
		}
	}
	return true
}
