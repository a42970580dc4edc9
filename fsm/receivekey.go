package fsm

import "iter"

// keyedLeases indexes the leases that were granted under a receive key. A client sends that key with a
// receive, so that a retry returns the same leases. An entry is removed when its lease ends. After that,
// only the machine's [receipts] show that the key was used.
type keyedLeases struct {
	byKey    tree[keyedLease]
	byNumber treeMap[uint64, keyedLease]
	content  uint64 // sum of the digests
}

type keyedLease struct {
	key      Fingerprint
	position uint32 // the index in the response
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
	return a.number < b.number // Positions can be equal if an expired key was reused before the machine removed its old, expired leases.
}

func newKeyedLeases() keyedLeases {
	return keyedLeases{byKey: newTree(lessKeyedLease), byNumber: newTreeMap[uint64, keyedLease]()}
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

// leasedUnder yields the messages with a live lease under a receive key, in the order in
// which they were granted.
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

// KnowsReceiveKey reports whether the machine remembers an earlier receive with this key at nowMs. A new
// receive with the key then repeats the earlier result, so it must be applied even if [Machine.Receivable]
// finds nothing.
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

// recordGrant remembers the leases of a receive under its key.
func (m *Machine) recordGrant(q *queue, key Fingerprint, granted []Delivery) {
	m.receipts.add(q.receiptKey(key), MessageID{}, m.nowMs)
	m.receipts.unpaid++
	for i := range granted {
		q.keyed.add(keyedLease{key, uint32(i), granted[i].ID.Message})
	}
}

// replay appends the live leases of a remembered receive key to dst.
func (q *queue) replay(dst []Delivery, key Fingerprint, nowMs int64) []Delivery {
	for number, x := range q.leasedUnder(key, nowMs) {
		dst = append(dst, q.delivery(number, &x))
	}
	return dst
}
