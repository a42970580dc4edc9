package fsm

// A consumer that publishes its result needs more room than its ack frees, and in a full spool, producers take any room
// first. So consumers get an overdraft on the quotas of messages and bytes. All of them share a margin. Beyond it, each
// queue still accepts messages while it is short, so that an early stage cannot take the room that a later one needs.
// DESIGN.md gives the argument. These numbers are rules of the log.
const (
	marginDivisor = 100 // The margin is 1% of a quota.
	shortMessages = 32
	shortBytes    = 1 << 20
)

// mayOverdraw reports whether c may store its copies in the queue or topic to, although they exceed the quota of
// messages or bytes. The spool must have no overdue expiries.
func (m *Machine) mayOverdraw(sp *spool, to *queue, c *Command, copies uint64, less freed) bool {
	if m.rules < Overdrafts || c.Op != OpAckAndSend || sp.topics.Len() == 0 {
		return false
	}
	size, queues := uint64(c.sentBytes()), uint64(sp.queues.Len())
	after := usage{messages: sp.messages - less.messages + copies, dataBytes: sp.dataBytes - less.dataBytes + copies*size}

	// A send to one queue never causes an overdraft, but it may pass a message on during one.
	addsExcessBytes := size > less.dataBytes && !within(sp.caps.MaxDataBytes, after.dataBytes)
	if to.topic == nil && addsExcessBytes {
		return false
	}
	// Copies that fail leave their queue short, so only this ceiling limits them.
	ceiling := usage{messages: queues * shortMessages, dataBytes: queues * 2 * max(shortBytes, size)}
	belowCeiling := sp.withinMargin(after, ceiling)
	marginIsLeft := sp.withinMargin(sp.usage, usage{})
	return belowCeiling && (marginIsLeft || m.targetsAreShort(to, c))
}

// withinMargin reports whether u exceeds the quotas of messages and bytes by at most the margin plus extra.
func (sp *spool) withinMargin(u, extra usage) bool {
	fits := func(quota, amount, extra uint64) bool {
		return within(quota, amount) || amount-quota <= quota/marginDivisor+extra
	}
	return fits(sp.caps.MaxMessages, u.messages, extra.messages) && fits(sp.caps.MaxDataBytes, u.dataBytes, extra.dataBytes)
}

// targetsAreShort reports whether every queue that would get the command's message is short.
func (m *Machine) targetsAreShort(to *queue, c *Command) bool {
	if to.topic == nil {
		return to.isShort()
	}
	for i := range to.topic.subscriptions {
		s := &to.topic.subscriptions[i]
		if q := m.target(to, s, m.nowMs); q != nil && !c.excludes(s) && !q.isShort() {
			return false
		}
	}
	return true
}

// isShort reports whether the queue's consumers have little left to do. They cannot remove failed messages, so
// those alone never make a queue long.
func (q *queue) isShort() bool {
	unfinished := q.messages.len() - q.messages.failed.Len()
	return unfinished == 0 || unfinished < shortMessages && q.dataBytes < shortBytes
}
