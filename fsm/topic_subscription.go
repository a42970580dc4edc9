package fsm

import (
	"cmp"
	"math"
	"slices"
	"strings"
	"unicode/utf8"
)

// Limits of subscriptions.
const (
	MaxSubscriptions             = 100 // per topic
	MaxFilterBytes               = 16 << 10
	MaxSubscriptionMetadataBytes = 16 << 10
)

// IfAbsent is a special value of [Command.Version]. It lets an OpSubscribe create a subscription, but not
// replace an existing one.
const IfAbsent = math.MaxUint64

// Subscription says which of a topic's messages a queue gets, and in which form.
type Subscription struct {
	Filter          string // empty if there is no filter; the machine does not interpret it (see [Route])
	FilterOnPayload bool   // the filter applies to the payload instead of the attributes
	SNSEnvelope     bool   // see [Publication]

	// These fields require the log version [SubscriptionOptions].
	DeadLetterQueue string `json:",omitempty"` // gets the copies while the subscribed queue is missing or draining
	Unordered       bool   `json:",omitempty"` // the copies belong to no group
}

func (s *Subscription) hasOptions() bool { return s != nil && (s.DeadLetterQueue != "" || s.Unordered) }

func (s *Subscription) validFor(queue string) bool {
	return s != nil && ValidName(queue) && len(s.Filter) <= MaxFilterBytes && utf8.ValidString(s.Filter) &&
		(s.DeadLetterQueue == "" || ValidName(s.DeadLetterQueue) && s.DeadLetterQueue != queue)
}

// Subscriber is a queue with its subscription.
type Subscriber struct {
	Queue string
	Subscription
}

// Subscribers lists the first subscriptions of a new topic, sorted by queue.
type Subscribers []Subscriber

func (all Subscribers) valid() bool {
	for i, s := range all {
		if !s.validFor(s.Queue) || i > 0 && s.Queue <= all[i-1].Queue {
			return false
		}
	}
	return len(all) <= MaxSubscriptions
}

// FirstSubscribers returns the subscribers of an OpCreateTopic, and nil for any other command.
func (c *Command) FirstSubscribers() Subscribers {
	if c.Op != OpCreateTopic || c.Subscribers == nil {
		return nil
	}
	return *c.Subscribers
}

func validSubscriptionMetadata(text string) bool {
	return len(text) <= MaxSubscriptionMetadataBytes && utf8.ValidString(text)
}

// SubscriptionRecord is a subscription with its identity and its totals. Each publish since the
// subscription was created is counted in exactly one of the totals.
type SubscriptionRecord struct {
	Subscription
	Queue    string // The subscription refers to the queue by name, so it survives the queue's deletion.
	Number   uint64 // identifies the subscription; equal to its first Revision
	Revision uint64 // Each OpSubscribe that writes the subscription gives it a revision that the topic has not used before.
	Metadata string // a text that a protocol adapter keeps with the subscription

	Copied   uint64
	Filtered uint64
	Skipped  uint64 // publishes for which the filter matched, but no queue could take the copy

	DeadLettered uint64 `json:",omitempty"` // copies that went to DeadLetterQueue
}

type subscription struct {
	SubscriptionRecord
	identity digest // the digest of all fields except the totals
}

func newSubscription(r SubscriptionRecord) subscription {
	h := digest(41).text(r.Queue).word(r.Number).word(r.Revision).text(r.Metadata).
		text(r.Filter).flag(r.FilterOnPayload).flag(r.SNSEnvelope)
	if r.hasOptions() {
		h = h.text(r.DeadLetterQueue).flag(r.Unordered)
	}
	return subscription{r, h}
}

// Created reports whether an OpSubscribe added a subscription instead of replacing one. A subscription's
// number (r.ID.Message) is its first revision, so the number equals the current revision (r.Version) only
// for a new subscription.
func (r *Result) Created() bool { return r.Code == CodeOK && r.Version == r.ID.Message }

// find returns the subscription of the named queue and its index. If there is no such subscription, it
// returns the zero value and the index at which to insert one.
func (t *topic) find(queue string) (s SubscriptionRecord, i int, found bool) {
	i, found = slices.BinarySearchFunc(t.subscriptions, queue, func(s subscription, queue string) int { return strings.Compare(s.Queue, queue) })
	if found {
		s = t.subscriptions[i].SubscriptionRecord
	}
	return s, i, found
}

// expects reports whether the command may change a subscription that has the given revision. c.Version is
// the revision that the command requires, where 0 matches any and [IfAbsent] requires that the
// subscription does not exist. The revision argument is 0 if there is no subscription.
func (c *Command) expects(revision uint64) bool {
	return c.Version == 0 || c.Version == revision || c.Version == IfAbsent && revision == 0
}

// subscriptionResult returns a result with the given code. Unless s is the zero value, the result also has
// the id and revision of s.
func (q *queue) subscriptionResult(code Code, s *SubscriptionRecord) Result {
	if s.Number == 0 {
		return Result{Code: code}
	}
	return Result{Code: code, ID: MessageID{q.number, s.Number}, Version: s.Revision}
}

func (m *Machine) subscribe(q *queue, c *Command) Result {
	t := q.topic
	was, _, found := t.find(c.Queue)
	_, state := m.subscriber(q.spool, c.Queue, m.nowMs)
	needsQueue := !c.AnyQueue && (!found || m.rules < SubscriptionOptions)
	deadLetters := c.Subscription.DeadLetterQueue
	target, _ := m.subscriber(q.spool, deadLetters, m.nowMs)
	switch {
	case !c.expects(was.Revision):
		return q.subscriptionResult(CodeVersionConflict, &was)
	case needsQueue && state == SubscriptionQueueMissing:
		return Result{Code: CodeQueueNotFound}
	case needsQueue && state == SubscriptionQueueDraining:
		return Result{Code: CodeQueueDeleting}
	case !c.AnyQueue && deadLetters != "" && deadLetters != was.DeadLetterQueue && target == nil:
		return Result{Code: CodeTargetNotFound}
	case !found && len(t.subscriptions) >= MaxSubscriptions:
		abandoned := m.abandoned(q)
		if abandoned == nil || state != SubscriptionActive || m.rules < SubscriptionOptions {
			return Result{Code: CodeSubscriptionLimit, Max: MaxSubscriptions}
		}
		q.unsubscribe(&Command{Queue: abandoned.Queue})
		t.evicted++
	}
	next := t.put(Subscriber{c.Queue, *c.Subscription}, c.Metadata)
	return q.subscriptionResult(CodeOK, &next)
}

// checkQueues returns CodeOK if a new subscriber's queue and dead-letter queue are active.
func (m *Machine) checkQueues(spool string, s Subscriber) Code {
	_, state := m.subscriber(spool, s.Queue, m.nowMs)
	target, _ := m.subscriber(spool, s.DeadLetterQueue, m.nowMs)
	switch {
	case state == SubscriptionQueueMissing:
		return CodeQueueNotFound
	case state == SubscriptionQueueDraining:
		return CodeQueueDeleting
	case s.DeadLetterQueue != "" && target == nil:
		return CodeTargetNotFound
	}
	return CodeOK
}

// abandoned returns the subscription of a deleted queue that a topic can best spare, or nil. One that still
// fills a dead-letter queue goes last. Among equals, the one that has missed the most publishes goes first,
// because its queue is the least likely to be in the middle of being created again, and then the oldest.
func (m *Machine) abandoned(q *queue) *subscription {
	var skipping, saving []*subscription
	for i := range q.topic.subscriptions {
		s := &q.topic.subscriptions[i]
		switch _, state := m.subscriber(q.spool, s.Queue, m.nowMs); {
		case state == SubscriptionActive:
		case m.target(q, s, m.nowMs) == nil:
			skipping = append(skipping, s)
		default:
			saving = append(saving, s)
		}
	}
	for _, candidates := range [][]*subscription{skipping, saving} {
		if len(candidates) > 0 {
			return slices.MinFunc(candidates, func(a, b *subscription) int {
				return cmp.Or(cmp.Compare(b.Skipped+b.DeadLettered, a.Skipped+a.DeadLettered), cmp.Compare(a.Number, b.Number))
			})
		}
	}
	return nil
}

// put adds or replaces a subscription. If metadata is nil, the subscription keeps what it has.
func (t *topic) put(s Subscriber, metadata *Metadata) SubscriptionRecord {
	was, i, found := t.find(s.Queue)
	t.lastRevision++
	next := was
	next.Subscription, next.Queue, next.Revision = s.Subscription, s.Queue, t.lastRevision
	if metadata != nil {
		next.Metadata = metadata.Text
	}
	if !found {
		next.Number = next.Revision
		t.subscriptions = slices.Insert(t.subscriptions, i, subscription{})
	}
	t.subscriptions[i] = newSubscription(next)
	if next.Filter != was.Filter || next.Filter != "" && next.FilterOnPayload != was.FilterOnPayload {
		t.reviseFilters()
	}
	return next
}

func (q *queue) unsubscribe(c *Command) Result {
	t := q.topic
	was, i, found := t.find(c.Queue)
	switch {
	case !found:
		return Result{Code: CodeSubscriptionNotFound}
	case !c.expects(was.Revision):
		return q.subscriptionResult(CodeVersionConflict, &was)
	}
	t.lastRevision++
	t.subscriptions = slices.Delete(t.subscriptions, i, i+1)
	if was.Filter != "" {
		t.reviseFilters()
	}
	return Result{}
}

// reviseFilters records that a subscription's filter has changed. The machine then rejects any publish
// whose choice of subscriptions (its [Route]) was computed from the earlier filters.
func (t *topic) reviseFilters() {
	t.filterRevision = 0
	if t.hasFilters() {
		t.filterRevision = t.lastRevision
	}
}

func (t *topic) hasFilters() bool {
	return slices.ContainsFunc(t.subscriptions, func(s subscription) bool { return s.Filter != "" })
}

// SubscriptionState says whether a subscription's queue accepts published messages.
type SubscriptionState uint8

// The subscription states. Their numeric values are part of the peer protocol.
const (
	SubscriptionActive        SubscriptionState = 1
	SubscriptionQueueMissing  SubscriptionState = 2
	SubscriptionQueueDraining SubscriptionState = 3
)

// subscriber returns the state of a subscription. If the subscription is active, it also returns the
// subscribed queue, which the caller must not change.
func (m *Machine) subscriber(spool, name string, nowMs int64) (*queue, SubscriptionState) {
	switch q, ok := m.peek(spool, name, nowMs); {
	case !ok:
		return nil, SubscriptionQueueMissing
	case q.state == QueueDraining:
		return nil, SubscriptionQueueDraining
	default:
		return q, SubscriptionActive
	}
}
