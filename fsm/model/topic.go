package model

import (
	"cmp"
	"regexp"
	"slices"
	"unicode/utf8"

	"github.com/spoolraft/spoolraft/fsm"
)

var topicName = regexp.MustCompile(`^[A-Za-z0-9_:-]{1,256}$`)

type topic struct {
	queue // reused for the topic's identity, metadata, publish count, and deduplication keys and window

	requireMatch   bool
	unrouted       uint64
	evicted        uint64
	revisions      uint64 // counts the changes of subscriptions
	filterRevision uint64 // the revision at which a filter last changed
	subscriptions  []fsm.SubscriptionRecord

	forgottenTo uint64 // the machine cannot know which copies of the publishes up to this number were acked
}

func (t *topic) copy() *topic {
	c := *t
	c.claims, c.subscriptions = slices.Clone(t.claims), slices.Clone(t.subscriptions)
	return &c
}

// keyHolders returns the spool's queues and topics, which both hold deduplication keys.
func (s *spool) keyHolders() []*queue {
	all := slices.Clone(s.queues)
	for _, t := range s.topics {
		all = append(all, &t.queue)
	}
	return all
}

func (m *Model) topicNamed(name string) *topic {
	for _, t := range m.topics {
		if t.name == name {
			return t
		}
	}
	return nil
}

// LearnTopicUID tells the model the uid that the machine has given to a topic.
func (m *Model) LearnTopicUID(number uint64, uid string) {
	for _, s := range m.spools {
		for _, t := range s.topics {
			if t.number == number {
				t.uid = uid
			}
		}
	}
}

func (t *topic) info() *fsm.TopicInfo {
	return &fsm.TopicInfo{
		Name: t.name, UID: t.uid, Number: t.number, CreatedAtMs: t.createdAtMs,
		Settings: fsm.TopicSettings{DedupWindowSeconds: t.settings.DedupWindowSeconds, RequireMatch: t.requireMatch},
	}
}

func (t *topic) filters() fsm.FilterVersion {
	if !slices.ContainsFunc(t.subscriptions, func(s fsm.SubscriptionRecord) bool { return s.Filter != "" }) {
		return fsm.FilterVersion{}
	}
	return fsm.FilterVersion{Topic: t.number, Revision: t.filterRevision}
}

func (t *topic) change(c *fsm.Command) {
	if p := c.TopicPatch; p != nil && p.DedupWindowSeconds != nil && *p.DedupWindowSeconds != t.settings.DedupWindowSeconds {
		t.settings.DedupWindowSeconds, t.claims = *p.DedupWindowSeconds, nil
	}
	if p := c.TopicPatch; p != nil && p.RequireMatch != nil {
		t.requireMatch = *p.RequireMatch
	}
	if c.Metadata != nil {
		t.metadata = fsm.Metadata{Text: c.Metadata.Text, Revision: t.metadata.Revision + 1}
	}
}

// wellFormedForTopic is like wellFormed, for the commands that manage a topic.
func wellFormedForTopic(c *fsm.Command) bool {
	if p := c.TopicPatch; !topicName.MatchString(c.Topic) || p != nil && p.DedupWindowSeconds != nil && *p.DedupWindowSeconds > 604_800 {
		return false
	}
	switch c.Op {
	case fsm.OpSubscribe:
		return c.Subscription != nil && wellFormedSubscription(c.Queue, *c.Subscription) && (c.Metadata == nil || len(c.Metadata.Text) <= 16_384)
	case fsm.OpCreateTopic:
		previous := ""
		for _, s := range c.FirstSubscribers() {
			if s.Queue <= previous || !wellFormedSubscription(s.Queue, s.Subscription) {
				return false
			}
			previous = s.Queue
		}
		return len(c.FirstSubscribers()) <= 100
	case fsm.OpUnsubscribe:
		return name.MatchString(c.Queue)
	}
	return true
}

func wellFormedSubscription(queue string, s fsm.Subscription) bool {
	return name.MatchString(queue) && len(s.Filter) <= 16_384 && utf8.ValidString(s.Filter) &&
		s.DeadLetterQueue != queue && (s.DeadLetterQueue == "" || name.MatchString(s.DeadLetterQueue))
}

func (m *Model) createTopic(c *fsm.Command) fsm.Result {
	t := &topic{queue: queue{
		number: m.queuesMade + 1, name: c.Topic, createdAtMs: m.nowMs,
		settings: fsm.Settings{DedupWindowSeconds: 300}, ids: fsm.IDSpace{Offset: m.secret.IDOffset()},
	}}
	t.change(c)
	if old := m.topicNamed(c.Topic); old != nil && old.info().Settings == t.info().Settings {
		return fsm.Result{Code: fsm.CodeDuplicate, Topic: old.info()}
	} else if old != nil {
		return fsm.Result{Code: fsm.CodeTopicExists, Topic: old.info()}
	}
	count := 0
	for _, s := range m.spools {
		count += len(s.topics)
	}
	if count >= 10_000 {
		return fsm.Result{Code: fsm.CodeTopicLimit, Max: 10_000}
	}
	for _, s := range c.FirstSubscribers() {
		q, deadLetters := m.queueNamed(s.Queue), m.queueNamed(s.DeadLetterQueue)
		switch {
		case m.rules < 34:
		case q == nil:
			return refuse(fsm.CodeQueueNotFound)
		case q.draining:
			return refuse(fsm.CodeQueueDeleting)
		case s.DeadLetterQueue != "" && (deadLetters == nil || deadLetters.draining):
			return refuse(fsm.CodeTargetNotFound)
		}
	}
	m.queuesMade++
	m.topics = append(m.topics, t)
	for _, s := range c.FirstSubscribers() {
		m.changeSubscription(t, &fsm.Command{Op: fsm.OpSubscribe, Queue: s.Queue, Subscription: &s.Subscription, AnyQueue: true})
	}
	return fsm.Result{Topic: t.info()}
}

// changeTopic applies the commands on an existing topic.
func (m *Model) changeTopic(c *fsm.Command) fsm.Result {
	t := m.topicNamed(c.Topic)
	switch {
	case t == nil:
		return refuse(fsm.CodeTopicNotFound)
	case c.UID != "" && c.UID != t.uid:
		return fsm.Result{Code: fsm.CodeTopicReplaced, Topic: t.info()}
	case c.Op == fsm.OpDeleteTopic:
		m.topics = slices.DeleteFunc(m.topics, func(other *topic) bool { return other == t })
		return fsm.Result{}
	case c.Op != fsm.OpUpdateTopic:
		return m.changeSubscription(t, c)
	case c.Metadata != nil && c.Metadata.Revision != t.metadata.Revision:
		return fsm.Result{Code: fsm.CodeVersionConflict, Version: t.metadata.Revision}
	}
	t.change(c)
	return fsm.Result{Topic: t.info()}
}

func (m *Model) changeSubscription(t *topic, c *fsm.Command) fsm.Result {
	var old fsm.SubscriptionRecord
	var others []fsm.SubscriptionRecord
	for _, s := range t.subscriptions {
		if s.Queue == c.Queue {
			old = s
		} else {
			others = append(others, s)
		}
	}
	exists, subscribes := old.Queue != "", c.Op == fsm.OpSubscribe
	checked := subscribes && !c.AnyQueue
	changes := exists && m.rules >= 29
	switch state := m.stateOf(c.Queue); {
	case !subscribes && !exists:
		return refuse(fsm.CodeSubscriptionNotFound)
	case exists && c.Version != 0 && c.Version != old.Revision:
		return fsm.Result{Code: fsm.CodeVersionConflict, ID: fsm.MessageID{Queue: t.number, Message: old.Number}, Version: old.Revision}
	case !exists && c.Version != 0 && c.Version != fsm.IfAbsent:
		return refuse(fsm.CodeVersionConflict)
	case checked && !changes && state == fsm.SubscriptionQueueMissing:
		return refuse(fsm.CodeQueueNotFound)
	case checked && !changes && state == fsm.SubscriptionQueueDraining:
		return refuse(fsm.CodeQueueDeleting)
	case checked && !slices.Contains([]string{"", old.DeadLetterQueue}, c.Subscription.DeadLetterQueue) && m.stateOf(c.Subscription.DeadLetterQueue) != fsm.SubscriptionActive:
		return refuse(fsm.CodeTargetNotFound)
	case len(others) >= 100:
		if m.rules >= 29 && state == fsm.SubscriptionActive && m.evict(t) {
			return m.changeSubscription(t, c)
		}
		return fsm.Result{Code: fsm.CodeSubscriptionLimit, Max: 100}
	}
	t.revisions++
	var s fsm.SubscriptionRecord
	var r fsm.Result
	if t.subscriptions = others; subscribes {
		s = old
		s.Subscription, s.Queue, s.Number, s.Revision = *c.Subscription, c.Queue, cmp.Or(old.Number, t.revisions), t.revisions
		if c.Metadata != nil {
			s.Metadata = c.Metadata.Text
		}
		t.subscriptions = append(others, s)
		slices.SortFunc(t.subscriptions, func(a, b fsm.SubscriptionRecord) int { return cmp.Compare(a.Queue, b.Queue) })
		r = fsm.Result{ID: fsm.MessageID{Queue: t.number, Message: s.Number}, Version: s.Revision}
	}
	if s.Filter != old.Filter || s.Filter != "" && s.FilterOnPayload != old.FilterOnPayload {
		t.filterRevision = t.revisions
	}
	return r
}

// evict removes one subscription of a deleted queue, and reports whether there was one.
func (m *Model) evict(t *topic) bool {
	dead := slices.DeleteFunc(slices.Clone(t.subscriptions), func(s fsm.SubscriptionRecord) bool { return m.receiver(s) == s.Queue })
	if len(dead) == 0 {
		return false
	}
	slices.SortFunc(dead, func(a, b fsm.SubscriptionRecord) int {
		return cmp.Or(cmp.Compare(b.Skipped+b.DeadLettered, a.Skipped+a.DeadLettered), cmp.Compare(a.Number, b.Number))
	})
	first := max(0, slices.IndexFunc(dead, func(s fsm.SubscriptionRecord) bool { return m.receiver(s) == "" }))
	m.changeSubscription(t, &fsm.Command{Op: fsm.OpUnsubscribe, Queue: dead[first].Queue})
	t.evicted++
	return true
}

// receiver returns the name of the queue that gets a subscription's copies, or "".
func (m *Model) receiver(s fsm.SubscriptionRecord) string {
	for _, queue := range []string{s.Queue, s.DeadLetterQueue} {
		if m.stateOf(queue) == fsm.SubscriptionActive {
			return queue
		}
	}
	return ""
}

func (m *Model) describeSubscription(s fsm.SubscriptionRecord) fsm.SubscriptionInfo {
	return fsm.SubscriptionInfo{SubscriptionRecord: s, State: m.stateOf(s.Queue), DeadLettering: s.DeadLetterQueue != "" && m.receiver(s) == s.DeadLetterQueue}
}

func (m *Model) stateOf(subscriber string) fsm.SubscriptionState {
	switch q := m.queueNamed(subscriber); {
	case q == nil, q.isDrained():
		return fsm.SubscriptionQueueMissing
	case q.draining:
		return fsm.SubscriptionQueueDraining
	}
	return fsm.SubscriptionActive
}

// readTopic serves QueryTopic.
func (m *Model) readTopic(query fsm.Query) fsm.QueryResult {
	t := m.topicNamed(query.Topic)
	if t == nil {
		return fsm.QueryResult{Code: fsm.CodeTopicNotFound}
	}
	stats := m.topicStats(t)
	stats.Metadata = t.metadata
	for _, s := range t.subscriptions {
		stats.Subscriptions = append(stats.Subscriptions, m.describeSubscription(s))
	}
	return fsm.QueryResult{Topics: []fsm.TopicStats{stats}}
}

// readTopics serves QueryTopics.
func (m *Model) readTopics(query fsm.Query) (a fsm.QueryResult) {
	for _, t := range m.topics {
		stats := m.topicStats(t)
		for _, s := range t.subscriptions {
			if query.Queue != "" && (s.Queue == query.Queue || s.DeadLetterQueue == query.Queue) {
				stats.Subscriptions = append(stats.Subscriptions, m.describeSubscription(s))
			}
		}
		if t.name > query.After && regexp.MustCompile(query.Match).MatchString(t.name) && (query.Queue == "" || stats.Subscriptions != nil) {
			a.Topics = append(a.Topics, stats)
		}
	}
	slices.SortFunc(a.Topics, func(a, b fsm.TopicStats) int { return cmp.Compare(a.Name, b.Name) })
	a.Topics, a.More = page(a.Topics, query.Limit)
	return a
}

func (m *Model) topicStats(t *topic) fsm.TopicStats {
	stats := fsm.TopicStats{
		TopicInfo: *t.info(), Published: t.messagesMade, Unrouted: t.unrouted, DedupKeys: uint64(len(t.claims)),
		SubscriptionCount: len(t.subscriptions), FilterRevision: t.filters().Revision, IDs: t.ids, Evicted: t.evicted,
	}
	for _, s := range t.subscriptions {
		stats.Copied, stats.Skipped, stats.DeadLettered = stats.Copied+s.Copied, stats.Skipped+s.Skipped, stats.DeadLettered+s.DeadLettered
		if m.receiver(s) != s.Queue {
			stats.Inactive++
		}
	}
	return stats
}
