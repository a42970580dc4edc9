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
	revisions      uint64 // counts the changes of subscriptions
	filterRevision uint64 // the revision at which a filter last changed
	subscriptions  []fsm.SubscriptionRecord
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
		s := c.Subscription
		return name.MatchString(c.Queue) && s != nil && len(s.Filter) <= 16_384 && utf8.ValidString(s.Filter) &&
			(c.Metadata == nil || len(c.Metadata.Text) <= 16_384)
	case fsm.OpUnsubscribe:
		return name.MatchString(c.Queue)
	}
	return true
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
	m.queuesMade++
	m.topics = append(m.topics, t)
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
	switch state := m.stateOf(c.Queue); {
	case !subscribes && !exists:
		return refuse(fsm.CodeSubscriptionNotFound)
	case exists && c.Version != 0 && c.Version != old.Revision:
		return fsm.Result{Code: fsm.CodeVersionConflict, ID: fsm.MessageID{Queue: t.number, Message: old.Number}, Version: old.Revision}
	case !exists && c.Version != 0 && c.Version != fsm.IfAbsent:
		return refuse(fsm.CodeVersionConflict)
	case subscribes && state == fsm.SubscriptionQueueMissing:
		return refuse(fsm.CodeQueueNotFound)
	case subscribes && state == fsm.SubscriptionQueueDraining:
		return refuse(fsm.CodeQueueDeleting)
	case len(others) >= 100:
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

func (m *Model) stateOf(subscriber string) fsm.SubscriptionState {
	switch q := m.queueNamed(subscriber); {
	case q == nil, q.draining && len(q.messages) == 0:
		return fsm.SubscriptionQueueMissing
	case q.draining:
		return fsm.SubscriptionQueueDraining
	}
	return fsm.SubscriptionActive
}

// readTopic serves QueryTopic.
func (m *Model) readTopic(query fsm.Query) fsm.Answer {
	t := m.topicNamed(query.Topic)
	if t == nil {
		return fsm.Answer{Code: fsm.CodeTopicNotFound}
	}
	stats := t.stats()
	stats.Metadata = t.metadata
	for _, s := range t.subscriptions {
		stats.Subscriptions = append(stats.Subscriptions, fsm.SubscriptionInfo{SubscriptionRecord: s, State: m.stateOf(s.Queue)})
	}
	return fsm.Answer{Topics: []fsm.TopicStats{stats}}
}

// readTopics serves QueryTopics.
func (m *Model) readTopics(query fsm.Query) (a fsm.Answer) {
	for _, t := range m.topics {
		if t.name > query.After && regexp.MustCompile(query.Match).MatchString(t.name) {
			a.Topics = append(a.Topics, t.stats())
		}
	}
	slices.SortFunc(a.Topics, func(a, b fsm.TopicStats) int { return cmp.Compare(a.Name, b.Name) })
	a.Topics, a.More = page(a.Topics, query.Limit)
	return a
}

func (t *topic) stats() fsm.TopicStats {
	return fsm.TopicStats{
		TopicInfo: *t.info(), Published: t.messagesMade, Unrouted: t.unrouted, DedupKeys: uint64(len(t.claims)),
		SubscriptionCount: len(t.subscriptions), FilterRevision: t.filters().Revision, IDs: t.ids,
	}
}
