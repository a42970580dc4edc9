package httpapi

import (
	"net/http"
	"slices"

	"github.com/spoolraft/spoolraft/fsm"
)

type featuresJSON struct {
	Features []string `json:"features"`
}

// baseFeatures lists what every cluster has.
var baseFeatures = []string{
	"delivery", "expiry", "topics", "tenants", "schedules", "trail", "coalescing", "sparing", "deliveryTimes", "priorities", "runNow",
}

func listFeatures(c *request) *problem {
	if p := c.checkUnscoped(); p != nil {
		return p
	}
	if c.prefers(preferTicket) {
		if p := c.awaitTicket(); p != nil {
			return p
		}
	}
	features := slices.Clip(baseFeatures)
	if c.s.broker.Rules() >= fsm.NoRetention {
		features = append(features, "noRetention")
	}
	c.issueTicket()
	c.respondJSON(http.StatusOK, featuresJSON{features})
	return nil
}
