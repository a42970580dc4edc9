package fsm

import (
	"crypto/sha256"
	"encoding/binary"
)

const repeatWindowMs = RepeatWindowSeconds * 1000

// receipts remembers the repeatable settlements and the keyed receives of the last [RepeatWindowSeconds],
// so that the machine recognizes their retries. The record of one such request is called a receipt, and is
// identified by a fingerprint of the request. Receipts are stored outside the queues, because the last ack
// deletes a draining queue and the receipt for that ack must survive.
type receipts struct {
	claims  claims
	sent    tree[sentReceipt] // for each receipt of an OpAckAndSend, the id of the message that it appended
	content uint64            // sum of the digests of the entries in the sent tree

	// unpaid estimates how much receipts have grown the machine's memory, counted in receipts. A new receipt
	// adds one, unless it is for an ack or a discard, which frees a message. Each ack, discard or expired
	// receipt subtracts one, down to 0. [Machine.Ration] uses unpaid to limit new receipts while a node is
	// almost out of memory. It is not replicated, and begins at 0 after a restore.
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

// image returns a copy of r for a snapshot. Later changes to r do not affect the copy.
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

// receiptKey identifies a settlement by its encoding in the log. A different operation on the same lease
// therefore finds no receipt, and is rejected because the lease is stale. The key leaves out the trace
// context and the [Route], because they can differ between attempts. It also leaves out the failure
// reason, because the leader removes that text while the cluster is full.
func (c *Command) receiptKey() Fingerprint {
	request := *c
	request.Trace, request.Reason = TraceContext{}, ""
	request.Route = nil
	sum := sha256.Sum256(appendCommand(make([]byte, 0, 512), &request, 0))
	return Fingerprint(sum[:])
}

// receiptKey returns the key of the receipt for a receive from q with the given [Command.ReceiveKey].
func (q *queue) receiptKey(receiveKey Fingerprint) Fingerprint {
	b := append(make([]byte, 0, 32), byte(OpReceive))
	sum := sha256.Sum256(append(binary.BigEndian.AppendUint64(b, q.number), receiveKey[:]...))
	return Fingerprint(sum[:])
}
