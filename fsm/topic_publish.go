package fsm

import (
	"slices"
	"strings"
)

// MaxCopiesBytes limits the total size of the copies of one published message in all subscribed queues.
const MaxCopiesBytes = 32 << 20

// Route tells the machine which subscriptions of a topic get a message. The node that accepts the publish
// evaluates the filters. The machine therefore parses no JSON, and a bug fix in the matching code cannot
// make nodes diverge. A nil Route is equivalent to the zero value, which is the route for a topic without
// filters.
type Route struct {
	Filters  FilterVersion // the filters that were evaluated
	Excluded []uint64      // the numbers of the subscriptions whose filters do not match, in ascending order
	Delays   []QueueDelay  // sorted by queue
}

// FilterVersion identifies the filters of a topic at one time. It is zero if the topic has no filters.
type FilterVersion struct{ Topic, Revision uint64 }

// QueueDelay overrides [Command.DelaySeconds] for the copy of a published message that goes to one queue.
type QueueDelay struct {
	Queue   string
	Seconds uint32
}

// publishes reports whether the command sends to a topic.
func (c *Command) publishes() bool {
	return c.Topic != "" && (fieldsOf(c.Op)&sends == sends || c.Op == OpSendInOrder)
}

func (c *Command) route() Route {
	if c.Route == nil {
		return Route{}
	}
	return *c.Route
}

// Valid reports whether r is nil, or its lists of excluded subscriptions and of delays are sorted and
// within their limits.
func (r *Route) Valid() bool {
	if r == nil {
		return true
	}
	for i, number := range r.Excluded {
		if r.Filters == (FilterVersion{}) || i > 0 && number <= r.Excluded[i-1] {
			return false
		}
	}
	for i, d := range r.Delays {
		if !ValidName(d.Queue) || d.Seconds > MaxDelaySeconds || i > 0 && d.Queue <= r.Delays[i-1].Queue {
			return false
		}
	}
	return len(r.Excluded) <= MaxSubscriptions && len(r.Delays) <= MaxSubscriptions
}

func (c *Command) excludes(s *subscription) bool {
	_, found := slices.BinarySearch(c.route().Excluded, s.Number)
	return found
}

func (c *Command) delayFor(queue string) uint32 {
	delays := c.route().Delays
	if i, found := slices.BinarySearchFunc(delays, queue, func(d QueueDelay, queue string) int { return strings.Compare(d.Queue, queue) }); found {
		return delays[i].Seconds
	}
	return c.DelaySeconds
}

// Fanout returns the version of a topic's filters and the number of its subscriptions. Both are
// zero if the topic does not exist.
func (m *Machine) Fanout(spool, topic string) (filters FilterVersion, subscriptions int) {
	t, ok := m.peekTopic(spool, topic)
	if !ok {
		return FilterVersion{}, 0
	}
	return t.filterVersion(), len(t.topic.subscriptions)
}

func (q *queue) filterVersion() FilterVersion {
	if q.topic.filterRevision == 0 {
		return FilterVersion{}
	}
	return FilterVersion{q.number, q.topic.filterRevision}
}

// routeIsStale reports whether the topic's filters have changed since the command's [Route] was computed.
// The machine checks this before anything else, so that a stale command has no effect at all and can be
// proposed again with a new route.
func (m *Machine) routeIsStale(c *Command) bool {
	t, ok := m.peekTopic(c.Spool, c.Topic)
	if !ok {
		return false
	}
	if c.Op == OpSendInOrder {
		return slices.ContainsFunc(c.Sends(), func(s Command) bool { return s.route().Filters != t.filterVersion() })
	}
	return c.route().Filters != t.filterVersion()
}

// ReasonUndelivered is the reason in the [Origin] of a copy that went to its subscription's dead-letter
// queue. Such an origin has no id, because the copy was never in the queue that it names.
const ReasonUndelivered = "the subscribed queue was missing or draining"

// target returns the queue that gets a subscription's copies, or nil. The caller must not change it.
func (m *Machine) target(t *queue, s *subscription, nowMs int64) *queue {
	q, _ := m.subscriber(t.spool, s.Queue, nowMs)
	if q == nil && s.DeadLetterQueue != "" {
		q, _ = m.subscriber(t.spool, s.DeadLetterQueue, nowMs)
	}
	return q
}

// targets returns how many copies a publish to the topic t would store. It also returns the queue of the
// last one.
func (m *Machine) targets(t *queue, c *Command, nowMs int64) (count uint64, last *queue) {
	for i := range t.topic.subscriptions {
		s := &t.topic.subscriptions[i]
		if c.excludes(s) {
			continue
		}
		if q := m.target(t, s, nowMs); q != nil {
			count, last = count+1, q
		}
	}
	return count, last
}

// hasActiveSubscription reports whether some queue would get a publish to the topic t, if no filter rejected it.
func (m *Machine) hasActiveSubscription(t *queue) bool {
	return slices.ContainsFunc(t.topic.subscriptions, func(s subscription) bool { return m.target(t, &s, m.nowMs) != nil })
}

// checkCopies returns the number of copies that a publish to the topic t would store. It returns a
// rejection if the copies are too large in total, or if the topic would drop the message although nobody has
// asked for that.
func (m *Machine) checkCopies(t *queue, c *Command) (uint64, Result) {
	copies, _ := m.targets(t, c, m.nowMs)
	native := t.metadata.Revision == 0 // Only a protocol adapter writes metadata, and its protocol decides.
	needsSubscribers := native && m.rules >= RequiredSubscribers
	lacksSubscribers := copies == 0 && needsSubscribers && !m.hasActiveSubscription(t)
	switch {
	case lacksSubscribers, copies == 0 && t.topic.requireMatch:
		return 0, Result{Code: CodeNoSubscription}
	case copies*uint64(c.sentBytes()) > MaxCopiesBytes:
		return 0, Result{Code: CodeCopiesTooLarge, Max: MaxCopiesBytes}
	}
	return copies, Result{}
}

// fanOut stores a copy of a published message in each target queue, and returns the numbers of those
// queues. A single copy keeps its payload beside its queue's others, with which it is likely to be read.
func (m *Machine) fanOut(t *queue, c *Command, number uint64, text string, payload payloadLayout) (targets []uint64) {
	sp, _ := m.spools.Get(t.spool)
	count, _ := m.targets(t, c, m.nowMs)
	shares := count > 1 && m.rules >= SharedPayloads
	if shares {
		m.shared.add(MessageID{t.number, number}, m.nowMs, payload, text, nil)
	}
	for i := range t.topic.subscriptions {
		s := &t.topic.subscriptions[i]
		if c.excludes(s) {
			s.Filtered++
			continue
		}
		q := m.target(t, s, m.nowMs)
		if q == nil {
			s.Skipped++
			t.noteMissedCopy(number)
			continue
		}
		q = m.own(q)
		p := Publication{SNSEnvelope: s.SNSEnvelope, Ungrouped: s.Unordered && c.Envelope.Group() != ""}
		if s.SNSEnvelope && m.rules >= SubscriptionOptions {
			p.Subscription = s.Number
		}
		q.addCopy(q.nextMessage, copyOf{t.topic.name, MessageID{t.number, number}, p.Form(), shares})
		m.store(q, q.nextMessage, c, text, payload, c.delayFor(s.Queue), p.GroupOf(c.Envelope))
		if q.name == s.Queue {
			s.Copied++
		} else {
			s.DeadLettered++
			q.addOrigin(q.nextMessage, &Origin{Queue: s.Queue, FailedAtMs: m.nowMs, Reason: ReasonUndelivered})
		}
		q.nextMessage++
		q.totals.Added++
		m.done(sp, q)
		if targets == nil {
			targets = make([]uint64, 0, len(t.topic.subscriptions)-i)
		}
		targets = append(targets, q.number)
	}
	if len(targets) == 0 {
		t.topic.unrouted++
	}
	return targets
}

// mergeTargets returns the union of two lists of queue numbers, which has each number as often as the list
// that has more of it. It appends to the first list.
func mergeTargets(all, more []uint64) []uint64 {
	if slices.Equal(all, more) {
		return all
	}
	unmatched := slices.Clone(all)
	for _, number := range more {
		if i := slices.Index(unmatched, number); i >= 0 {
			unmatched[i] = 0
		} else {
			all = append(all, number)
		}
	}
	return all
}
