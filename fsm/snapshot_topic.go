package fsm

import (
	"fmt"
	"iter"
	"slices"
)

// TopicRecord is the saved state of a topic, without its deduplication keys.
type TopicRecord struct {
	Number       uint64
	Spool        string
	Name         string
	CreatedAtMs  int64
	Settings     TopicSettings
	NextPublish  uint64 // the number of the next publish
	Published    uint64
	Unrouted     uint64
	Evicted      uint64
	Metadata     Metadata
	CompleteFrom uint64 // the first publish from which on every lost copy is in a [QueueRecord.LostCopies]

	LastRevision   uint64               // the latest revision that a subscription was given
	FilterRevision uint64               // see [TopicStats]
	Subscriptions  []SubscriptionRecord // sorted by queue name
}

// Topics yields the topics in the order of their numbers.
func (i *Image) Topics() iter.Seq[SavedTopic] {
	return func(yield func(SavedTopic) bool) {
		i.m.queues.Scan(func(_ uint64, q *queue) bool { return q.topic == nil || yield(SavedTopic{i.m, q}) })
	}
}

// SavedTopic is a topic in a read-only copy of the machine (an [Image]).
type SavedTopic struct {
	m *Machine
	q *queue
}

// Spool returns the name of the topic's spool.
func (s SavedTopic) Spool() string { return s.q.spool }

// Stats describes the topic and its subscriptions as of nowMs. That time must not be earlier than the log
// time of the [Image], the point-in-time copy of the machine that s comes from.
func (s SavedTopic) Stats(nowMs int64) TopicStats { return s.m.describeTopic(s.q, nowMs) }

// Record returns the topic's state without its deduplication keys.
func (s SavedTopic) Record() TopicRecord {
	q, t := s.q, s.q.topic
	r := TopicRecord{
		Number: q.number, Spool: q.spool, Name: q.name, CreatedAtMs: q.createdAtMs, Settings: q.topicInfo().Settings,
		NextPublish: q.nextMessage, Published: q.totals.Added, Unrouted: t.unrouted, Evicted: t.evicted, Metadata: q.metadata,
		LastRevision: t.lastRevision, FilterRevision: t.filterRevision, CompleteFrom: t.completeFrom,
	}
	for i := range t.subscriptions {
		r.Subscriptions = append(r.Subscriptions, t.subscriptions[i].SubscriptionRecord)
	}
	return r
}

// Claims is like [SavedQueue.Claims].
func (s SavedTopic) Claims() iter.Seq[ClaimRecord] { return SavedQueue{q: s.q}.Claims() }

// AddTopic adds a topic, whose spool must exist. To add the topic's deduplication keys, call
// [Builder.AddClaim] afterwards.
func (b *Builder) AddTopic(r TopicRecord) error {
	if err := b.endQueue(); err != nil {
		return err
	}
	sp, ok := b.m.spools.Get(r.Spool)
	if !ok {
		return fmt.Errorf("topic %d belongs to the missing spool %q", r.Number, r.Spool)
	}
	_, numbered := b.m.queues.Get(r.Number)
	_, named := sp.topics.Get(r.Name)
	switch {
	case r.Number == 0, numbered, r.Number >= b.m.nextQueue, named, !ValidTopicName(r.Name):
		return fmt.Errorf("the number or name of topic %d (%q) is invalid or taken", r.Number, r.Name)
	case b.m.rules < Topics, !r.Settings.valid(), r.NextPublish == 0, r.CompleteFrom > r.NextPublish, r.CreatedAtMs > b.m.nowMs, !r.validSubscriptions(),
		!r.Metadata.valid(), r.Metadata.Revision == 0 && r.Metadata.Text != "":
		return fmt.Errorf("topic %d has an impossible state or setting", r.Number)
	}
	q := b.m.addTopic(sp, r.Number, r.Name, r.CreatedAtMs, r.Settings)
	q.nextMessage, q.totals.Added = r.NextPublish, r.Published
	q.setMetadata(r.Metadata)
	q.topic.evicted, q.topic.completeFrom = r.Evicted, r.CompleteFrom
	q.topic.unrouted, q.topic.lastRevision, q.topic.filterRevision = r.Unrouted, r.LastRevision, r.FilterRevision
	for _, s := range r.Subscriptions {
		q.topic.subscriptions = append(q.topic.subscriptions, newSubscription(s))
	}
	b.queue = q
	return nil
}

func (r *TopicRecord) validSubscriptions() bool {
	for i, s := range r.Subscriptions {
		if i > 0 && s.Queue <= r.Subscriptions[i-1].Queue || !s.validFor(s.Queue) || !validSubscriptionMetadata(s.Metadata) ||
			s.Number == 0 || s.Number > s.Revision || s.Revision > r.LastRevision {
			return false
		}
	}
	filters := slices.ContainsFunc(r.Subscriptions, func(s SubscriptionRecord) bool { return s.Filter != "" })
	return len(r.Subscriptions) <= MaxSubscriptions && filters == (r.FilterRevision != 0) && r.FilterRevision <= r.LastRevision
}
