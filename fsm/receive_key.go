package fsm

import (
	"iter"

	"github.com/spoolraft/spoolraft/fsm/internal/tree"
)

// keyedLeases indexes the leases that were granted under a receive key, an idempotency key that a client
// sends with a receive so that a retry returns the same leases. A lease leaves the index when it ends.
// After that, only the machine's record of recent requests (see [receipts]) shows that the key was used.
type keyedLeases struct {
	byKey    tree.Set[keyedLease]
	byNumber tree.Map[uint64, keyedLease]
	content  uint64 // sum of the digests
}

type keyedLease struct {
	key      Fingerprint
	position uint32 // the lease's index among the messages that the receive returned
	number   uint64
}

func (l keyedLease) digest() uint64 {
	return uint64(digest(13).fingerprint(&l.key).word(uint64(l.position)).word(l.number))
}

func lessKeyedLease(a, b keyedLease) bool {
	switch {
	case a.key != b.key:
		return string(a.key[:]) < string(b.key[:])
	case a.position != b.position:
		return a.position < b.position
	}
	// Two leases can have the same key and position. That happens if a client reused a receive's expired
	// idempotency key before the machine removed that key's old, expired leases.
	return a.number < b.number
}

func newKeyedLeases() keyedLeases {
	return keyedLeases{byKey: tree.NewSet(lessKeyedLease), byNumber: tree.NewMap[uint64, keyedLease]()}
}

func (k *keyedLeases) fork() keyedLeases {
	return keyedLeases{k.byKey.Copy(), k.byNumber.Copy(), k.content}
}

func (k *keyedLeases) add(l keyedLease) {
	k.byKey.Set(l)
	k.byNumber.Set(l.number, l)
	k.content += l.digest()
}

func (k *keyedLeases) remove(number uint64) {
	if k.byNumber.Len() == 0 {
		return
	}
	if l, ok := k.byNumber.Delete(number); ok {
		k.byKey.Delete(l)
		k.content -= l.digest()
	}
}

// leasedUnder yields the messages whose live leases were granted to a receive with the given key, in the
// order in which the leases were granted. A client sends such a key so that a retried receive returns the
// same leases.
func (q *queue) leasedUnder(key Fingerprint, nowMs int64) iter.Seq2[uint64, message] {
	return func(yield func(uint64, message) bool) {
		q.keyed.byKey.Ascend(keyedLease{key: key}, func(l keyedLease) bool {
			if l.key != key {
				return false
			}
			x, _ := q.messages.get(l.number)
			return x.leaseOver(nowMs) || q.gone(x, nowMs) || yield(l.number, x)
		})
	}
}

// KnowsReceiveKey reports whether, at nowMs, the machine remembers an earlier receive with this
// [Command.ReceiveKey]. A new receive with the key then repeats the earlier result. The new receive must
// therefore be applied even if [Machine.Receivable] finds no message.
func (m *Machine) KnowsReceiveKey(spool, queue string, key Fingerprint, nowMs int64) bool {
	nowMs = max(nowMs, m.nowMs)
	q, ok := m.peek(spool, queue, nowMs)
	return ok && m.knowsReceiveKey(q, key, nowMs)
}

func (m *Machine) knowsReceiveKey(q *queue, key Fingerprint, nowMs int64) bool {
	if key == (Fingerprint{}) {
		return false
	}
	for range q.leasedUnder(key, nowMs) {
		return true
	}
	return m.receipts.has(q.receiptKey(key), nowMs)
}

// recordGrant remembers the leases that a receive granted. They are stored under the key that the client
// sent with the receive, so that a retry with the same key gets the same leases.
func (m *Machine) recordGrant(q *queue, key Fingerprint, granted []Delivery) {
	m.receipts.add(q.receiptKey(key), MessageID{}, m.nowMs)
	m.receipts.unpaid++
	for i := range granted {
		q.keyed.add(keyedLease{key, uint32(i), granted[i].ID.Message})
	}
}

// replay appends to dst a delivery for each live lease that an earlier receive with the given key
// obtained, so that a retry of that receive gets the same messages.
func (q *queue) replay(dst []Delivery, key Fingerprint, nowMs int64) []Delivery {
	for number, x := range q.leasedUnder(key, nowMs) {
		dst = append(dst, q.delivery(number, &x))
	}
	return dst
}
