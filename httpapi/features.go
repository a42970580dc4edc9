package httpapi

import "net/http"

type featuresJSON struct {
	Features []string `json:"features"`
}

// features lists what every cluster has. Clients look for these names, so none may be removed.
var features = []string{
	"delivery", "expiry", "topics", "tenants", "schedules", "trail", "coalescing", "sparing", "deliveryTimes", "priorities", "runNow", "noRetention",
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
	c.issueTicket()
	c.respondJSON(http.StatusOK, featuresJSON{features})
	return nil
}
