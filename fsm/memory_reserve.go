package fsm

import "github.com/spoolraft/spoolraft/fsm/internal/table"

// These sizes are used to set aside memory for stored messages (see [Machine.Reserve]). A message needs
// more memory once it is received, delayed or failed. The machine cannot reject those changes for lack of
// memory, because that would stop the consumers that free memory. Each message is therefore counted at its
// largest size from the start. TestReserveCoversEveryState measures the sizes below.
const (
	chargedBytes   = 64 // the most memory that a message's metadata and index entries can need
	untouchedBytes = 14 // the size of a message's record and index entries before the message first changes
	groupedBytes   = 24 // extra for a message in an ordered group, whose removal leaves unused capacity in [untouched]
	namedBytes     = 24 // extra for a message with a tenant, which also has a row in the tenants' index
	rankedBytes    = 12 // extra for a message with a priority, which also has a row in a [ranking]
	tenantRowBytes = 80 // a tenant's record and its entries in the delivery order, without its name

	// A queue's tables are trees, and in a small queue their leaves stay mostly empty. To cover that unused
	// memory, each queue is charged queueBytes, plus startBytes for each of its first startMessages messages.
	queueBytes    = 3072
	startBytes    = 128
	startMessages = 16
)

// Reserve returns how many more bytes the stored messages may come to need through leases, retries, delays
// and failures. It is an estimate that may differ between nodes. A node counts the reserve as used memory.
func (m *Machine) Reserve() int64 { return m.reserve }

func (q *queue) reserve() int64 {
	all := &q.messages
	n := all.len()
	charged := n*chargedBytes + q.groups.members.count*groupedBytes + queueBytes + min(n, startMessages)*startBytes
	used := (n-all.others.Len())*untouchedBytes + all.others.Bytes() + all.ready.bytes() + all.queued.bytes() + all.failed.Bytes() +
		q.leases.Bytes() + q.late.Bytes() + q.pending.Bytes() + q.sheltered.Bytes() + q.exhausted.Bytes() + q.failures.Bytes() + q.failedKept.Bytes()
	if q.prioritized > 0 {
		charged += q.prioritized * rankedBytes
		used += q.ranked.Bytes()
	}
	if s := &q.tenants; s.len() > 0 {
		charged += s.messages*namedBytes + s.len()*tenantRowBytes
		used += all.namedReady.bytes() + s.bytes()
	}
	return int64(max(0, charged-used))
}

// These limits apply while a cluster is almost out of memory. They bound the new state that is not covered
// by the memory set aside for stored messages (see [Machine.Reserve]). One kind of such state is a
// receipt: the record of a receive, or of a request that ends a lease, which lets a client repeat that
// request safely (see [receipts]).
const (
	spareReceipts = 50_000
	// spareMessages is an allowance for a node that is almost out of memory, and is divided equally among the
	// queues. A queue's share limits each of these: the messages moved into it, the leases granted to receives
	// with an idempotency key, and the groups and tenants that OpAckAndSend adds.
	spareMessages = 10_000
	jobMessages   = 500 // While memory is short, a queue may have one bulk job, plus one per jobMessages messages.
)

// Ration returns how many messages a command may handle while a node is almost out of memory. If it
// returns 0, the command must wait.
//
// A node sets memory aside for each stored message, enough to lease, retry, delay or fail it (see
// [Machine.Reserve]). Commands that need no more than that are never limited. Examples are an ack, and a
// receive without an idempotency key.
//
// Some commands need further memory, for example to recognize a client's retry or to move a message to
// another queue. They get a small allowance, so that consumers can keep working until memory is free. For
// sends, see [Machine.Grows].
func (m *Machine) Ration(nowMs int64, c *Command) uint32 {
	return m.ration(nowMs, c, m.receipts.unpaid < spareReceipts)
}

// RationExceptReceipts returns how many messages a command may handle while a node is short of memory.
// Unlike [Machine.Ration], it does not limit the records that let clients repeat their requests safely
// ([receipts]).
//
// It is for a node that is short of memory only because it sets some aside for the stored messages to grow
// (see [Machine.Reserve]). That memory is still unused, and the records may borrow it, because they expire
// soon.
func (m *Machine) RationExceptReceipts(nowMs int64, c *Command) uint32 {
	return m.ration(nowMs, c, true)
}

func (m *Machine) ration(nowMs int64, c *Command, receiptFits bool) uint32 {
	nowMs = max(nowMs, m.nowMs)
	if c.options()&optRepeatable != 0 && !c.removes() && !receiptFits {
		if _, repeats := m.findReceipt(c, nowMs); !repeats {
			return 0
		}
	}
	// An ack-and-send can publish to a topic and so reach several queues, of which q is only one. The others
	// need no check here: [Machine.Grows] reports true for such a command, so a node that is short of memory
	// already rejects it.
	receivers, q := m.receivers(c, nowMs)
	if receivers == 0 {
		return MaxReceiveCount
	}
	switch c.Op {
	case OpReceive, OpReceiveMany:
		if c.ReceiveKey == (Fingerprint{}) || m.knowsReceiveKey(q, c.ReceiveKey, nowMs) {
			break
		}
		if !receiptFits {
			return 0
		}
		return m.spare(q.keyed.byNumber.Len())
	case OpAckAndSend:
		allowed := uint32(MaxReceiveCount)
		if c.Envelope.Group() != "" {
			allowed = m.spare(q.groups.len())
		}
		if c.Envelope.Tenant() != "" {
			allowed = min(allowed, m.spare(q.tenants.len()))
		}
		return allowed
	case OpDeadLetter, OpWork:
		// Moving a message to another queue needs memory to record where it came from (its [Origin]). A move can
		// also divide an ordered group, or a sequence of adjacent payloads (a [run]), between two queues. Each
		// queue then needs memory to track its part.
		if to, ok := m.peek(c.Spool, q.nextTarget(c.Op, nowMs), nowMs); ok && to != q {
			return m.spare(to.messages.len())
		}
	case OpOpenJob:
		n := len(q.jobs.all)
		addsJob := n < q.maxJobs() && q.jobs.find(c.Name) < 0 && q.replaceableJob(nowMs) < 0
		hasItsShare := n > q.messages.len()/jobMessages
		if addsJob && hasItsShare {
			return 0
		}
	}
	return MaxReceiveCount
}

// removes reports whether the command is an ack or a discard, which deletes its message. The machine
// remembers recent requests in order to recognize their retries (see [receipts]). A deletion frees about
// enough memory to remember two requests: this command, and the receive before it.
func (c *Command) removes() bool { return c.Op == OpAck || c.Op == OpDiscard }

// spare returns how many more items, such as moved messages, a queue may add while the node is almost out
// of memory. The allowance spareMessages is divided equally among the queues. The result is one queue's
// share minus the amount already used, or 0 if the share is used up.
func (m *Machine) spare(used int) uint32 {
	share := min(max(spareMessages/(m.queues.Len()-m.topicCount), 1), MaxReceiveCount)
	return uint32(max(share-used, 0))
}

// nextTarget returns the queue that an OpDeadLetter or OpWork would move its first message to,
// or "".
func (q *queue) nextTarget(op Op, nowMs int64) string {
	if op == OpDeadLetter {
		return q.settings.DeadLetterQueue
	}
	i := q.nextJob(nowMs)
	if i < 0 {
		return ""
	}
	j := &q.jobs.all[i]
	var r [8]uint64
	rest := q.origins.Seek(table.Key{First: j.Through + 1})
	if text, ok := rest.Next(&r); ok && j.ToOrigin {
		return text.queue
	}
	return j.To
}
