package fsm

import (
	"math/bits"

	"github.com/spoolraft/spoolraft/fsm/internal/table"
)

// touched holds those messages of a queue that have a priority, or have been delayed or received. The key of a row is the
// message's sequence number in the queue.
type touched struct {
	table.Table[messageRow, *Fingerprint]
}

// messageRow encodes a message and its number as a row of a [table.Table]. The encoding keeps each value small,
// or close to the same value in neighboring rows, so that the rows compress well.
type messageRow [table.MaxColumns]uint64

// since encodes the time atMs as its signed distance from the message's creation time. The distance is
// zigzag-encoded and then increased by one, so that the result 0 can stand for an atMs of 0.
func since(createdAtMs, atMs int64) uint64 {
	if atMs == 0 {
		return 0
	}
	d := atMs - createdAtMs
	return uint64(d<<1^d>>63) + 1
}

// timeSince reverses [since].
func timeSince(createdAtMs int64, v uint64) int64 {
	if v == 0 {
		return 0
	}
	return createdAtMs + (int64((v-1)>>1) ^ -int64((v-1)&1))
}

func (t *touched) put(number uint64, x *message) {
	state := uint64(x.tenant)<<4 | uint64(x.state)<<1
	if x.unlimitedRetries {
		state++
	}
	retries := uint64(x.retries)<<6 | uint64(x.suspicion)<<1
	if x.spared {
		retries |= 1 << 5
	}
	if x.sheltered {
		retries++
	}
	t.Set(&messageRow{
		number, uint64(bits.RotateLeft32(x.payload.bytes, 2)), uint64(x.payload.saved)<<32 | uint64(x.payload.sum), uint64(x.createdAtMs),
		since(x.createdAtMs, x.firstVisibleMs), since(x.createdAtMs, x.dueMs), since(x.createdAtMs, x.firstReceivedMs),
		x.change, uint64(x.backoffMs), uint64(x.moves), retries, uint64(x.priority)<<16 | uint64(x.leaseMaxRetries), state,
	}, x.group)
}

func (r *messageRow) message(group *Fingerprint) message {
	createdAtMs := int64(r[3])
	return message{
		payload: payloadLayout{bits.RotateLeft32(uint32(r[1]), -2), uint32(r[2]), uint32(r[2] >> 32)}, createdAtMs: createdAtMs, group: group,
		firstVisibleMs: timeSince(createdAtMs, r[4]), dueMs: timeSince(createdAtMs, r[5]), firstReceivedMs: timeSince(createdAtMs, r[6]),
		change: r[7], backoffMs: uint32(r[8]), moves: uint32(r[9]), retries: uint16(r[10] >> 6), leaseMaxRetries: uint16(r[11]),
		tenant: tenantID(r[12] >> 4), state: MessageState(r[12] >> 1 & 7), unlimitedRetries: r[12]&1 != 0,
		suspicion: uint8(r[10] >> 1 & 15), sheltered: r[10]&1 != 0, spared: r[10]>>5&1 != 0, priority: uint8(r[11] >> 16),
	}
}

func (t *touched) find(number uint64) (message, bool) {
	var r messageRow
	if group, ok := t.Get(table.Key{First: number}, &r); ok {
		return r.message(group), true
	}
	return message{}, false
}

// ascend yields the messages whose numbers are at least from, in number order.
func (t *touched) ascend(from uint64, yield func(uint64, message) bool) {
	var r messageRow
	for c := t.Seek(table.Key{First: from}); ; {
		if group, ok := c.Next(&r); !ok || !yield(r[0], r.message(group)) {
			return
		}
	}
}
