package sqs

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi/internal/sqs/wire"
)

// locateEndpoint sets c.Queue to the queue that a Subscribe request names as its endpoint.
func (c *Call) locateEndpoint() *wire.Error {
	r := &c.Request
	account, queue := parseARN(r.Endpoint)
	switch {
	case strings.EqualFold(r.SubscriptionProtocol, "http"), strings.EqualFold(r.SubscriptionProtocol, "https"):
		return invalid("Topics deliver only to queues. To call an HTTP endpoint, subscribe a queue with the protocol sqs, and run: spoolraft work --url URL QUEUE")
	case !strings.EqualFold(r.SubscriptionProtocol, "sqs"):
		return invalid("The Protocol %s is not supported: topics deliver only to queues, with the protocol sqs", wire.Quote(r.SubscriptionProtocol))
	case queue == "":
		return invalid("The Endpoint %s is not the ARN of a queue; use the queue's attribute QueueArn", wire.Quote(r.Endpoint))
	case !c.isAccountOf(c.Spool, account):
		return invalid("The queue must be in the topic's account %s, because messages never move between spools", c.accountOf(c.Spool))
	case isFIFO(queue) && !isFIFO(c.Topic):
		return invalid("A FIFO queue cannot subscribe to a standard SNS topic; use a FIFO topic")
	}
	c.Queue = strings.Clone(queue)
	return c.checkReach()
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
			if name := firstDifference(given, c.settingsOf(&t.Subscriptions[i])); name != "" {
				return nil, errExists("Subscription", "Attributes", name, "SetSubscriptionAttributes")
			}
			id = fsm.MessageID{Queue: t.Number, Message: t.Subscriptions[i].Number}
			c.upgradeSubscriptions(t) // The topic may have only native publishers.
			return nil, nil
		case !c.Caller.Admin:
			return nil, errNeedsAdmin("subscription")
		}
		if err := c.checkRedrive(given[attrRedrive]); err != nil {
			return nil, err
		}
		attributes := map[string]string{attrEndpoint: plainARN(c.Request.Endpoint), attrTopicARN: c.givenARN, attrPrincipal: c.callerARN()}
		maps.Copy(attributes, given)
		return c.subscribeCommand(t, nil, attributes)
	})
	if err == nil {
		c.Response.Text("SubscriptionArn", subscriptionARN(c.topicARN(c.Topic), cmp.Or(id, result.ID)))
	}
	return err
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
	if c.Request.Attribute == (wire.Pair{Key: attrRaw}) {
		return invalid("The attribute %s must be %s", attrRaw, boolean.expected)
	}
	given, err := givenSubscriptionAttributes([]wire.Pair{c.Request.Attribute})
	if err != nil {
		return err
	}
	_, err = c.changeTopic(func(t topic) (*fsm.Command, *wire.Error) {
		s := c.findSubscription(t)
		if s == nil {
			return nil, errNoSubscription
		}
		if !c.Caller.Admin {
			return nil, unlessDifferent(differentSetting(given, c.settingsOf(s), subscriptionDefaults))
		}
		if err := c.checkRedrive(given[attrRedrive]); err != nil {
			return nil, err
		}
		attributes := c.settingsOf(s)
		maps.Copy(attributes, given)
		return c.subscribeCommand(t, s, attributes)
	})
	return err
}

// describe returns the response members that describe a subscription both in listings and in
// GetSubscriptionAttributes.
func (c *Call) describe(t topic, s *fsm.SubscriptionInfo) map[string]string {
	stored := c.settingsOf(s)
	given := func(service wire.Service, name string) string {
		if account, _ := splitARN(service, stored[name]); !c.isAccountOf(c.Spool, account) {
			return "" // There is none, or the server has had another account.
		}
		return stored[name]
	}
	arn := cmp.Or(c.givenARN, given(wire.SNS, attrTopicARN), c.topicARN(t.Name))
	return map[string]string{
		"SubscriptionArn": subscriptionARN(arn, fsm.MessageID{Queue: t.Number, Message: s.Number}), attrTopicARN: arn,
		"Owner": c.accountOf(c.Spool), "Protocol": "sqs", attrEndpoint: cmp.Or(given(wire.SQS, attrEndpoint), c.arn(s.Queue)),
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
	all := c.settingsOf(s)
	if s.Filter == "" {
		delete(all, attrFilter)
		delete(all, attrFilterScope)
	}
	maps.Copy(all, c.describe(t, s))
	all[attrPrincipal] = cmp.Or(all[attrPrincipal], "arn:aws:iam::"+c.accountOf(c.Spool)+":root")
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
