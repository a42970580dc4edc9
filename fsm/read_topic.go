package fsm

import (
	"regexp"
	"sort"
)

// TopicStats is a topic with its totals.
type TopicStats struct {
	TopicInfo
	Published         uint64
	Unrouted          uint64 // the number of publishes that reached no queue
	DedupKeys         uint64 // the number of deduplication keys that the topic currently stores
	SubscriptionCount int
	// FilterRevision changes whenever a filter is added, changed or removed. It is 0 while no
	// subscription has a filter.
	FilterRevision uint64
	IDs            IDSpace // turns the id of a publish into its [Publication.StableID], which is unique across clusters

	// QueryTopics leaves the following fields empty.
	Metadata      Metadata           `json:",omitzero"`
	Subscriptions []SubscriptionInfo `json:",omitempty"` // sorted by queue name
}

// SubscriptionInfo describes a subscription.
type SubscriptionInfo struct {
	SubscriptionRecord
	State SubscriptionState
}

func (m *Machine) readTopic(nowMs int64, q *Query, a *Answer) {
	t, ok := m.peekTopic(q.Spool, q.Topic)
	if !ok {
		a.Code = CodeTopicNotFound
		return
	}
	a.Topics = []TopicStats{m.describeTopic(t, nowMs)}
}

func (m *Machine) readTopics(nowMs int64, q *Query, a *Answer) {
	match, err := regexp.Compile(q.Match)
	if err != nil || q.Limit < 1 {
		a.Code = CodeInvalidCommand
		return
	}
	sp, _ := m.spools.Get(q.Spool)
	sp.topics.Ascend(q.After, func(name string, number uint64) bool {
		if q.abandoned() {
			return false
		}
		if name == q.After || !match.MatchString(name) {
			return true
		}
		if a.More = len(a.Topics) == q.Limit; a.More {
			return false
		}
		t, _ := m.queues.Get(number)
		a.Topics = append(a.Topics, t.topicStats(nowMs))
		return true
	})
}

// topicStats describes a topic for a listing.
func (q *queue) topicStats(nowMs int64) TopicStats {
	return TopicStats{
		TopicInfo: *q.topicInfo(), Published: q.totals.Added, Unrouted: q.topic.unrouted,
		DedupKeys:         q.claims.countAfter(nowMs-q.windowMs()) + q.invocations.claims.countAfter(nowMs-q.attemptWindowMs()),
		SubscriptionCount: len(q.topic.subscriptions), FilterRevision: q.topic.filterRevision, IDs: q.ids,
	}
}

// describeTopic describes a topic with its metadata and subscriptions.
func (m *Machine) describeTopic(t *queue, nowMs int64) TopicStats {
	stats := t.topicStats(nowMs)
	stats.Metadata = t.metadata
	for i := range t.topic.subscriptions {
		s := &t.topic.subscriptions[i]
		_, state := m.subscriber(t.spool, s.Queue, nowMs)
		stats.Subscriptions = append(stats.Subscriptions, SubscriptionInfo{s.SubscriptionRecord, state})
	}
	return stats
}

// countAfter returns the number of deduplication keys that were stored after atMs.
func (c *claims) countAfter(atMs int64) uint64 {
	return uint64(c.len() - sort.Search(c.len(), func(i int) bool { return c.log.at(c.log.head+uint64(i)).atMs > atMs }))
}
