package model

import (
	"slices"

	"github.com/spoolraft/spoolraft/fsm"
)

func routeOf(c *fsm.Command) fsm.Route {
	if c.Route == nil {
		return fsm.Route{}
	}
	return *c.Route
}

// wellFormedDestination reports whether a command that stores a message has a valid destination. The
// command must name either a queue or a topic. For a topic, the lists in its route must be sorted and have
// no duplicates.
func wellFormedDestination(c *fsm.Command) bool {
	if c.Topic == "" {
		return name.MatchString(c.Queue)
	}
	route := routeOf(c)
	var delayed []string
	for _, d := range route.Delays {
		if delayed = append(delayed, d.Queue); !name.MatchString(d.Queue) || d.Seconds > 604_800 {
			return false
		}
	}
	return c.Queue == "" && topicName.MatchString(c.Topic) && (len(route.Excluded) == 0 || route.Filters != fsm.FilterVersion{}) &&
		slices.IsSorted(route.Excluded) && len(slices.Compact(slices.Clone(route.Excluded))) == len(route.Excluded) &&
		slices.IsSorted(delayed) && len(slices.Compact(delayed)) == len(route.Delays)
}

// stale reports whether the command has an [fsm.Route] that was computed before the topic's filters last
// changed. For an OpSendInOrder, it checks the route of each send.
func (m *Model) stale(c *fsm.Command) bool {
	t := m.topicNamed(c.Topic)
	switch {
	case t == nil, c.Op >= fsm.OpCreateTopic && c.Op <= fsm.OpUnsubscribe:
		return false
	case c.Op == fsm.OpSendInOrder:
		return slices.ContainsFunc(c.Sends(), func(item fsm.Command) bool { return m.stale(&item) })
	}
	return routeOf(c).Filters != t.filters()
}

// destination returns the queue or topic that a send addresses. If that does not exist, it returns nil and
// the code for the rejection.
func (m *Model) destination(c *fsm.Command) (*queue, fsm.Code) {
	if c.Topic == "" {
		return m.queueNamed(c.Queue), fsm.CodeQueueNotFound
	}
	if t := m.topicNamed(c.Topic); t != nil {
		return &t.queue, fsm.CodeOK
	}
	return nil, fsm.CodeTopicNotFound
}

// copies returns how many messages the send c would store: one for a queue, or one for each
// subscription with a receiver that the send does not exclude. The queue or topic must exist.
func (m *Model) copies(c *fsm.Command) (n uint64) {
	if c.Topic == "" {
		return 1
	}
	for _, s := range m.topicNamed(c.Topic).subscriptions {
		if !slices.Contains(routeOf(c).Excluded, s.Number) && m.receiver(s) != "" {
			n++
		}
	}
	return n
}

// checkCopies checks the copies that a publish would store. It rejects the publish if they are too large
// together, if a topic without metadata has no subscription with a receiver, or if the topic requires a match and no subscription matches.
func (m *Model) checkCopies(c *fsm.Command) fsm.Result {
	switch {
	case c.Topic == "":
	case m.rules >= 34 && m.topicNamed(c.Topic).metadata.Revision == 0 && m.copies(&fsm.Command{Topic: c.Topic}) == 0:
		return refuse(fsm.CodeNoSubscription)
	case m.copies(c) == 0 && m.topicNamed(c.Topic).requireMatch:
		return refuse(fsm.CodeNoSubscription)
	case m.copies(c)*uint64(len(c.Payload)+c.Envelope.Len()) > 32<<20:
		return fsm.Result{Code: fsm.CodeCopiesTooLarge, Max: 32 << 20}
	}
	return fsm.Result{}
}

// publish stores a copy of an accepted message in each target queue. The copies have no deduplication key,
// because the topic remembers the key.
func (m *Model) publish(c *fsm.Command) fsm.Result {
	t := m.topicNamed(c.Topic)
	t.messagesMade++
	r := fsm.Result{ID: fsm.MessageID{Queue: t.number, Message: t.messagesMade}}
	for i := range t.subscriptions {
		switch s := &t.subscriptions[i]; {
		case slices.Contains(routeOf(c).Excluded, s.Number):
			s.Filtered++
		case m.receiver(*s) == "":
			s.Skipped++
			t.forgottenTo = t.messagesMade
		case m.receiver(*s) != s.Queue:
			s.DeadLettered++
			r.Targets = append(r.Targets, m.addCopy(c, s, r.ID))
		default:
			s.Copied++
			r.Targets = append(r.Targets, m.addCopy(c, s, r.ID))
		}
	}
	if len(r.Targets) == 0 {
		t.unrouted++
	}
	if c.Keyed {
		t.claims = append(t.claims, claim{key: c.Key, message: t.messagesMade, atMs: m.nowMs, scoped: scoped(c), group: c.Envelope.Group()})
	}
	return r
}

// addCopy stores a copy of a published message in a subscription's queue, and returns the number of that
// queue.
func (m *Model) addCopy(c *fsm.Command, s *fsm.SubscriptionRecord, id fsm.MessageID) uint64 {
	send, q, offset := *c, m.queueNamed(m.receiver(*s)), m.secret.IDOffset()
	send.Topic, send.Keyed = "", false
	for _, d := range routeOf(c).Delays {
		if d.Queue == s.Queue {
			send.DelaySeconds = d.Seconds
		}
	}
	msg := m.store(q, &send)
	msg.publication = &fsm.Publication{
		Topic: c.Topic, ID: id, SNSEnvelope: s.SNSEnvelope, AtMs: m.nowMs,
		StableID: fsm.StableID{Queue: offset.Queue + id.Queue, Message: offset.Message + id.Message},
	}
	if s.SNSEnvelope && m.rules >= 29 {
		msg.publication.Subscription = s.Number
	}
	if s.Unordered && msg.group != "" {
		msg.group, msg.publication.Ungrouped = "", true
	}
	if q.name != s.Queue {
		msg.origin = &fsm.Origin{Queue: s.Queue, FailedAtMs: m.nowMs, Reason: fsm.ReasonUndelivered}
	}
	m.arrive(q, msg)
	return q.number
}
