package sqs

import (
	"cmp"
	"slices"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi/internal/sqs/wire"
)

// topic is a native topic with its decoded metadata.
type topic struct {
	*fsm.TopicStats
	meta *metadata // shared with other calls; clone it before changing it
}

func (c *Call) topicOf(a *fsm.QueryResult) topic {
	stats := &a.Topics[0]
	return topic{stats, c.adapter.metadata.decode(stats.Number, stats.Metadata.Text)}
}

// localTopic returns the call's topic from this node's local state, or the zero value if that has none to trust.
func (c *Call) localTopic() topic {
	local, err := c.adapter.Broker.ReadStale(c.ctx, fsm.Query{Kind: fsm.QueryTopic, Spool: c.Spool, Topic: c.Topic})
	if err != nil || local.Code != fsm.CodeOK || c.distrustsLocal {
		return topic{}
	}
	return c.topicOf(&local)
}

// readTopic reads a topic of the call's spool linearizably, with its subscriptions.
func (c *Call) readTopic(name string) (topic, *wire.Error) {
	result, err := c.read(fsm.Query{Kind: fsm.QueryTopic, Topic: name})
	if err != nil {
		return topic{}, err
	}
	return c.topicOf(&result), nil
}

// changeTopic reads the call's topic and passes it to the "decide" callback, which gets the zero value if
// the topic does not exist. If the callback returns a command, changeTopic proposes it. If another request
// has changed the topic in the meantime, changeTopic starts over.
func (c *Call) changeTopic(decide func(t topic) (*fsm.Command, *wire.Error)) (fsm.Result, *wire.Error) {
	for c.hasTime() {
		t, err := c.readTopic(c.Topic)
		if err != nil && err != errNoTopic {
			return fsm.Result{}, err
		}
		command, err := decide(t)
		if err != nil {
			return fsm.Result{}, err
		}
		var result fsm.Result
		if command != nil {
			result, err = c.do(command)
		}
		switch result.Code {
		case fsm.CodeVersionConflict, fsm.CodeTopicReplaced, fsm.CodeTopicNotFound, fsm.CodeSubscriptionNotFound, fsm.CodeTopicExists, fsm.CodeDuplicate:
			continue
		case fsm.CodeOK:
			if command != nil && err == nil {
				c.catchUp()
			}
		}
		return result, err
	}
	return fsm.Result{}, errTopicConflict
}

func (t topic) exists() bool { return t.TopicStats != nil }

// updateTopic changes the metadata of the call's topic.
func (c *Call) updateTopic(change func(next *metadata) *wire.Error) *wire.Error {
	_, err := c.changeTopic(func(t topic) (*fsm.Command, *wire.Error) {
		if !t.exists() {
			return nil, errNoTopic
		}
		next := t.meta.clone()
		if err := change(next); err != nil {
			return nil, err
		}
		encoded, err := next.encode(t.Metadata.Revision)
		return &fsm.Command{Op: fsm.OpUpdateTopic, UID: t.UID, Metadata: encoded}, err
	})
	return err
}

func createTopic(c *Call) *wire.Error {
	given, err := c.givenTopicAttributes(c.Request.Attributes)
	if err != nil {
		return err
	}
	if _, ok := noPolicy.normalize(c.Request.DataProtectionPolicy); !ok {
		return invalid("Data protection policies are not supported; omit DataProtectionPolicy")
	}
	meta := new(metadata).clone()
	meta.set(given)
	meta.ChecksTags = true
	if err := addTopicTags(meta, c.Request.Tags); err != nil {
		return err
	}
	_, err = c.changeTopic(func(t topic) (*fsm.Command, *wire.Error) {
		switch {
		case t.exists():
			if name := firstDifference(given, c.attributesOfTopic(t)); name != "" {
				return nil, errExists("Topic", "Attributes", name, "SetTopicAttributes")
			}
			for _, tag := range c.Request.Tags {
				// A topic from a file or the native API never had the tags, and one without ChecksTags may have outdated ones.
				if value, ok := t.meta.Tags[tag.Key]; (!ok || value != tag.Value) && t.meta.ChecksTags {
					return nil, errExists("Topic", "Tags", tag.Key, "TagResource")
				}
			}
			return nil, nil
		case isFIFO(c.Topic) && given[attrFIFOTopic] != "true":
			return nil, errTopicType
		case !c.Caller.Admin:
			return nil, errNeedsAdmin("topic")
		}
		encoded, err := meta.encode(0)
		return &fsm.Command{Op: fsm.OpCreateTopic, Metadata: encoded}, err
	})
	if err == nil {
		c.Response.Text("TopicArn", c.topicARN(c.Topic))
	}
	return err
}

func deleteTopic(c *Call) *wire.Error {
	_, err := c.changeTopic(func(t topic) (*fsm.Command, *wire.Error) {
		if !t.exists() {
			return nil, nil
		}
		return &fsm.Command{Op: fsm.OpDeleteTopic, UID: t.UID}, nil
	})
	return err
}

// snsPage is the number of topics or subscriptions in one response.
const snsPage = 100

// eachTopic calls the "visit" callback for each topic that has a valid SNS name, starting at the request's
// NextToken. If the callback reports that the page is full, eachTopic stops and returns a token for the
// next page. The next page starts with the topic that did not fit.
func (c *Call) eachTopic(visit func(*fsm.TopicStats) (full bool, err *wire.Error)) (nextToken string, err *wire.Error) {
	query := fsm.Query{Kind: fsm.QueryTopics, Limit: snsPage + 1}
	if query.After, err = c.pageStart(fsm.ValidTopicName); err != nil {
		return "", err
	}
	for {
		result, err := c.read(query)
		if err != nil {
			return "", err
		}
		for i := range result.Topics {
			t := &result.Topics[i]
			if nativeTopicName(awsName(t.Name)) != "" {
				if full, err := visit(t); full || err != nil {
					return tokenAfter(query.After), err
				}
			}
			query.After = t.Name
		}
		if !result.More {
			return "", nil
		}
	}
}

func listTopics(c *Call) *wire.Error {
	var names []string
	token, err := c.eachTopic(func(t *fsm.TopicStats) (bool, *wire.Error) {
		if len(names) == snsPage {
			return true, nil
		}
		names = append(names, t.Name)
		return false, nil
	})
	if err == nil {
		c.Response.Objects(wire.Name{JSON: "Topics"}, len(names), func(i int) { c.Response.Text("TopicArn", c.topicARN(names[i])) })
		c.Response.OptionalText("NextToken", token)
	}
	return err
}

func addTopicTags(to *metadata, tags []wire.Pair) *wire.Error {
	for i, tag := range tags[:min(len(tags), maxTags)] {
		if slices.ContainsFunc(tags[:i], func(p wire.Pair) bool { return p.Key == tag.Key }) {
			return invalid("The tag key %s is given more than once", wire.Quote(tag.Key))
		}
	}
	err := addTags(to, tags)
	if len(to.Tags) > maxTags {
		return wire.TagLimitExceeded.Errorf("A topic can have at most %d tags. Nothing was changed.", maxTags)
	}
	return err
}

// asTaggedResource converts a missing-topic error to the error code that the tag actions use for a missing
// topic.
func asTaggedResource(err *wire.Error) *wire.Error {
	if err != nil && err.Kind == wire.NotFound {
		return &wire.Error{Kind: wire.TaggedResourceNotFound, Message: err.Message}
	}
	return err
}

func tagTopic(c *Call) *wire.Error {
	if !c.Caller.Admin {
		t, err := c.readTopic(c.Topic)
		if err != nil {
			return err
		}
		return unlessDifferent(t.meta.differentTag(c.Request.Tags))
	}
	return c.updateTopic(func(next *metadata) *wire.Error { return addTopicTags(next, c.Request.Tags) })
}

func untagTopic(c *Call) *wire.Error {
	return c.updateTopic(func(next *metadata) *wire.Error {
		for _, key := range c.Request.TagKeys {
			delete(next.Tags, key)
		}
		return nil
	})
}

func listTopicTags(c *Call) *wire.Error {
	t, err := c.readTopic(c.Topic)
	if err == nil {
		tags := sortedPairs(t.meta.Tags)
		c.Response.Objects(wire.Name{JSON: "Tags"}, len(tags), func(i int) {
			c.Response.Text("Key", tags[i].Key)
			c.Response.Text("Value", tags[i].Value)
		})
	}
	return err
}

// getCallerIdentity is the only action of STS. Clients call it to learn the account in their ARNs.
func getCallerIdentity(c *Call) *wire.Error {
	account := c.accountOf(c.Spool)
	c.Response.Text("Arn", c.callerARN())
	c.Response.Text("UserId", cmp.Or(c.Caller.Name, account))
	c.Response.Text("Account", account)
	return nil
}

func (c *Call) callerARN() string {
	account := c.accountOf(c.Spool)
	return "arn:aws:iam::" + account + ":user/" + cmp.Or(c.Caller.Name, account)
}
