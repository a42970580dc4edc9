package sqs

import (
	"cmp"
	"strings"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi/internal/sqs/wire"
)

// nativeTopicName returns the name that an SNS topic has in the native /v1 API, or "" if the name is
// invalid.
func nativeTopicName(name string) string {
	switch base, fifo := strings.CutSuffix(name, fifoSuffix); {
	case len(name) > fsm.MaxTopicNameBytes || !fsm.ValidTopicName(base) || strings.Contains(base, ":"):
		return ""
	case fifo:
		return base + nativeFIFOSuffix
	}
	return name
}

// topicARN returns the ARN of a topic in the call's spool. Programs compare ARNs as text, so the
// request's own topic keeps the ARN that the request gave it.
func (c *Call) topicARN(native string) string {
	if native == c.Topic && c.givenARN != "" {
		return c.givenARN
	}
	return c.arnIn(wire.SNS, native)
}

// subscriptionARN returns the ARN of a subscription. The ARN ends in a UUID that encodes the topic's
// number and the subscription's number. These numbers are never reused, so the ARN of a removed
// subscription never refers to a later subscription.
func subscriptionARN(topicARN string, numbers fsm.MessageID) string {
	return topicARN + ":" + messageID(fsm.StableID(numbers))
}

// parseTopicARN returns the account and the native name in a topic's ARN. The name is "" if the
// ARN is invalid.
func parseTopicARN(arn string) (account, native string) {
	account, name := splitARN(wire.SNS, arn)
	return account, nativeTopicName(name)
}

// splitSubscriptionARN returns the ARN of the topic and the id of the subscription. Both are
// empty if the ARN does not end in an id.
func splitSubscriptionARN(arn string) (topicARN, id string) {
	if i := strings.LastIndexByte(arn, ':'); i >= 0 && validUUID(arn[i+1:]) {
		return arn[:i], arn[i+1:]
	}
	return "", ""
}

func (c *Call) locateTopicName() *wire.Error {
	if c.Topic = nativeTopicName(c.Request.TopicName); c.Topic == "" {
		return invalid("The topic name %s is invalid: it must be 1 to %d letters, digits, hyphens and underscores, including the suffix %s of a FIFO topic",
			wire.Quote(c.Request.TopicName), fsm.MaxTopicNameBytes, fifoSuffix)
	}
	return nil
}

func (c *Call) locateTopic() *wire.Error {
	r := &c.Request
	arn := cmp.Or(r.TopicArn, r.TargetArn)
	switch {
	case r.PhoneNumber != "":
		return invalid("This server sends no SMS; publish to a TopicArn instead of a PhoneNumber")
	case r.TargetArn != "" && r.TargetArn != arn:
		return invalid("The request has both a TopicArn and a TargetArn; give only one")
	}
	account, native := parseTopicARN(arn)
	if native == "" {
		return invalid("The topic's ARN %s is invalid: it must have the form arn:aws:sns:REGION:ACCOUNT:NAME", wire.Quote(arn))
	}
	c.givenARN = plainARN(arn)
	return c.enterTopic(account, native)
}

func (c *Call) locateSubscription() *wire.Error {
	arn, _ := splitSubscriptionARN(c.Request.SubscriptionArn)
	account, native := parseTopicARN(arn)
	if native == "" {
		return invalid("The SubscriptionArn %s is invalid: it must be one that Subscribe returned", wire.Quote(c.Request.SubscriptionArn))
	}
	c.givenARN = plainARN(arn)
	return c.enterTopic(account, native)
}

// enterTopic sets the call's topic. Each spool appears as one AWS account, so enterTopic also sets the
// call's spool to the one that the account identifies. It returns an error for an unknown account. Without
// that error, a request for another account's topic could reach a topic of the same name in the caller's
// own spool.
func (c *Call) enterTopic(account, native string) *wire.Error {
	own := c.Spool
	c.Topic = native
	if c.isAccountOf(own, account) {
		return nil
	}
	err := c.enterAccount(account)
	if err == errNoQueue {
		c.Spool = own
		return wire.NotFound.Errorf("Topic does not exist, because no spool has the account %s. Nothing was changed. Your account is %s.", wire.Quote(account), c.accountOf(own))
	}
	return err
}

// TopicSubject guesses the spool and the native topic name that an SNS request refers to. The actual spool
// can also depend on the request's API key, which TopicSubject does not consider. It may return the
// account from an ARN in place of the spool's name; see [IsAccountOf].
func (c *Call) TopicSubject() (spool, topic string) {
	r := &c.Request
	ofSubscription, _ := splitSubscriptionARN(r.SubscriptionArn)
	spool, topic = parseTopicARN(cmp.Or(r.TopicArn, r.TargetArn, ofSubscription))
	if spool == "" || spool == defaultAccount {
		spool = fsm.DefaultSpool
	}
	return spool, cmp.Or(topic, nativeTopicName(r.TopicName))
}
