package client

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/url"
	"time"
)

// TopicSettings holds the settings for creating or updating a topic. A nil field selects the
// default for a new topic, and leaves an existing topic's value unchanged.
type TopicSettings struct {
	DedupWindowSeconds *int  `json:"dedupWindowSeconds,omitempty"` // The default is 300. With 0, the topic rejects publishes that have a key.
	RequireMatch       *bool `json:"requireMatch,omitempty"`       // If true, a publish that would reach no queue fails with [NoSubscription].

	Force bool `json:"-"` // see [Settings.Force]
}

// AppliedTopicSettings holds all current settings of a topic.
type AppliedTopicSettings struct {
	DedupWindowSeconds int  `json:"dedupWindowSeconds"`
	RequireMatch       bool `json:"requireMatch"`
}

// Topic describes an existing topic. A topic copies each published message to the queues that
// subscribe to it, and holds no messages itself.
type Topic struct {
	Name      string               `json:"name"`
	UID       string               `json:"uid"` // changes if the topic is deleted and created again
	CreatedAt time.Time            `json:"createdAt"`
	Settings  AppliedTopicSettings `json:"settings"`
	Stats     TopicStats           `json:"stats"`

	SubscriptionCount int            `json:"subscriptionCount"`
	Subscriptions     []Subscription `json:"subscriptions"` // sorted by queue; empty in a listing
}

// TopicStats holds the counts of a topic.
type TopicStats struct {
	PublishedTotal int64 `json:"publishedTotal"`
	UnroutedTotal  int64 `json:"unroutedTotal"` // publishes that reached no queue
	DedupKeys      int64 `json:"dedupKeys"`

	// These three are sums over the current subscriptions.
	CopiedTotal       int64 `json:"copiedTotal"`
	SkippedTotal      int64 `json:"skippedTotal"`
	DeadLetteredTotal int64 `json:"deadLetteredTotal"`

	InactiveSubscriptions int   `json:"inactiveSubscriptions"` // those whose queues are missing or draining
	EvictedTotal          int64 `json:"evictedTotal"`          // subscriptions of deleted queues that gave way to new ones
}

// SubscribeOptions are the options of [Client.Subscribe].
type SubscribeOptions struct {
	// Filter selects the messages to copy. It is a JSON object in the syntax of an Amazon SNS
	// filter policy, such as {"type": ["paid"]}. If it is empty, every message is copied.
	Filter json.RawMessage `json:"filter,omitempty"`
	// FilterOn says what the filter examines: "attributes", which is the default, or "payload".
	FilterOn string `json:"filterOn,omitempty"`
	// SNSEnvelope wraps each copy in an SNS notification when an SQS consumer receives it.
	SNSEnvelope bool `json:"snsEnvelope,omitempty"`
	// DeadLetterQueue gets the copies while the subscribed queue is missing or draining.
	DeadLetterQueue string `json:"deadLetterQueue,omitempty"`
	// Unordered stores the copies without their group, so that they are delivered in parallel.
	Unordered bool `json:"unordered,omitempty"`

	// RemoveFilter lets an empty Filter replace the filter of an existing subscription.
	RemoveFilter bool `json:"-"`
	// Replace lets every empty field remove that option of an existing subscription.
	Replace bool `json:"-"`
}

// Subscription describes an existing subscription. The totals count from its creation.
type Subscription struct {
	Queue string `json:"queue"`
	SubscribeOptions
	State         string `json:"state"` // active, queue_missing or queue_draining
	CopiedTotal   int64  `json:"copiedTotal"`
	FilteredTotal int64  `json:"filteredTotal"` // publishes that did not match the filter
	SkippedTotal  int64  `json:"skippedTotal"`  // publishes that the queue missed because it was missing or draining

	DeadLetteredTotal int64    `json:"deadLetteredTotal"`  // copies that went to DeadLetterQueue instead of being skipped
	Warnings          []string `json:"warnings,omitempty"` // the parts of the filter that can never match or look like mistakes
}

// TopicMatch says where a message would go.
type TopicMatch struct {
	Copies        int                 `json:"copies"`
	Subscriptions []SubscriptionMatch `json:"subscriptions"`
}

// SubscriptionMatch says what one subscription would do with a message, and why.
type SubscriptionMatch struct {
	Queue   string `json:"queue"`
	Outcome string `json:"outcome"` // copied, filtered, dead_lettered or skipped
	Reason  string `json:"reason"`
}

func (c *Client) topicPath(topic string) string { return c.inSpool("/topics/" + url.PathEscape(topic)) }

func (c *Client) subscriptionPath(topic, queue string) string {
	return c.topicPath(topic) + "/subscriptions/" + url.PathEscape(queue)
}

// Publish stores a copy of a message in every subscribed queue whose filter matches. It stores either all
// of these copies or none. It is retried like [Client.Send]. The deduplication key is stored in the topic
// instead of in each queue. Publish does not support [Message.Handle], which must be false.
func (c *Client) Publish(ctx context.Context, topic string, m Message) (Sent, error) {
	return c.wrapSend(ctx, operationPublish, topic, m, func(ctx context.Context, m Message) (Sent, error) {
		return c.send(ctx, c.topicPath(topic)+"/publish", m)
	})
}

// PublishBatch is like [Client.SendBatch], but publishes each message as [Client.Publish] does.
func (c *Client) PublishBatch(ctx context.Context, topic string, messages []Message) ([]Result, error) {
	return c.wrapBatch(ctx, Sending{operationPublish, topic, messages}, func(ctx context.Context, messages []Message) ([]Result, error) {
		return c.sendBatch(ctx, c.topicPath(topic)+"/publish-batch", messages)
	})
}

// AckAndPublish is like [Client.AckAndSend], but publishes the message to a topic. The ack and
// all copies are one atomic step.
func (c *Client) AckAndPublish(ctx context.Context, lease, topic string, m Message) (Sent, error) {
	return c.wrapSend(ctx, operationPublish, topic, m, func(ctx context.Context, m Message) (Sent, error) {
		return c.ackAndSend(ctx, target{headerTopic, topic}, ackAndSend{lease, m})
	})
}

// MatchTopic reports which subscriptions a message would reach, without publishing it. It uses the
// message's payload, attributes and tenant, which must fit into 64 KiB of JSON.
func (c *Client) MatchTopic(ctx context.Context, topic string, m Message) (TopicMatch, error) {
	return fetch[TopicMatch](ctx, c, call{method: http.MethodPost, path: c.topicPath(topic) + "/match"}.withJSON(struct {
		Payload    string            `json:"payload"`
		Attributes map[string]string `json:"attributes,omitempty"`
		Tenant     string            `json:"tenant,omitempty"`
	}{string(m.Payload), m.Attributes, m.Tenant}))
}

// CreateTopic creates a topic. If the topic exists, CreateTopic succeeds provided that the
// settings are equal, and otherwise fails with [TopicExists].
func (c *Client) CreateTopic(ctx context.Context, topic string, s TopicSettings) (Topic, error) {
	return fetch[Topic](ctx, c, call{effect: once, method: http.MethodPut, path: c.topicPath(topic)}.withJSON(s))
}

// CreateTopicWith is like [Client.CreateTopic], but a new topic appears together with its subscriptions, by queue, so that
// no publish misses one. A topic that exists keeps its own.
func (c *Client) CreateTopicWith(ctx context.Context, topic string, s TopicSettings, subscriptions map[string]SubscribeOptions) (Topic, error) {
	body := struct {
		TopicSettings
		Subscriptions map[string]SubscribeOptions `json:"subscriptions,omitempty"`
	}{s, subscriptions}
	return fetch[Topic](ctx, c, call{effect: once, method: http.MethodPut, path: c.topicPath(topic)}.withJSON(body))
}

// UpdateTopic changes the given settings, of which there must be at least one. Changing the
// deduplication window makes the topic forget all its keys, and so needs [TopicSettings.Force]. If uid is not empty,
// UpdateTopic fails with [TopicReplaced] unless the topic has that uid.
func (c *Client) UpdateTopic(ctx context.Context, topic, uid string, s TopicSettings) (Topic, error) {
	q := url.Values{}
	set(q, "uid", uid)
	return fetch[Topic](ctx, c, call{effect: everyTime, method: http.MethodPatch, path: c.topicPath(topic), query: q}.withJSON(s).losingOnlyIf(s.Force))
}

// DeleteTopic removes a topic with its subscriptions and deduplication keys. Messages that were published
// to it stay in their queues. The uid works as in [Client.UpdateTopic].
func (c *Client) DeleteTopic(ctx context.Context, topic, uid string) error {
	q := url.Values{}
	set(q, "uid", uid)
	_, err := c.do(ctx, call{effect: onceWith(uid), method: http.MethodDelete, path: c.topicPath(topic), query: q, read: noBody(http.StatusNoContent)})
	return err
}

// Topic returns a topic with its subscriptions.
func (c *Client) Topic(ctx context.Context, topic string) (Topic, error) {
	return fetch[Topic](ctx, c, call{method: http.MethodGet, path: c.topicPath(topic)})
}

// Topics lists topics by name.
func (c *Client) Topics(ctx context.Context, l List) (Page[Topic], error) {
	return fetch[Page[Topic]](ctx, c, call{method: http.MethodGet, path: c.inSpool("/topics"), query: l.query()})
}

// Subscribe subscribes an existing queue to a topic, so that the queue gets a copy of each message
// published from now on. If the subscription exists, Subscribe replaces all of its options, but fails
// rather than remove one without [SubscribeOptions.Replace].
func (c *Client) Subscribe(ctx context.Context, topic, queue string, o SubscribeOptions) (Subscription, error) {
	if o.RemoveFilter && len(o.Filter) == 0 {
		o.Filter = json.RawMessage("null")
	}
	// Turn off HTML escaping. The server stores the filter as text, and the operators < and > should stay
	// readable there.
	var body bytes.Buffer
	encoder := json.NewEncoder(&body)
	encoder.SetEscapeHTML(false)
	if encoder.Encode(o) != nil {
		return Subscription{}, invalid(errors.New("the filter is not valid JSON"))
	}
	header := http.Header{"Content-Type": {"application/json"}}
	if !o.RemoveFilter && !o.Replace {
		header.Set("Prefer", "keep-filter")
	}
	return fetch[Subscription](ctx, c, call{effect: once, method: http.MethodPut, path: c.subscriptionPath(topic, queue), header: header, body: body.Bytes()}.losingOnlyIf(o.Replace))
}

// Unsubscribe stops copying a topic's messages to a queue. The queue keeps the copies that it has.
func (c *Client) Unsubscribe(ctx context.Context, topic, queue string) error {
	_, err := c.do(ctx, call{effect: everyTime, method: http.MethodDelete, path: c.subscriptionPath(topic, queue), read: noBody(http.StatusNoContent)})
	return err
}
