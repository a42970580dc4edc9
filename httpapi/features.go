package httpapi

import (
	"net/http"

	"github.com/spoolraft/spoolraft/fsm"
)

type featuresJSON struct {
	Features []string `json:"features"`
}

// listFeatures reports what every node supports, according to this node's own state.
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
	c.respondJSON(http.StatusOK, out)
	return nil
}
