package httpapi

import (
	"net/http"

	"github.com/spoolraft/spoolraft/httpapi/internal/input"
)

// profilingPath is where Go's tools expect profiles.
const profilingPath = "/debug/pprof/"

// maxProfileSeconds is the longest duration of a profile. It is well below the connection's write timeout.
const maxProfileSeconds = maxWaitSeconds

// opProfile is routed only if profiling is on. It is not part of the OpenAPI document.
var opProfile = operation{name: "profile", scope: ScopeAdmin, run: profile}

// profile passes the request to [Config.Profiler]. A profile covers the whole process, so it
// requires an admin key that is not restricted to some spools.
func profile(c *request) *problem {
	if p := c.authorize(ScopeAdmin); p != nil {
		return p
	}
	if p := c.authorizeSpool(); p != nil {
		return p
	}
	if c.r.ContentLength != 0 {
		return badRequest("A request for a profile must not have a body")
	}
	for _, text := range c.r.URL.Query()["seconds"] {
		if _, ok := input.ParseNumber(text, 1, maxProfileSeconds); !ok {
			return badRequest("The query parameter seconds must be a whole number from 1 to %d", maxProfileSeconds)
		}
	}
	w := c.ec.Response()
	c.s.profiler.ServeHTTP(w, c.r)
	c.wrote, c.status, c.bytesOut = true, w.Status, w.Size
	if c.status != http.StatusOK {
		c.outcome = outcomeNoProfile
	}
	return nil
}
