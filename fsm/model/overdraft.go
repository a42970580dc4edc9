package model

import (
	"slices"

	"github.com/spoolraft/spoolraft/fsm"
)

// overdraws reports whether a command that acks a message is exempt from the quotas of messages and bytes, of which the
// spool would then hold the given amounts.
func (m *Model) overdraws(c *fsm.Command, acked *message, messages, dataBytes uint64) bool {
	if m.rules < 32 || acked == nil || len(m.topics) == 0 {
		return false
	}
	beyondMargin := func(quota, amount uint64) uint64 {
		if quota == 0 || amount <= quota {
			return 0
		}
		return amount - quota - min(amount-quota, quota/100)
	}
	size, copies, queues := uint64(len(c.Payload)+c.Envelope.Len()), m.copies(c), uint64(len(m.queues))
	messagesBefore, bytesBefore := messages+1-copies, dataBytes+uint64(acked.size())-copies*size
	deepens := m.quotas.MaxMessages > 0 && messages > max(m.quotas.MaxMessages, messagesBefore) ||
		m.quotas.MaxDataBytes > 0 && dataBytes > max(m.quotas.MaxDataBytes, bytesBefore)
	staysInItsQueue := c.Topic == "" && slices.Contains(m.queueNamed(c.Queue).messages, acked)
	switch {
	case c.Topic == "" && !deepens && (acked.publication == nil || staysInItsQueue):
		return true
	case deepens && c.Topic == "",
		messages > messagesBefore && beyondMargin(m.quotas.MaxMessages, messages) > queues*32,
		dataBytes > bytesBefore && beyondMargin(m.quotas.MaxDataBytes, dataBytes) > queues*max(2<<20, 2*size):
		return false
	case beyondMargin(m.quotas.MaxMessages, messagesBefore)+beyondMargin(m.quotas.MaxDataBytes, bytesBefore) == 0:
		return true
	case c.Topic == "":
		return !m.queueNamed(c.Queue).isLong()
	}
	return !slices.ContainsFunc(m.topicNamed(c.Topic).subscriptions, func(s fsm.SubscriptionRecord) bool {
		return !slices.Contains(routeOf(c).Excluded, s.Number) && m.receiver(s) != "" && m.queueNamed(m.receiver(s)).isLong()
	})
}

func (q *queue) isLong() bool {
	unfinished, bytes := 0, 0
	for _, msg := range q.messages {
		if bytes += msg.size(); msg.state != fsm.StateFailed {
			unfinished++
		}
	}
	return unfinished >= 32 || unfinished > 0 && bytes >= 1<<20
}
