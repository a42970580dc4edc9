package fsm

import (
	"crypto/sha256"
	"encoding/binary"
)

const repeatWindowMs = RepeatWindowSeconds * 1000

// receipts remembers the repeatable settlements and the keyed receives of the last
// [RepeatWindowSeconds], each by a fingerprint of the request. They belong to no queue, because
// the last ack removes a draining queue.
type receipts struct {
	claims  claims
	sent    tree[sentReceipt] // the messages that ack-and-sends appended
	content uint64            // sum of the digests of sent

	// unpaid is the number of receipts that were added, minus one for each ack, discard or expiry that has freed
	// memory since. Only [Machine.Ration] reads it. It is not replicated, and begins at 0 after a restore.
	unpaid int
}

type sentReceipt struct {
	key Fingerprint
	id  MessageID
}

func (s sentReceipt) digest() uint64 {
	return uint64(digest(12).fingerprint(&s.key).word(s.id.Queue).word(s.id.Message))
}

func newReceipts() receipts {
	return receipts{claims: newClaims(), sent: newTree(func(a, b sentReceipt) bool { return string(a.key[:]) < string(b.key[:]) })}
}

// image returns a copy to be saved, which stays as it is while r changes.
func (r *receipts) image() receipts {
	return receipts{r.claims.fork(true), r.sent.Copy(), r.content, r.unpaid}
}

// repay records that the memory for one receipt was freed.
func (r *receipts) repay() { r.unpaid = max(r.unpaid-1, 0) }

func (r *receipts) add(key Fingerprint, sent MessageID, atMs int64) {
	r.claims.add(claim{key: key, atMs: atMs})
	if sent != (MessageID{}) {
		s := sentReceipt{key, sent}
		r.sent.Set(s)
		r.content += s.digest()
	}
}

func (r *receipts) has(key Fingerprint, nowMs int64) bool {
	c, ok := r.claims.get(key)
	return ok && nowMs < c.atMs+repeatWindowMs
}

// sentBy returns the message that a settlement appended, or the zero id.
func (r *receipts) sentBy(key Fingerprint) MessageID {
	s, _ := r.sent.Get(sentReceipt{key: key})
	return s.id
}

// nextDueMs returns when the oldest receipt expires, or never.
func (r *receipts) nextDueMs() int64 {
	if r.claims.len() == 0 {
		return never
	}
	return r.claims.oldestMs + repeatWindowMs
}

// sweep forgets at most limit expired receipts.
func (r *receipts) sweep(nowMs int64, limit int) {
	for ; limit > 0 && r.nextDueMs() <= nowMs; limit-- {
		r.repay()
		if s, ok := r.sent.Delete(sentReceipt{key: r.claims.pop().key}); ok {
			r.content -= s.digest()
		}
	}
}

// settleOnce applies a repeatable settlement, unless it has a receipt already.
func (m *Machine) settleOnce(sp *spool, c *Command) Result {
	key := c.receiptKey()
	if m.receipts.has(key, m.nowMs) {
		return Result{Code: CodeDuplicate, ID: m.receipts.sentBy(key)}
	}
	r := m.settle(sp, c)
	if r.Code == CodeOK {
		m.receipts.add(key, r.ID, m.nowMs)
		if !c.removes() {
			m.receipts.unpaid++
		}
	}
	return r
}

// receiptKey identifies a settlement by its encoding in the log. A different operation on
// the same lease finds no receipt, and so learns that the lease is stale. The trace context
// and the route can differ between attempts, and a leader may omit the reason, so these are left out.
func (c *Command) receiptKey() Fingerprint {
	request := *c
	request.Trace, request.Reason = TraceContext{}, ""
	request.Route = nil
	sum := sha256.Sum256(appendCommand(make([]byte, 0, 512), &request, 0))
	return Fingerprint(sum[:])
}

// receiptKey identifies a receive key of this queue among all receipts.
func (q *queue) receiptKey(receiveKey Fingerprint) Fingerprint {
	b := append(make([]byte, 0, 32), byte(OpReceive))
	sum := sha256.Sum256(append(binary.BigEndian.AppendUint64(b, q.number), receiveKey[:]...))
	return Fingerprint(sum[:])
}
