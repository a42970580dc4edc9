package httpapi

import "net/http"

type featuresJSON struct {
	Features []string `json:"features"`
}

// features lists what every node of a cluster supports.
var features = featuresJSON{Features: []string{
	"delivery", "expiry", "topics", "tenants", "schedules", "trail", "coalescing", "sparing", "deliveryTimes", "priorities", "runNow",
}}

func listFeatures(c *request) *problem {
	if p := c.checkUnscoped(); p != nil {
		return p
	}
	c.respondJSON(http.StatusOK, features)
	return nil
}
