package fsm

import "slices"

// The limits and defaults for topics.
const (
	MaxTopicNameBytes         = 256
	MaxTopics                 = 10_000 // per cluster
	DefaultTopicWindowSeconds = 300
)

// ValidTopicName reports whether s can name a topic. The characters are those of [ValidName].
func ValidTopicName(s string) bool { return len(s) <= MaxTopicNameBytes && validNameText(s) }

// TopicSettings are the settings of a topic.
type TopicSettings struct {
	DedupWindowSeconds uint32
	RequireMatch       bool // if set, a publish that reaches no queue fails with [CodeNoSubscription]
}

// TopicPatch changes the settings whose fields are not nil. A nil patch changes nothing.
type TopicPatch struct {
	DedupWindowSeconds *uint32
	RequireMatch       *bool
}

// AppliedTo returns the settings with the values of the patch, which may be nil.
func (p *TopicPatch) AppliedTo(s TopicSettings) TopicSettings {
	if p != nil && p.DedupWindowSeconds != nil {
		s.DedupWindowSeconds = *p.DedupWindowSeconds
	}
	if p != nil && p.RequireMatch != nil {
		s.RequireMatch = *p.RequireMatch
	}
	return s
}

func (s TopicSettings) valid() bool { return s.DedupWindowSeconds <= MaxDedupWindowSeconds }

// TopicInfo describes a topic.
type TopicInfo struct {
	Name        string
	UID         string
	Number      uint64 // Topics and queues draw their numbers from one sequence.
	CreatedAtMs int64
	Settings    TopicSettings
}

// topic holds the state that only topics have. The machine stores a topic as a [queue] without messages,
// whose topic field points to this struct. That queue provides the topic's deduplication keys, metadata
// and sequence of ids.
type topic struct {
	name           *string // all messages that were published to the topic share this pointer
	requireMatch   bool
	unrouted       uint64
	evicted        uint64
	lastRevision   uint64         // incremented whenever a subscription is written or removed; a written subscription takes it as its Revision
	filterRevision uint64         // changes whenever a filter is added, changed or removed; 0 while no subscription has a filter
	subscriptions  []subscription // sorted by queue name
	completeFrom   uint64         // see [TopicRecord.CompleteFrom]
}

// fork returns a copy of t whose changes do not affect t. It returns nil if t is nil.
func (t *topic) fork() *topic {
	if t == nil {
		return nil
	}
	c := *t
	c.subscriptions = slices.Clone(t.subscriptions)
	return &c
}

func (t *topic) digest() uint64 {
	h := digest(40).flag(t.requireMatch).word(t.unrouted).word(t.lastRevision).word(t.filterRevision)
	for i := range t.subscriptions {
		s := &t.subscriptions[i]
		h = h.word(uint64(s.identity)).word(s.Copied).word(s.Filtered).word(s.Skipped)
		if s.DeadLettered > 0 {
			h = h.word(s.DeadLettered)
		}
	}
	if t.evicted > 0 {
		h = h.word(t.evicted)
	}
	if t.completeFrom > 0 {
		h = h.word(uint64(digest(62).word(t.completeFrom)))
	}
	return uint64(h)
}

// addTopic adds an empty topic to the machine and to sp, and returns it.
func (m *Machine) addTopic(sp *spool, number uint64, name string, createdAtMs int64, s TopicSettings) *queue {
	t := m.newQueue(number, sp.name, name, createdAtMs)
	t.topic = &topic{name: &name, requireMatch: s.RequireMatch}
	t.settings.DedupWindowSeconds = s.DedupWindowSeconds
	m.queues.Set(number, t)
	sp.topics.Set(name, number)
	m.topicCount++
	return t
}

// peekTopic returns the named topic for reading. The caller must not change it.
func (m *Machine) peekTopic(spoolName, name string) (*queue, bool) {
	sp, ok := m.spools.Get(spoolName)
	if !ok {
		return nil, false
	}
	number, ok := sp.topics.Get(name)
	if !ok {
		return nil, false
	}
	return m.queues.Get(number)
}

func (q *queue) topicInfo() *TopicInfo {
	return &TopicInfo{
		Name: q.name, UID: q.uid, Number: q.number, CreatedAtMs: q.createdAtMs,
		Settings: TopicSettings{DedupWindowSeconds: q.settings.DedupWindowSeconds, RequireMatch: q.topic.requireMatch},
	}
}

func (m *Machine) createTopic(sp *spool, c *Command) Result {
	settings := c.TopicPatch.AppliedTo(TopicSettings{DedupWindowSeconds: DefaultTopicWindowSeconds})
	if t, ok := m.peekTopic(sp.name, c.Topic); ok {
		r := Result{Code: CodeTopicExists, Topic: t.topicInfo()}
		if r.Topic.Settings == settings {
			r.Code = CodeDuplicate
		}
		return r
	}
	if m.topicCount >= MaxTopics {
		return Result{Code: CodeTopicLimit, Max: MaxTopics}
	}
	for _, s := range c.FirstSubscribers() {
		if code := m.checkQueues(sp.name, s); code != CodeOK && m.rules >= RequiredSubscribers {
			return Result{Code: code}
		}
	}
	t := m.addTopic(sp, m.nextQueue, c.Topic, m.nowMs, settings)
	m.nextQueue++
	t.writeMetadata(c)
	for _, s := range c.FirstSubscribers() {
		t.topic.put(s, nil)
	}
	m.done(sp, t)
	return Result{Topic: t.topicInfo()}
}

// changeTopic applies the commands that change an existing topic or its subscriptions.
func (m *Machine) changeTopic(sp *spool, c *Command) Result {
	t, ok := m.peekTopic(sp.name, c.Topic)
	switch {
	case !ok:
		return Result{Code: CodeTopicNotFound}
	case c.UID != "" && c.UID != t.uid:
		return Result{Code: CodeTopicReplaced, Topic: t.topicInfo()}
	}
	t = m.own(t)
	var r Result
	switch c.Op {
	case OpDeleteTopic:
		m.count(sp, t, queueCounts{dueMs: never})
		m.queues.Delete(t.number)
		sp.topics.Delete(t.name)
		m.topicCount--
		return Result{}
	case OpUpdateTopic:
		r = t.updateTopic(c)
	case OpSubscribe:
		r = m.subscribe(t, c)
	default:
		r = t.unsubscribe(c)
	}
	m.done(sp, t)
	return r
}

func (q *queue) updateTopic(c *Command) Result {
	if c.Metadata != nil && c.Metadata.Revision != q.metadata.Revision {
		return Result{Code: CodeVersionConflict, Version: q.metadata.Revision}
	}
	next := c.TopicPatch.AppliedTo(q.topicInfo().Settings)
	if next.DedupWindowSeconds != q.settings.DedupWindowSeconds {
		q.clearKeys()
	}
	q.settings.DedupWindowSeconds, q.topic.requireMatch = next.DedupWindowSeconds, next.RequireMatch
	q.writeMetadata(c)
	return Result{Topic: q.topicInfo()}
}
