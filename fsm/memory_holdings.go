package fsm

import (
	"fmt"
	"strings"
)

// This file only measures the state. The leader decides what a full cluster accepts, because budgets differ between nodes.

// The kinds of a [Holder].
const (
	HolderQueue   = "queue"
	HolderTopic   = "topic"
	HolderChannel = "channel"
)

// Holder names a queue, a topic or a channel. A channel has no spool.
type Holder struct{ Kind, Spool, Name string }

// String leaves out the spool, as in "queue orders".
func (h Holder) String() string { return h.Kind + " " + h.Name }

// Holding is what one holder stores.
type Holding struct {
	Holder
	Messages, Results, Keys, DataBytes uint64

	// These are estimates of what it takes on each node. Payloads count only as disk space, because they move there.
	Memory, Disk int64
	KeyMemory    int64 // the part of Memory that is deduplication keys
}

// Contents lists what the holder stores, as in "3 messages and 1 deduplication key".
func (h *Holding) Contents() string {
	var parts []string
	for _, of := range [...]struct {
		count uint64
		unit  string
	}{{h.Messages, "message"}, {h.Results, "kept result"}, {h.Keys, "deduplication key"}, {h.DataBytes, "payload byte"}} {
		switch {
		case of.count == 1:
			parts = append(parts, "1 "+of.unit)
		case of.count > 1:
			parts = append(parts, fmt.Sprintf("%d %ss", of.count, of.unit))
		}
	}
	switch last := len(parts) - 1; last {
	case -1:
		return "nothing"
	case 0:
		return parts[0]
	default:
		return strings.Join(parts[:last], ", ") + " and " + parts[last]
	}
}

// These sizes are typical ones, unlike those of [Command.Footprint], which err on the high side.
const (
	heldMessageBytes = 72
	heldGroupBytes   = 130
	heldResultBytes  = 110
	heldQueueBytes   = 7 << 10
	heldReceiptBytes = 40
)

func (m *Machine) holdingOf(q *queue) Holding {
	used := q.usage()
	h := Holding{
		Holder: Holder{HolderQueue, q.spool, q.name}, Messages: used.messages - used.finished, Results: used.finished,
		Keys: used.keys, DataBytes: used.dataBytes, KeyMemory: int64(used.keys) * queueKeyBytes,
	}
	if q.topic != nil {
		h.Kind = HolderTopic
	}
	records := q.messages.len()*heldMessageBytes + int(used.finished)*heldResultBytes + q.reasons.Len()*reasonBytes + q.origins.Bytes() + q.copies.Bytes()
	order := q.groups.members.count*groupedBytes + q.groups.len()*heldGroupBytes + q.prioritized*rankedBytes + q.tenants.messages*namedBytes + q.tenants.len()*tenantRowBytes
	h.Memory = int64(records+order) + h.KeyMemory

	own := q.payloadSizes()
	payloads := own.InMemory + own.Placed
	if q.copies.Len() > 0 { // A shared payload counts for each queue that keeps it from being deleted.
		payloads = min(used.dataBytes, payloads+m.shared.size.InMemory+m.shared.size.Placed)
	}
	h.Disk = int64(payloads) + q.recordBytes()
	return h
}

func (ch *channel) holding(name string) Holding {
	keys, bytes := ch.claims.byKey.Len(), ch.claims.bytes()
	return Holding{Holder: Holder{Kind: HolderChannel, Name: name}, Keys: uint64(keys), Memory: bytes, KeyMemory: bytes, Disk: int64(keys) * savedKeyBytes}
}

// Holdings calls visit for every queue, topic and channel.
func (m *Machine) Holdings(visit func(Holding)) {
	m.queues.Scan(func(_ uint64, q *queue) bool {
		visit(m.holdingOf(q))
		return true
	})
	m.channels.Scan(func(name string, ch *channel) bool {
		visit(ch.holding(name))
		return true
	})
}

// Overhead is the memory that belongs to no holder.
type Overhead struct {
	Queues   int64 // what the queues and topics would take if they were empty
	Receipts int64 // see [receipts]
}

// Overhead estimates the memory that belongs to no holder.
func (m *Machine) Overhead() Overhead {
	o := Overhead{Receipts: int64(m.receipts.claims.len()+m.receipts.sent.Len()) * heldReceiptBytes}
	for i := range m.receipts.periods {
		o.Receipts += int64(m.receipts.periods[i].runs.Bytes())
	}
	m.queues.Scan(func(_ uint64, q *queue) bool {
		o.Queues += int64(heldQueueBytes + len(q.metadata.Text))
		return true
	})
	return o
}

// Recipients returns the holders to which a command would add a message, a result or a deduplication key. Those that
// would remember its keys come first. A holder may appear more than once.
func (m *Machine) Recipients(nowMs int64, c *Command) (all []Holding) {
	nowMs = max(nowMs, m.nowMs)
	if ch, ok := m.channels.Get(c.Name); ok && c.claimsKey() {
		all = append(all, ch.holding(c.Name))
	}
	q, ok := m.recipient(c, nowMs)
	if !ok {
		return all
	}
	all = append(all, m.holdingOf(q))
	if q.topic == nil {
		return all
	}
	for i := range q.topic.subscriptions {
		s := &q.topic.subscriptions[i]
		if target := m.target(q, s, nowMs); target != nil && c.reaches(s) {
			all = append(all, m.holdingOf(target))
		}
	}
	return all
}

// recipient returns the queue or topic to which a command would add.
func (m *Machine) recipient(c *Command, nowMs int64) (*queue, bool) {
	switch {
	case c.hasOutput(), c.Op == OpAckMany:
		return m.queues.Get(c.Token.Queue)
	case c.Op == OpDeadLetter, c.Op == OpWork:
		if from, ok := m.peek(c.Spool, c.Queue, nowMs); ok {
			return m.peek(c.Spool, from.nextTarget(c.Op, nowMs), nowMs)
		}
		return nil, false
	case c.SendsMessages(), c.Op == OpAckAndSend:
		return m.peekDestination(c, nowMs)
	}
	return nil, false
}

// reaches reports whether a subscription's filter lets any message of a publish through.
func (c *Command) reaches(s *subscription) bool {
	sends := c.Sends()
	for i := range sends {
		if !sends[i].excludes(s) {
			return true
		}
	}
	return len(sends) == 0 && !c.excludes(s)
}

// SendsMessages reports whether the command brings new messages into the cluster.
func (c *Command) SendsMessages() bool {
	switch c.Op {
	case OpSend, OpSendInOrder, OpSendMany, OpClaimAndSend, OpMarkAndSend:
		return true
	}
	return false
}

// Outflow estimates what an ack-and-send or a move would pass on to its [Machine.Recipients], as a holding of the
// queue that it leaves. It reports false if that is nothing, as when an ack-and-send is repeated.
func (m *Machine) Outflow(nowMs int64, c *Command) (Holding, bool) {
	nowMs = max(nowMs, m.nowMs)
	switch c.Op {
	case OpAckAndSend:
		if q, ok := m.queues.Get(c.Token.Queue); ok && q.messages.has(c.Token.Message) {
			return q.outflow(1, int64(c.DataBytes())), true
		}
	case OpDeadLetter, OpWork:
		if q, ok := m.peek(c.Spool, c.Queue, nowMs); ok && q.messages.len() > 0 {
			messages := int64(min(int(c.Count), q.messages.len(), q.mayMove(c.Op, nowMs)))
			return q.outflow(messages, messages*int64(q.dataBytes)/int64(q.messages.len())), messages > 0
		}
	}
	return Holding{}, false
}

func (q *queue) outflow(messages, dataBytes int64) Holding {
	return Holding{Holder: Holder{HolderQueue, q.spool, q.name}, Memory: messages * heldMessageBytes, Disk: dataBytes + messages*savedMessageBytes}
}

// mayMove returns the most messages that an OpDeadLetter or an OpWork can move now.
func (q *queue) mayMove(op Op, nowMs int64) int {
	if op == OpDeadLetter {
		return q.failures.Len() + q.exhausted.Len()
	}
	switch i := q.nextJob(nowMs); {
	case i < 0, q.jobs.all[i].Action != ActionMove:
		return 0
	case q.jobs.all[i].PerSecond > 0:
		return int(q.jobs.all[i].creditAt(nowMs) / messageCredit)
	}
	return q.messages.len()
}
