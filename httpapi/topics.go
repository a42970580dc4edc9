package httpapi

import (
	"encoding/json"
	"net/http"
	"slices"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi/internal/format"
	"github.com/spoolraft/spoolraft/internal/filter"
)

type topicJSON struct {
	Name              string             `json:"name"`
	UID               string             `json:"uid"`
	CreatedAt         string             `json:"createdAt"`
	Settings          topicSettingsJSON  `json:"settings"`
	Stats             topicStatsJSON     `json:"stats"`
	SubscriptionCount int                `json:"subscriptionCount"`
	Subscriptions     []subscriptionJSON `json:"subscriptions,omitzero"` // nil in a listing of all topics
}

type topicSettingsJSON struct {
	DedupWindowSeconds uint32 `json:"dedupWindowSeconds"`
	RequireMatch       bool   `json:"requireMatch"`
}

type topicStatsJSON struct {
	PublishedTotal uint64 `json:"publishedTotal"`
	UnroutedTotal  uint64 `json:"unroutedTotal"`
	DedupKeys      uint64 `json:"dedupKeys"`

	CopiedTotal           uint64 `json:"copiedTotal"`
	SkippedTotal          uint64 `json:"skippedTotal"`
	DeadLetteredTotal     uint64 `json:"deadLetteredTotal"`
	InactiveSubscriptions int    `json:"inactiveSubscriptions"`
	EvictedTotal          uint64 `json:"evictedTotal"`
}

type subscriptionJSON struct {
	Queue         string          `json:"queue"`
	Filter        json.RawMessage `json:"filter,omitempty"`
	FilterOn      string          `json:"filterOn"`
	SNSEnvelope   bool            `json:"snsEnvelope"`
	State         string          `json:"state"`
	CopiedTotal   uint64          `json:"copiedTotal"`
	FilteredTotal uint64          `json:"filteredTotal"`
	SkippedTotal  uint64          `json:"skippedTotal"`

	DeadLetteredTotal uint64   `json:"deadLetteredTotal"`
	DeadLetterQueue   string   `json:"deadLetterQueue,omitempty"`
	Unordered         bool     `json:"unordered"`
	FilterText        string   `json:"filterText,omitempty"` // for clients whose JSON parsers round numbers
	Warnings          []string `json:"warnings,omitempty"`
}

var subscriptionStateNames = [...]string{
	fsm.SubscriptionActive:        "active",
	fsm.SubscriptionQueueMissing:  "queue_missing",
	fsm.SubscriptionQueueDraining: "queue_draining",
}

// listedTopicOf converts a topic without its subscriptions.
func listedTopicOf(t *fsm.TopicStats) topicJSON {
	return topicJSON{
		Name:      t.Name,
		UID:       t.UID,
		CreatedAt: format.Time(t.CreatedAtMs),
		Settings:  topicSettingsJSON{DedupWindowSeconds: t.Settings.DedupWindowSeconds, RequireMatch: t.Settings.RequireMatch},
		Stats: topicStatsJSON{
			PublishedTotal: t.Published, UnroutedTotal: t.Unrouted, DedupKeys: t.DedupKeys, CopiedTotal: t.Copied, SkippedTotal: t.Skipped,
			DeadLetteredTotal: t.DeadLettered, InactiveSubscriptions: t.Inactive, EvictedTotal: t.Evicted,
		},
		SubscriptionCount: t.SubscriptionCount,
	}
}

func topicOf(t *fsm.TopicStats) topicJSON {
	out := listedTopicOf(t)
	out.Subscriptions = make([]subscriptionJSON, len(t.Subscriptions))
	for i := range t.Subscriptions {
		out.Subscriptions[i] = subscriptionOf(&t.Subscriptions[i])
	}
	return out
}

func subscriptionOf(s *fsm.SubscriptionInfo) subscriptionJSON {
	out := subscriptionJSON{
		Queue: s.Queue, Filter: json.RawMessage(s.Filter), FilterOn: filterOnAttributes, SNSEnvelope: s.SNSEnvelope,
		State: subscriptionStateNames[s.State], CopiedTotal: s.Copied, FilteredTotal: s.Filtered, SkippedTotal: s.Skipped,
		DeadLetteredTotal: s.DeadLettered, DeadLetterQueue: s.DeadLetterQueue, Unordered: s.Unordered, FilterText: s.Filter,
	}
	if f, err := filter.Parse(s.Filter, filter.ScopeOf(s.FilterOnPayload)); err == nil {
		out.Warnings = f.Warnings()
	}
	if s.FilterOnPayload {
		out.FilterOn = filterOnPayload
	}
	return out
}

func createTopic(c *request) *problem {
	patch, first, err := parseNewTopic(c.payload)
	if err != nil {
		return problemOfInput(err)
	}
	if first != nil {
		if p := c.checkFirstSubscribers(*first); p != nil {
			return p
		}
	}
	result, p := c.do(&fsm.Command{Op: fsm.OpCreateTopic, Spool: c.spool, Topic: c.topic, TopicPatch: &patch, Subscribers: first})
	if refusesQueue(result.Code) {
		return c.problemOfSubscribers(*first)
	}
	if p != nil {
		return p
	}
	if result.Code == fsm.CodeDuplicate {
		c.change = nil
		return c.respondWithTopic(http.StatusOK, result.Topic)
	}
	if first != nil {
		return c.respondWithTopic(http.StatusCreated, result.Topic)
	}
	c.respondJSON(http.StatusCreated, topicOf(&fsm.TopicStats{TopicInfo: *result.Topic}))
	return nil
}

func refusesQueue(code fsm.Code) bool {
	return code == fsm.CodeQueueNotFound || code == fsm.CodeQueueDeleting || code == fsm.CodeTargetNotFound
}

// problemOfSubscribers names the queue for which the first subscriptions of a topic were refused.
func (c *request) problemOfSubscribers(all fsm.Subscribers) *problem {
	for _, s := range all {
		for _, name := range []string{s.Queue, s.DeadLetterQueue} {
			if name == "" {
				continue
			}
			a, err := c.s.broker.Read(c.r.Context(), fsm.Query{Kind: fsm.QueryQueue, Spool: c.spool, Queue: name})
			switch {
			case err != nil:
				return problemOfError(err)
			case a.Code != fsm.CodeOK:
				return problemOfResult(&fsm.Result{Code: a.Code}, name)
			case a.Queues[0].State != fsm.QueueActive:
				return problemQueueDeleting
			}
		}
	}
	return problemOfError(fsm.NotAppliedError("a subscribed queue was created at the same moment"))
}

func updateTopic(c *request) *problem {
	patch, err := ParseTopicSettings(c.payload)
	if err != nil {
		return problemOfInput(err)
	}
	if patch == (fsm.TopicPatch{}) {
		return badRequest("The body must contain at least one setting")
	}
	if p := c.reserveTopic(); p != nil {
		return p
	}
	if p := c.refuseLosses(func() (lossesJSON, *problem) { return c.lossesOfTopic(patch) }); p != nil {
		return p
	}
	result, p := c.do(&fsm.Command{Op: fsm.OpUpdateTopic, Spool: c.spool, Topic: c.topic, UID: c.query.uid, TopicPatch: &patch})
	if p != nil {
		return p
	}
	return c.respondWithTopic(http.StatusOK, result.Topic)
}

// respondWithTopic responds with the topic that a command has just changed. The settings come from info,
// which is the command's result. The statistics and subscriptions come from a new read.
func (c *request) respondWithTopic(status int, info *fsm.TopicInfo) *problem {
	topic, p := c.rereadTopic(info.Number)
	if p != nil {
		return p
	}
	topic.TopicInfo = *info
	c.respondJSON(status, topicOf(&topic))
	return nil
}

// rereadTopic reads the topic that a command has just changed. The result is zero if another
// request has deleted that topic since.
func (c *request) rereadTopic(number uint64) (fsm.TopicStats, *problem) {
	switch result, p := c.read(fsm.Query{Kind: fsm.QueryTopic, Topic: c.topic}); {
	case p == nil && result.Topics[0].Number == number:
		return result.Topics[0], nil
	case p != nil && p.status != http.StatusNotFound:
		// The change to the topic has already been applied, and only reading the topic back has failed. The usual
		// error for a failed read says that nothing was changed, so report an unconfirmed outcome instead.
		return fsm.TopicStats{}, problemUnconfirmed
	default:
		return fsm.TopicStats{}, nil
	}
}

func deleteTopic(c *request) *problem {
	if _, p := c.do(&fsm.Command{Op: fsm.OpDeleteTopic, Spool: c.spool, Topic: c.topic, UID: c.query.uid}); p != nil {
		return p
	}
	c.respond(http.StatusNoContent)
	return nil
}

func getTopic(c *request) *problem {
	result, p := c.read(fsm.Query{Kind: fsm.QueryTopic, Topic: c.topic})
	if p != nil {
		return p
	}
	c.respondJSON(http.StatusOK, topicOf(&result.Topics[0]))
	return nil
}

func listTopics(c *request) *problem {
	query, convert := fsm.Query{Kind: fsm.QueryTopics, Match: c.query.match, MaxBytes: partBytes}, listedTopicOf
	if len(c.query.queues) > 1 {
		return badRequest("The query parameter queue is given more than once")
	}
	if len(c.query.queues) == 1 {
		query.Queue, convert = c.query.queues[0], topicOf
	}
	return respondInParts(c, func(after string, limit int) (page[topicJSON], *problem) {
		query.After = after
		query.Limit = limit
		result, p := c.read(query)
		return pageOf(result.Topics, result.More, convert, func(t *fsm.TopicStats) string { return t.Name }), p
	})
}

func subscribe(c *request) *problem {
	fields, err := ParseSubscription(c.payload)
	if err != nil {
		return problemOfInput(err)
	}
	if fields.DeadLetterQueue == c.queue {
		return badRequest("The field deadLetterQueue must name another queue than the subscribed one")
	}
	if p := c.reserveTopic(); p != nil {
		return p
	}
	if p := c.checkReplacement(fields); p != nil {
		return p
	}
	result, p := c.do(&fsm.Command{Op: fsm.OpSubscribe, Spool: c.spool, Topic: c.topic, Queue: c.queue, Subscription: &fields})
	if p != nil {
		return p
	}
	stored := fsm.SubscriptionInfo{SubscriptionRecord: fsm.SubscriptionRecord{Subscription: fields, Queue: c.queue}, State: fsm.SubscriptionActive}
	if result.Created() {
		c.respondJSON(http.StatusCreated, subscriptionOf(&stored))
		return nil
	}
	// A replaced subscription keeps its counters, so read them for the response. In this result, ID.Queue is
	// the topic's number and ID.Message is the subscription's number.
	topic, p := c.rereadTopic(result.ID.Queue)
	if p != nil {
		return p
	}
	if i := slices.IndexFunc(topic.Subscriptions, func(s fsm.SubscriptionInfo) bool { return s.Number == result.ID.Message }); i >= 0 {
		stored = topic.Subscriptions[i]
		stored.Subscription = fields
	}
	c.respondJSON(http.StatusOK, subscriptionOf(&stored))
	return nil
}

// preferFilter is the value of the Prefer header with which a client asks to have a request without a filter refused if the
// subscription has one.
const preferFilter = "keep-filter"

// checkReplacement compares a subscription with the stored one.
func (c *request) checkReplacement(want fsm.Subscription) *problem {
	result, p := c.read(fsm.Query{Kind: fsm.QueryTopic, Topic: c.topic})
	if p != nil {
		return p
	}
	var have fsm.Subscription
	for _, s := range subscriptionsIn(result) {
		if s.Queue == c.queue {
			have = s.Subscription
		}
	}
	if have.Filter != "" && want.Filter == "" && c.prefers(preferFilter) {
		return badRequest("The subscription has a filter and the request has none, so the queue would get every message. " +
			"Repeat the filter, or remove it with --replace or your client's option for that")
	}
	isLost := map[string]bool{
		"filter":          have.Filter != "",
		"filterOn":        have.FilterOnPayload && want.Filter != "",
		"snsEnvelope":     have.SNSEnvelope,
		"deadLetterQueue": have.DeadLetterQueue != "",
		"unordered":       have.Unordered,
	}
	if p := c.refuseOmissions(isLost); p != nil {
		return p
	}
	return c.checkSubscription(c.queue, have, want)
}

func unsubscribe(c *request) *problem {
	if _, p := c.do(&fsm.Command{Op: fsm.OpUnsubscribe, Spool: c.spool, Topic: c.topic, Queue: c.queue}); p != nil {
		return p
	}
	c.respond(http.StatusNoContent)
	return nil
}
