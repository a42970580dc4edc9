package httpapi

import (
	"net/http"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi/internal/input"
	"github.com/spoolraft/spoolraft/internal/filter"
	"github.com/spoolraft/spoolraft/internal/jsonscan"
)

type topicMatchJSON struct {
	Copies        int                     `json:"copies"`
	Subscriptions []subscriptionMatchJSON `json:"subscriptions"`
	Filter        *filterMatchJSON        `json:"filter,omitempty"`
}

type subscriptionMatchJSON struct {
	Queue   string `json:"queue"`
	Outcome string `json:"outcome"`
	Reason  string `json:"reason"`
}

type filterMatchJSON struct {
	Matches  bool     `json:"matches"`
	Reason   string   `json:"reason"`
	Warnings []string `json:"warnings,omitempty"`
}

// matchTopic says where a message would go and why, without publishing it.
func matchTopic(c *request) *problem {
	message, draft, err := parseMatch(c.payload)
	if err != nil {
		return problemOfInput(err)
	}
	result, p := c.read(fsm.Query{Kind: fsm.QueryTopic, Topic: c.topic})
	if p != nil {
		return p
	}
	out := topicMatchJSON{Subscriptions: []subscriptionMatchJSON{}}
	isRefused := false
	for _, s := range result.Topics[0].Subscriptions {
		f, err := filter.Parse(s.Filter, filter.ScopeOf(s.FilterOnPayload))
		if err != nil {
			return badRequest("This node does not understand the filter of the subscription %s; ask an upgraded node", s.Queue)
		}
		matches, reason := f.Explain(message)
		isRefused = isRefused || f.CannotRead(message)
		outcome := "copied"
		switch {
		case !matches:
			outcome = "filtered"
		case s.DeadLettering:
			outcome, reason = "dead_lettered", "The queue is missing or draining, so the copy goes to "+s.DeadLetterQueue+"."
			out.Copies++
		case s.State != fsm.SubscriptionActive:
			outcome, reason = "skipped", "The queue is missing or draining, and the subscription has no active dead-letter queue."
		default:
			out.Copies++
		}
		out.Subscriptions = append(out.Subscriptions, subscriptionMatchJSON{s.Queue, outcome, reason})
	}
	if isRefused {
		out.Copies = 0
	}
	if draft != nil {
		matches, reason := draft.Explain(message)
		out.Filter = &filterMatchJSON{matches, reason, draft.Warnings()}
	}
	c.respondJSON(http.StatusOK, out)
	return nil
}

var matchFields = []string{"payload", "attributes", "tenant", "filter", "filterOn"}

// parseMatch returns the message in a request, and the filter to try on it, which may be nil.
func parseMatch(body string) (message *filter.Message, draft *filter.Filter, err error) {
	var attributes []filter.Attribute
	var payload, tenant string
	policy, onPayload := "null", false
	err = input.Body(body, matchFields, func(field int, value string) error {
		switch matchFields[field] {
		case "payload":
			var ok bool
			if payload, ok = jsonscan.Text(value); !ok {
				return input.Errorf("The field payload must be a string, also if it holds JSON")
			}
		case "attributes":
			all, err := input.Attributes("field attributes", value)
			for name, value := range all {
				attributes = append(attributes, filter.Attribute{Name: name, Value: value})
			}
			return err
		case "tenant":
			tenant, _ = jsonscan.Text(value)
			return input.CheckTenant("field tenant", tenant)
		case "filter":
			policy = value
		case "filterOn":
			return readFilterOn(value, &onPayload)
		}
		return nil
	})
	if err == nil && policy != "null" {
		if policy, err = checkFilter(policy, onPayload); err == nil {
			draft, err = filter.Parse(policy, filter.ScopeOf(onPayload))
		}
	}
	message = filter.NewMessage(attributes, payload)
	message.Tenant = tenant
	return message, draft, err
}
