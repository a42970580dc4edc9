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
	used := sp.usageFor(c)
	messages := amount{sp.quotas.MaxMessages, used.messages, used.messages - less.messages + copies}
	bytes := amount{sp.quotas.MaxDataBytes, used.dataBytes, used.dataBytes - less.dataBytes + copies*size}

	// Only a publish may deepen the overdraft. Copies that fail leave their queue short, so they need a ceiling too.
	deepens := messages.risesBeyond(0) || bytes.risesBeyond(0)
	passesCeiling := messages.risesBeyond(messages.margin()+queues*shortMessages) || bytes.risesBeyond(bytes.margin()+queues*2*max(shortBytes, size))
	if deepens && to.topic == nil || passesCeiling {
		return false
	}

	// Moving a copy out of its subscriber lets the publisher add another, so it must wait for room as the publisher does.
	from, _ := m.queues.Get(c.Token.Queue)
	_, isCopy := from.copyOf(c.Token.Message)
	needsRoom := to.topic != nil || isCopy && to.number != from.number
	marginIsLeft := messages.hasMarginLeft() && bytes.hasMarginLeft()
	return !needsRoom || marginIsLeft || m.targetsAreShort(to, c)
}

// amount is a spool's number of messages or bytes, before and after a command.
type amount struct{ quota, before, after uint64 }

func (a amount) margin() uint64 { return a.quota / marginDivisor }

func (a amount) hasMarginLeft() bool { return a.excess(a.before) <= a.margin() }

// risesBeyond reports whether the command raises the amount to more than extra above its quota.
func (a amount) risesBeyond(extra uint64) bool {
	return a.after > a.before && a.excess(a.after) > extra
}

func (a amount) excess(used uint64) uint64 {
	if within(a.quota, used) {
		return 0
	}
	return used - a.quota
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
