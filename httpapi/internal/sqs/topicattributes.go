package sqs

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi/internal/sqs/wire"
	"github.com/spoolraft/spoolraft/internal/filter"
)

const (
	attrFIFOTopic       = "FifoTopic"
	attrThroughputScope = "FifoThroughputScope"

	defaultTopicMessageBytes = 256 << 10
)

// topicSettings lists the attributes of a topic that can be written. Only the first four have
// an effect. The others are stored for tools that read back what they wrote.
var topicSettings = map[string]setting{
	attrFIFOTopic:       {syntax: boolean},
	attrContentDedup:    {syntax: boolean, fifoOnly: true},
	attrThroughputScope: {syntax: oneOf("Topic", "MessageGroup"), fifoOnly: true},
	attrMaxSize:         {syntax: between(1024, maxMessageBytes)},
	"Policy":            {syntax: policySyntax},
	"DeliveryPolicy":    {syntax: policySyntax},
	"DisplayName":       {syntax: anyText},
	attrKMSKey:          {syntax: anyText},
	"SignatureVersion":  {syntax: oneOf("1", "2")},
	"TracingConfig":     {syntax: oneOf("PassThrough", "Active")},
	"ArchivePolicy":     {syntax: noPolicy},
}

// topicDefaults holds the default value of each attribute that has one.
var topicDefaults = map[string]string{
	attrContentDedup: "false", attrThroughputScope: "Topic", attrMaxSize: strconv.Itoa(defaultTopicMessageBytes),
	attrFIFOTopic: "false", "SignatureVersion": "1", "TracingConfig": "PassThrough",
}

// feedbackAttribute matches the attributes that configure delivery logs at AWS.
var feedbackAttribute = regexp.MustCompile(`^(HTTP|Firehose|Lambda|Application|SQS)(SuccessFeedbackRoleArn|FailureFeedbackRoleArn|SuccessFeedbackSampleRate)$`)

// noPolicy is the syntax of a policy attribute whose feature this server lacks. It accepts only an empty
// policy.
var noPolicy = syntax{func(value string) (string, bool) {
	value = strings.Join(strings.Fields(value), "")
	return "", value == "" || value == "{}"
}, "empty, because this server does not have that feature"}

// normalizeAll checks attributes of a topic or a subscription, and returns their normal forms. An
// empty value is always accepted, and stands for the default.
func normalizeAll(attributes []wire.Pair, syntaxOf func(name string) (syntax, bool)) (map[string]string, *wire.Error) {
	given := make(map[string]string)
	for _, p := range attributes {
		s, known := syntaxOf(p.Key)
		switch {
		case !known:
			return nil, invalid("The attribute %s is misspelled, read-only, or valid for FIFO topics only", wire.Quote(p.Key))
		case len(p.Value) > fsm.MaxMetadataBytes || !wire.ValidText(p.Value):
			return nil, invalid("The attribute %s must be text of at most %d bytes, without control characters", p.Key, fsm.MaxMetadataBytes)
		case p.Value != "":
			var ok bool
			if p.Value, ok = s.normalize(p.Value); !ok {
				return nil, invalid("The attribute %s must be %s", p.Key, s.expected)
			}
		}
		given[p.Key] = p.Value
	}
	return given, nil
}

// set stores normalized attributes, and removes those that are empty.
func (m *metadata) set(attributes map[string]string) {
	maps.Copy(m.Attributes, attributes)
	maps.DeleteFunc(m.Attributes, func(_, value string) bool { return value == "" })
}

// firstDifference compares the given attributes with the current ones. It returns the name of the first
// that differs, or "" if none does. It ignores a given attribute whose value is empty, because clients
// send empty values for attributes that they leave unset.
func firstDifference(given, current map[string]string) string {
	for _, name := range slices.Sorted(maps.Keys(given)) {
		now := cmp.Or(current[name], topicDefaults[name])
		same := sameJSON
		if name == attrFilter {
			same = filter.Equal // It does not round numbers.
		}
		if given[name] != "" && given[name] != now && !(strings.HasSuffix(name, "Policy") && same(given[name], now)) {
			return name
		}
	}
	return ""
}

var errTopicType = invalid("A FIFO topic needs both a name that ends in %s and the attribute %s set to true, and its type cannot change", fifoSuffix, attrFIFOTopic)

func (c *Call) givenTopicAttributes(attributes []wire.Pair) (map[string]string, *wire.Error) {
	fifo := isFIFO(c.Topic)
	given, err := normalizeAll(attributes, func(name string) (syntax, bool) {
		switch s, known := topicSettings[name]; {
		case !feedbackAttribute.MatchString(name):
			return s.syntax, known && (fifo || !s.fifoOnly)
		case strings.HasSuffix(name, "Rate"):
			return between(0, 100), true
		}
		return anyText, true
	})
	if value := given[attrFIFOTopic]; value != "" && value != strconv.FormatBool(fifo) {
		return nil, errTopicType
	}
	return given, err
}

// maxMessageBytes returns the topic's limit for a message, and also for a whole batch.
func (t topic) maxMessageBytes() int {
	n, _ := strconv.Atoi(t.meta.Attributes[attrMaxSize])
	return cmp.Or(n, defaultTopicMessageBytes)
}

// These are the policies that Amazon reports for a new topic. They have no effect here, but tools parse them.
const (
	defaultTopicPolicy = `{"Version":"2008-10-17","Id":"__default_policy_ID","Statement":[{"Sid":"__default_statement_ID","Effect":"Allow","Principal":{"AWS":"*"},` +
		`"Action":["SNS:GetTopicAttributes","SNS:SetTopicAttributes","SNS:AddPermission","SNS:RemovePermission","SNS:DeleteTopic","SNS:Subscribe",` +
		`"SNS:ListSubscriptionsByTopic","SNS:Publish"],"Resource":%q,"Condition":{"StringEquals":{"AWS:SourceOwner":%q}}}]}`
	defaultDeliveryPolicy = `{"http":{"defaultHealthyRetryPolicy":{"minDelayTarget":20,"maxDelayTarget":20,"numRetries":3,"numMaxDelayRetries":0,` +
		`"numNoDelayRetries":0,"numMinDelayRetries":0,"backoffFunction":"linear"},"disableSubscriptionOverrides":false,` +
		`"defaultRequestPolicy":{"headerContentType":"text/plain; charset=UTF-8"}}}`
)

// effectiveDeliveryPolicy completes a topic's DeliveryPolicy with the defaults.
func effectiveDeliveryPolicy(written string) string {
	var effective, given map[string]any
	if json.Unmarshal([]byte(written), &given) != nil || json.Unmarshal([]byte(defaultDeliveryPolicy), &effective) != nil {
		return defaultDeliveryPolicy
	}
	overlay(effective, given)
	text, _ := json.Marshal(effective) // The values were decoded from JSON.
	return escapeNoncharacters(string(text))
}

func overlay(base, changes map[string]any) {
	for name, value := range changes {
		if object, ok := base[name].(map[string]any); ok {
			inner, _ := value.(map[string]any)
			overlay(object, inner)
		} else if value != nil {
			base[name] = value
		}
	}
}

// attributesOfTopic returns the attributes that GetTopicAttributes reports.
func (c *Call) attributesOfTopic(t topic) map[string]string {
	arn, owner := c.topicARN(t.Name), c.accountOf(c.Spool)
	all := map[string]string{
		"TopicArn": arn, "Owner": owner, "DisplayName": "",
		"SubscriptionsConfirmed": strconv.Itoa(len(visibleSubscriptions(t))), "SubscriptionsPending": "0", "SubscriptionsDeleted": "0",
		"Policy": fmt.Sprintf(defaultTopicPolicy, arn, owner), "EffectiveDeliveryPolicy": effectiveDeliveryPolicy(t.meta.Attributes["DeliveryPolicy"]),
	}
	maps.Copy(all, t.meta.Attributes)
	delete(all, attrFIFOTopic)
	if isFIFO(t.Name) {
		all[attrFIFOTopic], all[attrContentDedup] = "true", cmp.Or(all[attrContentDedup], "false")
	}
	return all
}

func getTopicAttributes(c *Call) *wire.Error {
	t, err := c.readTopic(c.Topic)
	if err == nil {
		c.Response.Pairs(nameAttributes, sortedPairs(c.attributesOfTopic(t)))
	}
	return err
}

func setTopicAttributes(c *Call) *wire.Error {
	if c.Request.Attribute.Key == attrFIFOTopic {
		return errTopicType
	}
	given, err := c.givenTopicAttributes([]wire.Pair{c.Request.Attribute})
	if err != nil {
		return err
	}
	if !c.Caller.Admin {
		t, err := c.readTopic(c.Topic)
		if err != nil {
			return err
		}
		defaults := c.attributesOfTopic(topic{t.TopicStats, new(metadata)})
		maps.Copy(defaults, topicDefaults)
		return unlessDifferent(differentSetting(given, c.attributesOfTopic(t), defaults))
	}
	return c.updateTopic(func(next *metadata) *wire.Error {
		next.set(given)
		return nil
	})
}
