package httpapi

import (
	"net/http"

	"github.com/spoolraft/spoolraft/fsm"
)

type featuresJSON struct {
	Features []string `json:"features"`
}

// listFeatures responds with the features that all nodes of the cluster support. It derives them from the
// version of the state machine's rules that the cluster has adopted, which it reads from this node's local
// state.
func listFeatures(c *request) *problem {
	if p := c.checkUnscoped(); p != nil {
		return p
	}
	out := featuresJSON{Features: []string{}}
	if c.s.delivery.Rules() >= fsm.DeliveryOptions {
		out.Features = append(out.Features, "delivery")
	}
	if c.s.delivery.Rules() >= fsm.ExpiryOptions {
		out.Features = append(out.Features, "expiry")
	}
	if c.s.delivery.Rules() >= fsm.Topics {
		out.Features = append(out.Features, "topics")
	}
	if c.s.delivery.Rules() >= fsm.Tenants {
		out.Features = append(out.Features, "tenants")
	}
	if c.s.delivery.Rules() >= fsm.Schedules {
		out.Features = append(out.Features, "schedules")
	}
	if c.s.delivery.Rules() >= fsm.Trails {
		out.Features = append(out.Features, "trail")
	}
	if c.s.delivery.Rules() >= fsm.Coalescence {
		out.Features = append(out.Features, "coalescing")
	}
	if c.s.delivery.Rules() >= fsm.SparedMessages {
		out.Features = append(out.Features, "sparing")
	}
	if c.s.delivery.Rules() >= fsm.DeliveryTimes {
		out.Features = append(out.Features, "deliveryTimes")
	}
	if c.s.delivery.Rules() >= fsm.Priorities {
		out.Features = append(out.Features, "priorities")
	}
	if c.s.delivery.Rules() >= fsm.EndedDelays {
		out.Features = append(out.Features, "runNow")
	}
	c.respondJSON(http.StatusOK, out)
	return nil
}
