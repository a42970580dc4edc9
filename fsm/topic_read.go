package fsm

import (
	"regexp"
	"slices"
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

	Copied, Skipped, DeadLettered uint64 `json:",omitempty"` // sums over the current subscriptions
	Inactive                      int    `json:",omitempty"` // the subscriptions whose queues are missing or draining
	Evicted                       uint64 `json:",omitempty"` // the subscriptions of deleted queues that gave way to new ones

	// QueryTopics leaves the following fields empty. If it names a queue, it lists the subscriptions that have
	// that queue as their own or as their dead-letter queue.
	Metadata      Metadata           `json:",omitzero"`
	Subscriptions []SubscriptionInfo `json:",omitempty"` // sorted by queue name
}

// Bytes returns roughly how long the description of the topic's metadata and subscriptions is.
func (t *TopicStats) Bytes() int {
	const subscriptionBytes = 512 // its names and counters
	bytes := len(t.Metadata.Text)
	for i := range t.Subscriptions {
		bytes += subscriptionBytes + len(t.Subscriptions[i].Filter)
	}
	return bytes
}

// SubscriptionInfo describes a subscription.
type SubscriptionInfo struct {
	SubscriptionRecord
	State         SubscriptionState
	DeadLettering bool `json:",omitempty"` // copies now go to the dead-letter queue
}

func (m *Machine) readTopic(nowMs int64, q *Query, a *QueryResult) {
	t, ok := m.peekTopic(q.Spool, q.Topic)
	if !ok {
		a.Code = CodeTopicNotFound
		return
	}
	a.Topics = []TopicStats{m.describeTopic(t, nowMs)}
}

func (m *Machine) readTopics(nowMs int64, q *Query, a *QueryResult) {
	match, err := regexp.Compile(q.Match)
	if err != nil || q.Limit < 1 {
		a.Code = CodeInvalidCommand
		return
	}
	sp, _ := m.spools.Get(q.Spool)
	bytes := 0
	sp.topics.Ascend(q.After, func(name string, number uint64) bool {
		if q.abandoned() {
			return false
		}
		if name == q.After || !q.Reach.HasTopic(name) || !match.MatchString(name) {
			return true
		}
		t, _ := m.queues.Get(number)
		if q.Queue != "" && !slices.ContainsFunc(t.topic.subscriptions, func(s subscription) bool { return s.feeds(q.Queue) }) {
			return true
		}
		if a.More = q.fills(len(a.Topics), bytes); a.More {
			return false
		}
		stats := m.topicStats(t, nowMs, func(s *subscription) bool { return s.feeds(q.Queue) })
		a.Topics = append(a.Topics, stats)
		bytes += stats.Bytes()
		return true
	})
}

func (s *subscription) feeds(queue string) bool {
	return queue != "" && (s.Queue == queue || s.DeadLetterQueue == queue)
}

// topicStats describes a topic with the subscriptions that the function listed selects.
func (m *Machine) topicStats(q *queue, nowMs int64, listed func(*subscription) bool) TopicStats {
	stats := TopicStats{
		TopicInfo: *q.topicInfo(), Published: q.totals.Added, Unrouted: q.topic.unrouted,
		DedupKeys:         q.claims.countAfter(nowMs-q.windowMs()) + q.invocations.claims.countAfter(nowMs-q.attemptWindowMs()),
		SubscriptionCount: len(q.topic.subscriptions), FilterRevision: q.topic.filterRevision, IDs: q.ids, Evicted: q.topic.evicted,
	}
	for i := range q.topic.subscriptions {
		s := &q.topic.subscriptions[i]
		stats.Copied += s.Copied
		stats.Skipped += s.Skipped
		stats.DeadLettered += s.DeadLettered
		own, state := m.subscriber(q.spool, s.Queue, nowMs)
		if own == nil {
			stats.Inactive++
		}
		if listed(s) {
			stats.Subscriptions = append(stats.Subscriptions, SubscriptionInfo{s.SubscriptionRecord, state, own == nil && m.target(q, s, nowMs) != nil})
		}
	}
	return stats
}

// describeTopic describes a topic with its metadata and subscriptions.
func (m *Machine) describeTopic(t *queue, nowMs int64) TopicStats {
	stats := m.topicStats(t, nowMs, func(*subscription) bool { return true })
	stats.Metadata = t.metadata
	return stats
}
