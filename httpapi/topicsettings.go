package httpapi

import (
	"bytes"
	"encoding/json"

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
	err := input.Body(body, topicFields, func(field int, value string) error {
		if topicFields[field] == "requireMatch" {
			patch.RequireMatch = new(bool)
			return input.Bool("setting requireMatch", value, patch.RequireMatch)
		}
		patch.DedupWindowSeconds = new(uint32)
		return input.Number("setting dedupWindowSeconds", value, 0, fsm.MaxDedupWindowSeconds, patch.DedupWindowSeconds)
	})
	return patch, err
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
