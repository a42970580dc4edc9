package sqs

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi/internal/sqs/wire"
	"github.com/spoolraft/spoolraft/internal/filter"
)

const (
	attrRaw         = "RawMessageDelivery"
	attrFilter      = "FilterPolicy"
	attrFilterScope = "FilterPolicyScope"

	scopeAttributes = "MessageAttributes"
	scopeBody       = "MessageBody"
)

// subscriptionSettings lists the writable attributes of a subscription. The attributes attrRaw, attrFilter
// and attrFilterScope set fields of [fsm.Subscription]. The others have no effect on delivery.
var subscriptionSettings = map[string]syntax{
	attrRaw:               boolean,
	attrFilter:            anyText, // subscribeCommand validates the filter together with its scope.
	attrFilterScope:       oneOf(scopeAttributes, scopeBody),
	attrRedrive:           policySyntax,
	"DeliveryPolicy":      policySyntax,
	"ReplayPolicy":        noPolicy,
	"SubscriptionRoleArn": noPolicy,
}

func givenSubscriptionAttributes(attributes []wire.Pair) (map[string]string, *wire.Error) {
	return normalizeAll(attributes, func(name string) (syntax, bool) {
		s, known := subscriptionSettings[name]
		return s, known
	})
}

// settingsOf returns a subscription's writable attributes.
func settingsOf(s *fsm.SubscriptionInfo) map[string]string {
	all := make(map[string]string)
	_ = json.Unmarshal([]byte(s.Metadata), &all) // A subscription from the native API has no metadata.
	all[attrRaw], all[attrFilter], all[attrFilterScope] = strconv.FormatBool(!s.SNSEnvelope), "{}", scopeAttributes
	if s.Filter != "" {
		all[attrFilter] = escapeNoncharacters(s.Filter)
	}
	if s.FilterOnPayload {
		all[attrFilterScope] = scopeBody
	}
	return all
}

// subscribeCommand returns a command that subscribes a queue to t, replacing all attributes of any
// existing subscription. The queue is not set here; [Call.do] fills it in. The command succeeds only if
// the subscription still has the given revision.
func subscribeCommand(t topic, revision uint64, attributes map[string]string) (*fsm.Command, *wire.Error) {
	s := &fsm.Subscription{Filter: attributes[attrFilter], FilterOnPayload: attributes[attrFilterScope] == scopeBody, SNSEnvelope: attributes[attrRaw] != "true"}
	on := filter.OnAttributes
	if s.FilterOnPayload {
		on = filter.OnPayload
	}
	parsed, err := filter.Parse(s.Filter, on)
	if err != nil {
		return nil, invalid("The %s is invalid for the %s %s: %v", attrFilter, attrFilterScope, [...]string{scopeAttributes, scopeBody}[on], err)
	}
	if parsed.Empty() {
		s.Filter = ""
	}
	others := maps.Clone(attributes)
	maps.DeleteFunc(others, func(name, value string) bool {
		return value == "" || name == attrRaw || name == attrFilter || name == attrFilterScope
	})
	text, _ := json.Marshal(others) // Encoding strings cannot fail.
	if len(text) > fsm.MaxSubscriptionMetadataBytes {
		return nil, invalid("The subscription's policies together exceed %d bytes", fsm.MaxSubscriptionMetadataBytes)
	}
	return &fsm.Command{Op: fsm.OpSubscribe, UID: t.UID, Version: revision, Subscription: s, Metadata: &fsm.Metadata{Text: string(text)}}, nil
}

// locateEndpoint sets c.Queue to the queue that a Subscribe request names as its endpoint.
func (c *Call) locateEndpoint() *wire.Error {
	r := &c.Request
	account, queue := parseARN(r.Endpoint)
	switch {
	case !strings.EqualFold(r.SubscriptionProtocol, "sqs"):
		return invalid("The Protocol %s is not supported: topics deliver only to queues, with the protocol sqs", wire.Quote(r.SubscriptionProtocol))
	case queue == "":
		return invalid("The Endpoint %s is not the ARN of a queue; use the queue's attribute QueueArn", wire.Quote(r.Endpoint))
	case !IsAccountOf(c.Spool, account):
		return invalid("The queue must be in the topic's account %s, because messages never move between spools", accountOf(c.Spool))
	case isFIFO(queue) && !isFIFO(c.Topic):
		return invalid("A FIFO queue can subscribe only to a FIFO topic")
	}
	c.Queue = strings.Clone(queue)
	return nil
}

func subscribe(c *Call) *wire.Error {
	if err := c.locateEndpoint(); err != nil {
		return err
	}
	given, err := givenSubscriptionAttributes(c.Request.Attributes)
	if err != nil {
		return err
	}
	var id fsm.MessageID
	result, err := c.changeTopic(func(t topic) (*fsm.Command, *wire.Error) {
		if !t.exists() {
			return nil, errNoTopic
		}
		i := slices.IndexFunc(t.Subscriptions, func(s fsm.SubscriptionInfo) bool { return s.Queue == c.Queue })
		switch {
		case i >= 0:
			if name := firstDifference(given, settingsOf(&t.Subscriptions[i])); name != "" {
				// The message must contain the word "exists", because the MassTransit framework looks for that word to
				// decide that it should update the subscription.
				return nil, invalid("The subscription already exists with a different value for the attribute %s; use SetSubscriptionAttributes to change it", name)
			}
			id = fsm.MessageID{Queue: t.Number, Message: t.Subscriptions[i].Number}
			return nil, nil
		case !c.Caller.Admin:
			return nil, errNeedsAdmin("subscription")
		}
		return subscribeCommand(t, fsm.IfAbsent, given)
	})
	if err == nil {
		c.Response.Text("SubscriptionArn", c.subscriptionARN(c.Topic, cmp.Or(id, result.ID)))
	}
	return c.asEndpointError(&result, err)
}

// visibleSubscriptions returns the subscriptions of t, except those whose queue has no valid SQS name.
func visibleSubscriptions(t topic) []fsm.SubscriptionInfo {
	return slices.DeleteFunc(slices.Clone(t.Subscriptions), func(s fsm.SubscriptionInfo) bool { return nativeName(awsName(s.Queue)) == "" })
}

// findSubscription returns the subscription that the request names, and sets c.Queue to that
// subscription's queue. It returns nil if there is no such subscription.
func (c *Call) findSubscription(t topic) *fsm.SubscriptionInfo {
	if !t.exists() {
		return nil
	}
	_, text := splitSubscriptionARN(c.Request.SubscriptionArn)
	id, _ := ParseMessageID(text) // An invalid text yields the zero id, which matches no subscription.
	for _, s := range visibleSubscriptions(t) {
		if id == (fsm.StableID{Queue: t.Number, Message: s.Number}) {
			c.Queue = s.Queue
			return &s
		}
	}
	return nil
}

func unsubscribe(c *Call) *wire.Error {
	_, err := c.changeTopic(func(t topic) (*fsm.Command, *wire.Error) {
		if s := c.findSubscription(t); s != nil {
			return &fsm.Command{Op: fsm.OpUnsubscribe, UID: t.UID, Version: s.Revision}, nil
		}
		return nil, nil
	})
	return err
}

func setSubscriptionAttributes(c *Call) *wire.Error {
	given, err := givenSubscriptionAttributes([]wire.Pair{c.Request.Attribute})
	if err != nil {
		return err
	}
	result, err := c.changeTopic(func(t topic) (*fsm.Command, *wire.Error) {
		s := c.findSubscription(t)
		if s == nil {
			return nil, errNoSubscription
		}
		attributes := settingsOf(s)
		maps.Copy(attributes, given)
		return subscribeCommand(t, s.Revision, attributes)
	})
	return c.asEndpointError(&result, err)
}

// asEndpointError reports a missing queue as an invalid parameter, because NotFound would mean
// that the topic or the subscription is missing.
func (c *Call) asEndpointError(r *fsm.Result, err *wire.Error) *wire.Error {
	if r.Code == fsm.CodeQueueNotFound || r.Code == fsm.CodeQueueDeleting {
		return invalid("The queue %s does not exist or is being deleted; create it first", awsName(c.Queue))
	}
	return err
}

// describe returns the response members that describe a subscription both in listings and in
// GetSubscriptionAttributes.
func (c *Call) describe(t topic, s *fsm.SubscriptionInfo) map[string]string {
	return map[string]string{
		"SubscriptionArn": c.subscriptionARN(t.Name, fsm.MessageID{Queue: t.Number, Message: s.Number}), "TopicArn": c.topicARN(t.Name),
		"Owner": accountOf(c.Spool), "Protocol": "sqs", "Endpoint": c.arn(s.Queue),
	}
}

func getSubscriptionAttributes(c *Call) *wire.Error {
	t, err := c.readTopic(c.Topic)
	if err != nil && err != errNoTopic {
		return err
	}
	s := c.findSubscription(t)
	if s == nil {
		return errNoSubscription
	}
	all := settingsOf(s)
	if s.Filter == "" {
		delete(all, attrFilter)
		delete(all, attrFilterScope)
	}
	maps.Copy(all, c.describe(t, s))
	all["PendingConfirmation"], all["ConfirmationWasAuthenticated"] = "false", "true"
	c.Response.Pairs(nameAttributes, sortedPairs(all))
	return nil
}

func (c *Call) writeSubscriptions(topics ...topic) {
	var all []map[string]string
	for _, t := range topics {
		for _, s := range visibleSubscriptions(t) {
			all = append(all, c.describe(t, &s))
		}
	}
	c.Response.Objects(wire.Name{JSON: "Subscriptions"}, len(all), func(i int) {
		for _, p := range sortedPairs(all[i]) {
			c.Response.Text(p.Key, p.Value)
		}
	})
}

// listSubscriptionsByTopic lists the subscriptions of one topic. It never issues a NextToken, because the
// maximum number of subscriptions of a topic fits in one page.
func listSubscriptionsByTopic(c *Call) *wire.Error {
	if c.Request.NextToken != "" {
		return errBadToken
	}
	t, err := c.readTopic(c.Topic)
	if err == nil {
		c.writeSubscriptions(t)
	}
	return err
}

// listSubscriptions lists the subscriptions of all topics. It never splits a topic's subscriptions across
// pages, so that the NextToken only has to hold a topic's name.
func listSubscriptions(c *Call) *wire.Error {
	var topics []topic
	count := 0
	token, err := c.eachTopic(func(listed *fsm.TopicStats) (bool, *wire.Error) {
		if listed.SubscriptionCount == 0 {
			return false, nil
		}
		t, err := c.readTopic(listed.Name)
		switch {
		case err == errNoTopic: // Another request has just deleted the topic.
			return false, nil
		case err != nil:
			return false, err
		case count > 0 && count+len(t.Subscriptions) > snsPage:
			return true, nil
		}
		topics, count = append(topics, t), count+len(t.Subscriptions)
		return false, nil
	})
	if err == nil {
		c.writeSubscriptions(topics...)
		c.Response.OptionalText("NextToken", token)
	}
	return err
}
