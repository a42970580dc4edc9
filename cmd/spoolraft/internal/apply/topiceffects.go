package apply

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/queuefile"
	"github.com/spoolraft/spoolraft/fsm"
)

const (
	unroutedIsRejected = "a publish that reaches no queue is rejected with no_subscription"
	unroutedIsDropped  = "a publish that reaches no queue succeeds, and nobody gets its message"
)

func (p *planner) effectsOfNewTopic(f *queuefile.File, want client.AppliedTopicSettings) (effects []string) {
	if want.DedupWindowSeconds == 0 {
		effects = topicWindowEffects(f.Name, 0, 0)
	}
	if want.RequireMatch || len(f.Topic.Subscriptions) == 0 {
		effects = append(effects, unroutedIsRejected)
	}
	if senders := p.spool.sendersOfNew(Object{kindTopic, f.Name}); len(senders) > 0 {
		effects = append(effects, "it starts to get messages from "+strings.Join(senders, ", "))
	}
	return effects
}

func (p *planner) effectsOfTopicUpdate(t client.Topic, want client.AppliedTopicSettings) (effects []string) {
	have := t.Settings
	if have.DedupWindowSeconds != want.DedupWindowSeconds {
		effects = topicWindowEffects(t.Name, have.DedupWindowSeconds, want.DedupWindowSeconds)
	}
	switch {
	case have.RequireMatch == want.RequireMatch:
	case want.RequireMatch:
		effects = append(effects, unroutedIsRejected)
		for _, s := range p.spool.senders[Object{kindTopic, t.Name}] {
			effects = append(effects, s+" is blocked while its message reaches no queue")
		}
		effects = append(effects, p.spool.channels.effectsOfFailure(Object{kindTopic, t.Name}, "fails the deliveries that reach no queue")...)
	default:
		effects = append(effects, unroutedIsDropped)
	}
	return effects
}

func topicWindowEffects(name string, have, want int) []string {
	effects := []string{windowEffect("publish", have, want)}
	if isFIFO(name) && want == 0 {
		effects = append(effects, "every publish of an SNS client is rejected, because a FIFO topic needs dedupWindowSeconds")
	}
	return effects
}

func (p *planner) effectsOfDeletedTopic(t client.Topic) []string {
	effects := []string{"publishers get topic_not_found"}
	for _, s := range t.Subscriptions {
		effects = append(effects, noMoreCopies(s.Queue))
	}
	return append(effects, p.spool.channels.effectsOfFailure(Object{kindTopic, t.Name}, "fails its deliveries")...)
}

func noMoreCopies(queue string) string {
	return "the consumers of " + queue + " get no more events from this topic, apart from those that the queue already holds"
}

// unrouted says what becomes of a publish that a narrower filter or a deleted subscription leaves without a queue.
func unrouted(f *queuefile.File) string {
	required := f.Topic.Settings.RequireMatch
	if required != nil && *required || len(f.Topic.Subscriptions) == 0 {
		return unroutedIsRejected
	}
	return unroutedIsDropped
}

// effectsOfNewSubscription also names the present subscriptions without a file, because the new one may replace them.
func effectsOfNewSubscription(f *queuefile.File, s fsm.Subscriber, present []client.Subscription) []string {
	effects := []string{fmt.Sprintf("the consumers of %s get %s", s.Queue, selection(optionsOf(s.Subscription)))}
	var undeclared []string
	for _, old := range present {
		if old.State == queueActive && !subscribes(f, old.Queue) {
			undeclared = append(undeclared, old.Queue)
		}
	}
	if len(undeclared) > 0 {
		effects = append(effects, fmt.Sprintf("while %s is subscribed too, an event can reach both queues, with different stable ids: "+
			"if you are renaming that queue, stop the publishers until it is unsubscribed", strings.Join(undeclared, " or ")))
	}
	return effects
}

func subscribes(f *queuefile.File, queue string) bool {
	return slices.ContainsFunc(f.Topic.Subscriptions, func(s fsm.Subscriber) bool { return s.Queue == queue })
}

func selection(o client.SubscribeOptions) string {
	switch {
	case len(o.Filter) == 0:
		return "every event from now on"
	case o.FilterOn == filterOnPayload:
		return "the events whose payloads match the filter, from now on"
	}
	return "the events whose attributes match the filter, from now on"
}

func effectsOfSubscriptionUpdate(f *queuefile.File, s fsm.Subscriber, changed []Change) (effects []string) {
	want := optionsOf(s.Subscription)
	if includes(changed, "filter", "filterOn") {
		effects = append(effects, fmt.Sprintf("the consumers of %s get %s", s.Queue, selection(want)))
		if len(want.Filter) > 0 {
			effects = append(effects, unrouted(f))
		}
	}
	if includes(changed, "snsEnvelope") {
		effects = append(effects, either(want.SNSEnvelope,
			"SQS consumers get SNS notifications instead of the raw payloads", "SQS consumers get the raw payloads instead of SNS notifications"))
	}
	if includes(changed, "unordered") {
		effects = append(effects, either(want.Unordered,
			"new copies have no group, so consumers get them in parallel and in any order", "new copies keep their groups, so consumers get a group's events one at a time"))
	}
	if includes(changed, "deadLetterQueue") {
		effects = append(effects, fmt.Sprintf("while %s is missing or draining, %s", s.Queue,
			either(want.DeadLetterQueue != "", "its copies go to "+want.DeadLetterQueue, "its copies are lost")))
	}
	return effects
}

func either(condition bool, then, otherwise string) string {
	if condition {
		return then
	}
	return otherwise
}
