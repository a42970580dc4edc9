package fsm

import (
	"crypto/sha256"
	"encoding/binary"

	"github.com/spoolraft/spoolraft/fsm/internal/tree"
)

const repeatWindowMs = RepeatWindowSeconds * 1000

// receipts remembers the requests of the last [RepeatWindowSeconds] whose retries the machine must
// recognize. These are receives with an idempotency key, and commands that ended a lease and had
// [Command.Repeatable] set. The record of one such request is called a receipt, and is identified by a
// fingerprint of the request.
//
// Receipts are stored outside the queues. A draining queue is deleted when its last message is acked, and
// the receipt for that ack must survive.
type receipts struct {
	claims  dedupClaims
	sent    tree.Set[sentReceipt] // for each remembered OpAckAndSend, the id of the message that it appended
	content uint64                // sum of the digests of the entries in the sent tree

	// unpaid estimates how much receipts have grown the machine's memory, counted in receipts. A new receipt
	// adds one, unless it is for an ack or a discard, which frees a message. Each ack, discard or expired
	// receipt subtracts one, down to 0. [Machine.Ration] uses unpaid to limit new receipts while a node is
	// almost out of memory. The count is not replicated, and begins at 0 after a restore.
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
	return receipts{claims: newDedupClaims(), sent: tree.NewSet(func(a, b sentReceipt) bool { return string(a.key[:]) < string(b.key[:]) })}
}

// image returns a copy of r for a snapshot. Later changes to r do not affect the copy.
func (r *receipts) image() receipts {
	return receipts{r.claims.fork(true), r.sent.Copy(), r.content, r.unpaid}
}

// repay subtracts one from r.unpaid, which estimates how much memory receipts have added, counted in
// receipts. A receipt is a record by which the machine recognizes a retried request. repay is called when
// an ack or a discard frees a message, and when a receipt expires.
func (r *receipts) repay() { r.unpaid = max(r.unpaid-1, 0) }

func (r *receipts) add(key Fingerprint, sent MessageID, atMs int64) {
	r.claims.add(dedupClaim{key: key, atMs: atMs})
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

// sentBy returns the id of the message that was sent by the OpAckAndSend request with the given
// fingerprint. It returns the zero id if no such request is remembered.
func (r *receipts) sentBy(key Fingerprint) MessageID {
	s, _ := r.sent.Get(sentReceipt{key: key})
	return s.id
}

// nextDueMs returns when the oldest receipt expires, or never if there is none. A receipt is the record of
// a request, kept so that a retry of that request is recognized.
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

// settleOnce applies a command that ends a lease, such as an ack, and that the client may retry
// ([Command.Repeatable]). If the command succeeds, settleOnce remembers it in m.receipts, so that a retry
// returns CodeDuplicate and is not applied again.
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

// receiptKey returns the key under which the machine remembers a command that ends a lease, so that it can
// recognize a retry. The key is a hash of the command's encoding in the log. A different operation on the
// same lease therefore does not count as a retry, and is rejected because the lease is stale.
//
// The key leaves out the trace context and the [Route], because they can differ between attempts. It also
// leaves out the failure reason, because the leader removes that text while the cluster is full.
func (c *Command) receiptKey() Fingerprint {
	request := *c.Expanded() // Two nodes may compress the same payload differently.
	request.Trace, request.Reason = TraceContext{}, ""
	request.Route = nil
	sum := sha256.Sum256(appendCommand(make([]byte, 0, 512), &request, 0))
	return Fingerprint(sum[:])
}

// receiptKey returns the key under which the machine remembers a receive from q, so that it recognizes a
// retry. The receiveKey argument is the client's idempotency key for the receive; see
// [Command.ReceiveKey].
func (q *queue) receiptKey(receiveKey Fingerprint) Fingerprint {
	b := append(make([]byte, 0, 32), byte(OpReceive))
	sum := sha256.Sum256(append(binary.BigEndian.AppendUint64(b, q.number), receiveKey[:]...))
	return Fingerprint(sum[:])
}
