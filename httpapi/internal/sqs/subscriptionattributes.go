package sqs

import (
	"encoding/json"
	"maps"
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

	// These are read-only. The metadata has them as Subscribe got them.
	attrEndpoint  = "Endpoint"
	attrTopicARN  = "TopicArn"
	attrPrincipal = "SubscriptionPrincipal"

	scopeAttributes = "MessageAttributes"
	scopeBody       = "MessageBody"
)

// subscriptionSettings lists the writable attributes of a subscription. The attributes attrRaw, attrFilter,
// attrFilterScope and attrRedrive set fields of [fsm.Subscription]. The others have no effect on delivery.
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
	for _, p := range attributes {
		if (p.Key == attrFilter || p.Key == attrRedrive) && p.Value != "" {
			if err := json.Unmarshal([]byte(p.Value), new(json.RawMessage)); err != nil {
				return nil, invalid("Invalid parameter: %s: failed to parse JSON. The cause is: %s", p.Key, wire.Quote(err.Error()))
			}
		}
	}
	return normalizeAll(attributes, func(name string) (syntax, bool) {
		s, known := subscriptionSettings[name]
		return s, known
	})
}

// settingsOf returns a subscription's stored attributes. Its native fields override the metadata.
func (c *Call) settingsOf(s *fsm.SubscriptionInfo) map[string]string {
	all := make(map[string]string)
	_ = json.Unmarshal([]byte(s.Metadata), &all) // A subscription from the native API has no metadata.
	all[attrRaw], all[attrFilter], all[attrFilterScope] = strconv.FormatBool(!s.SNSEnvelope), "{}", scopeAttributes
	if s.Filter != "" {
		all[attrFilter] = escapeNoncharacters(s.Filter)
	}
	if s.FilterOnPayload {
		all[attrFilterScope] = scopeBody
	}
	if written := deadLetterARN(all[attrRedrive]); !outdated(s) && deadLetterQueue(written, s.Queue) != s.DeadLetterQueue {
		if delete(all, attrRedrive); s.DeadLetterQueue != "" {
			all[attrRedrive] = `{"deadLetterTargetArn":"` + c.arn(s.DeadLetterQueue) + `"}`
		}
	}
	return all
}

// deadLetterARN returns the ARN in a subscription's RedrivePolicy, or "".
func deadLetterARN(policy string) string {
	var p struct{ DeadLetterTargetArn string }
	_ = json.Unmarshal([]byte(policy), &p) // An invalid policy has no ARN.
	return p.DeadLetterTargetArn
}

// deadLetterQueue returns the queue that an ARN names, or "" if that is the subscribed queue itself.
func deadLetterQueue(arn, subscribed string) string {
	if _, name := parseARN(arn); name != subscribed {
		return name
	}
	return ""
}

// checkRedrive checks a new RedrivePolicy for the subscription of c.Queue. Its queue need not exist.
func (c *Call) checkRedrive(policy string) *wire.Error {
	if _, empty := noPolicy.normalize(policy); empty {
		return nil
	}
	switch name, err := c.queueOfARN(deadLetterARN(policy)); {
	case err != nil:
		return err
	case name == "":
		return invalid("The RedrivePolicy needs a deadLetterTargetArn that is the ARN of a queue in the account %s", c.accountOf(c.Spool))
	case isFIFO(name) != isFIFO(c.Queue):
		return invalid("The RedrivePolicy is invalid: the subscribed queue and the dead-letter queue must both be standard or both be FIFO")
	}
	return nil
}

// outdated reports whether SNS stored a subscription without an endpoint in its metadata. The native fields
// of such a subscription reflect neither its RedrivePolicy nor the type of its queue.
func outdated(s *fsm.SubscriptionInfo) bool {
	return s.Metadata != "" && s.DeadLetterQueue == "" && !s.Unordered && !strings.Contains(s.Metadata, `"`+attrEndpoint+`":`)
}

// upgradeSubscriptions rewrites the outdated subscriptions of t that would store their copies wrongly. If
// that fails, they work as before, and the next request tries again.
func (c *Call) upgradeSubscriptions(t topic) {
	own := c.Queue
	for i := range t.Subscriptions {
		s := &t.Subscriptions[i]
		isLimited := c.Caller.Reach != nil
		isHarmless := isFIFO(s.Queue) == c.fifo() && !strings.Contains(s.Metadata, attrRedrive)
		if !outdated(s) || isLimited || isHarmless {
			continue
		}
		c.Queue = s.Queue
		if command, err := c.subscribeCommand(t, s, c.settingsOf(s)); err == nil {
			_, _ = c.do(command)
		}
		c.Queue = own
	}
}

// subscribeCommand returns a command that subscribes c.Queue to t with exactly the given attributes. The
// command succeeds only if the subscription is still as it was, which is nil for a new one.
func (c *Call) subscribeCommand(t topic, was *fsm.SubscriptionInfo, attributes map[string]string) (*fsm.Command, *wire.Error) {
	s := &fsm.Subscription{Filter: attributes[attrFilter], FilterOnPayload: attributes[attrFilterScope] == scopeBody, SNSEnvelope: attributes[attrRaw] != "true"}
	on := filter.ScopeOf(s.FilterOnPayload)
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
	command := &fsm.Command{Op: fsm.OpSubscribe, UID: t.UID, Version: fsm.IfAbsent, Subscription: s, AnyQueue: true}
	if was != nil {
		command.Version, s.Unordered = was.Revision, was.Unordered
	}
	name, refusal := c.queueOfARN(deadLetterARN(others[attrRedrive]))
	if refusal != nil {
		return nil, refusal
	}
	if name != c.Queue {
		s.DeadLetterQueue = name
	}
	keepsTarget := was != nil && (outdated(was) || was.DeadLetterQueue == s.DeadLetterQueue)
	if s.DeadLetterQueue != "" && !keepsTarget {
		if refusal := c.checkSubscriptionTarget(s.DeadLetterQueue); refusal != nil {
			return nil, refusal
		}
	}
	if was == nil || outdated(was) {
		s.Unordered = c.fifo() && !isFIFO(c.Queue)
	}
	others[attrEndpoint] = attributes[attrEndpoint] // Even an empty endpoint shows that it is not outdated.
	text, _ := json.Marshal(others)                 // Encoding strings cannot fail.
	if len(text) > fsm.MaxSubscriptionMetadataBytes {
		return nil, invalid("The subscription's policies together exceed %d bytes", fsm.MaxSubscriptionMetadataBytes)
	}
	command.Metadata = &fsm.Metadata{Text: string(text)}
	return command, nil
}
