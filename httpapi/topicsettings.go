package httpapi

import (
	"bytes"
	"encoding/json"
	"maps"
	"slices"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi/internal/input"
	"github.com/spoolraft/spoolraft/internal/filter"
	"github.com/spoolraft/spoolraft/internal/jsonscan"
)

var topicFields = []string{"dedupWindowSeconds", "requireMatch"}

// ParseTopicSettings parses the body of a request that creates or updates a topic. The error states only
// what is wrong, without advice such as "send it again", so it also suits settings that come from a file.
func ParseTopicSettings(body string) (fsm.TopicPatch, error) {
	var patch fsm.TopicPatch
	err := input.Body(body, topicFields, func(field int, value string) error { return readTopicSetting(topicFields[field], value, &patch) })
	return patch, err
}

func readTopicSetting(name, value string, patch *fsm.TopicPatch) error {
	if name == "requireMatch" {
		patch.RequireMatch = new(bool)
		return input.Bool("setting requireMatch", value, patch.RequireMatch)
	}
	patch.DedupWindowSeconds = new(uint32)
	return input.Number("setting dedupWindowSeconds", value, 0, fsm.MaxDedupWindowSeconds, patch.DedupWindowSeconds)
}

var newTopicFields = slices.Concat(topicFields, []string{"subscriptions"})

// parseNewTopic is like [ParseTopicSettings], but also accepts the topic's first subscriptions.
func parseNewTopic(body string) (patch fsm.TopicPatch, first *fsm.Subscribers, err error) {
	err = input.Body(body, newTopicFields, func(field int, value string) (err error) {
		if name := newTopicFields[field]; name != "subscriptions" {
			return readTopicSetting(name, value, &patch)
		}
		first, err = parseSubscribers(value)
		return err
	})
	return patch, first, err
}

func parseSubscribers(object string) (*fsm.Subscribers, error) {
	var bodies map[string]json.RawMessage
	if json.Unmarshal([]byte(object), &bodies) != nil || bodies == nil || len(bodies) > fsm.MaxSubscriptions {
		return nil, input.Errorf("The field subscriptions must be an object with an entry for each of up to %d queues", fsm.MaxSubscriptions)
	}
	var all fsm.Subscribers
	for _, queue := range slices.Sorted(maps.Keys(bodies)) {
		s, err := ParseSubscription(string(bodies[queue]))
		switch {
		case !fsm.ValidName(queue):
			return nil, input.Errorf("The field subscriptions has an entry that is not the name of a queue")
		case bodies[queue][0] != '{':
			return nil, input.Errorf("The subscription of %s must be an object, which may be empty", queue)
		case err != nil:
			return nil, input.Errorf("The subscription of %s is invalid. %v", queue, err)
		case s.DeadLetterQueue == queue:
			return nil, input.Errorf("The subscription of %s must name another queue as its deadLetterQueue", queue)
		}
		all = append(all, fsm.Subscriber{Queue: queue, Subscription: s})
	}
	if queue := contradictedQueue(object, all); queue != "" {
		return nil, input.Errorf("The field subscriptions has different entries for the queue %s", queue)
	}
	return &all, nil
}

// contradictedQueue returns a queue that has several entries in the object, of which one differs from the
// subscription that was made of the last. It returns "" if there is no such queue.
func contradictedQueue(object string, all fsm.Subscribers) string {
	for name, body := range jsonscan.Members(object) {
		queue, _ := jsonscan.Text(name)
		s, err := ParseSubscription(body)
		if err != nil || !slices.Contains(all, fsm.Subscriber{Queue: queue, Subscription: s}) {
			return queue
		}
	}
	return ""
}

// These are the values of a subscription's filterOn.
const (
	filterOnAttributes = "attributes"
	filterOnPayload    = "payload"
)

var subscriptionFields = []string{"filter", "filterOn", "snsEnvelope", "deadLetterQueue", "unordered"}

// ParseSubscription parses the body of a request that subscribes a queue to a topic. The error states only
// what is wrong, without advice such as "send it again", so it also suits settings that come from a file.
func ParseSubscription(body string) (fsm.Subscription, error) {
	var s fsm.Subscription
	policy := "null"
	err := input.Body(body, subscriptionFields, func(field int, value string) error {
		switch subscriptionFields[field] {
		case "filter":
			policy = value
		case "filterOn":
			return readFilterOn(value, &s.FilterOnPayload)
		case "snsEnvelope":
			return input.Bool("field snsEnvelope", value, &s.SNSEnvelope)
		case "unordered":
			return input.Bool("field unordered", value, &s.Unordered)
		case "deadLetterQueue":
			if s.DeadLetterQueue, _ = jsonscan.Text(value); value != "null" && !fsm.ValidName(s.DeadLetterQueue) {
				return input.Errorf("The field deadLetterQueue must be the name of a queue, as a string, or null")
			}
		}
		return nil
	})
	if err == nil && policy != "null" {
		s.Filter, err = checkFilter(policy, s.FilterOnPayload)
	}
	return s, err
}

func readFilterOn(value string, onPayload *bool) error {
	on, _ := jsonscan.Text(value)
	if on != filterOnAttributes && on != filterOnPayload {
		return input.Errorf("The field filterOn must be %s or %s", filterOnAttributes, filterOnPayload)
	}
	*onPayload = on == filterOnPayload
	return nil
}

// checkFilter validates a subscription's filter policy. The caller must already have checked that it is
// valid JSON. checkFilter returns the text to store, which is compact JSON, or "" for a filter that
// matches everything.
func checkFilter(policy string, onPayload bool) (string, error) {
	if policy[0] != '{' {
		return "", input.Errorf(`The field filter must be a JSON object, such as {"type": ["paid"]}, and not a string or a list`)
	}
	var compact bytes.Buffer
	_ = json.Compact(&compact, []byte(policy)) // It fails only for invalid JSON.
	parsed, err := filter.Parse(compact.String(), filter.ScopeOf(onPayload))
	if err != nil {
		return "", input.Errorf("The field filter is invalid: %v", err)
	}
	if parsed.Empty() {
		return "", nil
	}
	return compact.String(), nil
}
