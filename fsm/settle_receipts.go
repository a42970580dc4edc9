package fsm

import (
	"crypto/sha256"
	"encoding/binary"

	"github.com/spoolraft/spoolraft/fsm/internal/tree"
)

const repeatWindowMs = RepeatWindowSeconds * 1000

// receipts remembers the requests of the last [RepeatWindowSeconds] whose retries the machine must
// recognize. These are receives with an idempotency key, and commands that ended a lease and had
// [Command.Repeatable] set. The record of one such request is called a receipt. That of a receive is identified by a
// fingerprint, and so is that of a settlement before log version [ReceiptRuns]. Later ones are part of a [ReceiptRun].
//
// Receipts are stored outside the queues. A draining queue is deleted when its last message is acked, and
// the receipt for that ack must survive.
type receipts struct {
	periods receiptPeriods
	claims  dedupClaims
	sent    tree.Set[sentReceipt] // for each OpAckAndSend in claims, the id of the message that it appended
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

// image returns a copy of r for a snapshot. Later changes to r do not affect the copy, because r goes on in the
// given copy-on-write epoch.
func (r *receipts) image(epoch uint64) receipts {
	return receipts{r.periods.image(epoch), r.claims.fork(true), r.sent.Copy(), r.content, r.unpaid}
}

func (r *receipts) digest() uint64 { return r.periods.digest() + r.claims.content + r.content }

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

// restamp restarts the window at toMs for every receipt that was made at fromMs or later.
func (r *receipts) restamp(fromMs, toMs int64) {
	r.periods.restamp(fromMs, toMs)
	r.claims.restamp(fromMs, toMs)
}

// nextDueMs returns when the oldest receipt expires, or never if there is none.
func (r *receipts) nextDueMs() int64 { return min(r.periods.nextDueMs(), r.claimDueMs()) }

func (r *receipts) claimDueMs() int64 {
	if r.claims.len() == 0 {
		return never
	}
	return r.claims.oldestMs + repeatWindowMs
}

// sweep forgets the expired periods, and at most limit other expired receipts.
func (r *receipts) sweep(nowMs int64, limit int) {
	expired := r.periods.sweep(nowMs)
	r.unpaid = max(r.unpaid-expired, 0)
	for ; limit > 0 && r.claimDueMs() <= nowMs; limit-- {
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
	sent, repeats := m.findReceipt(c, m.nowMs)
	if repeats {
		return Result{Code: CodeDuplicate, ID: sent}
	}
	r := m.settle(sp, c)
	if r.Code == CodeOK {
		m.addReceipt(c, r.ID)
	}
	return r
}

// findReceipt reports whether c repeats a settlement that has a receipt, and returns the message that it has sent.
func (m *Machine) findReceipt(c *Command, nowMs int64) (sent MessageID, found bool) {
	if m.isUnmoved(c.Token) {
		return MessageID{}, false // Every settlement moves its message on, so a first attempt needs no search.
	}
	sent, found = m.receipts.periods.find(c.receipt(), nowMs)
	if found {
		return sent, true
	}
	key := c.receiptKey()
	return m.receipts.sentBy(key), m.receipts.has(key, nowMs)
}

// isUnmoved reports whether a token's message is stored, and in the state for which the token was issued.
func (m *Machine) isUnmoved(t Token) bool {
	q, ok := m.queues.Get(t.Queue)
	if !ok {
		return false
	}
	x, ok := q.messages.get(t.Message)
	return ok && x.moves == t.Moves
}

// addReceipt remembers that the settlement c has succeeded.
func (m *Machine) addReceipt(c *Command, sent MessageID) {
	if !c.removes() {
		m.receipts.unpaid++
	}
	if m.rules < ReceiptRuns {
		m.receipts.add(c.receiptKey(), sent, m.nowMs)
		return
	}
	r := c.receipt()
	r.Sent = sent
	m.receipts.periods.add(r, m.nowMs, m.epoch)
}

// receiptKey returns the key under which the machine remembers a command that ends a lease, so that it can
// recognize a retry. The key is a hash of the command's encoding in the log. A different operation on the
// same lease therefore does not count as a retry, and is rejected because the lease is stale.
//
// The key leaves out the trace context and the [Route], because they can differ between attempts. It also
// leaves out the failure reason, because the leader removes that text while the cluster is full.
func (c *Command) receiptKey() Fingerprint { return c.receiptKeyFor(c.Token.Message) }

// receiptKeyFor returns the [Command.receiptKey] that c would have with another message number.
func (c *Command) receiptKeyFor(message uint64) Fingerprint {
	request := *c.Expanded() // Two nodes may compress the same payload differently.
	request.Token.Message = message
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
