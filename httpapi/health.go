package httpapi

import (
	_ "embed"
	"errors"
	"net/http"

	"github.com/labstack/echo/v4"
)

//go:embed openapi.yaml
var openAPIDocument string

type healthJSON struct {
	Status  string `json:"status"`
	Version string `json:"version,omitempty"`
}

type readyJSON struct {
	Ready   bool     `json:"ready"`
	Reason  string   `json:"reason,omitempty"`
	Missing []string `json:"missing,omitempty"` // members that this node has not heard from recently
	// Quarantined maps each channel that this node cannot run to the reason. Such a channel does not make the
	// node unready.
	Quarantined map[string]string `json:"quarantined,omitempty"`
	// Degraded lists the channels whose external store for deduplication keys is failing. Each value describes
	// how the failure affects the channel's deliveries.
	Degraded map[string]string `json:"degraded,omitempty"`
}

// health reports that the process is running. It says nothing about the cluster.
func health(c *request) *problem {
	c.respondJSON(http.StatusOK, healthJSON{Status: "ok", Version: c.s.version})
	return nil
}

// readiness returns why this node should receive no traffic, or nil.
func (s *Server) readiness() error {
	if s.draining.Err() != nil {
		return errors.New("this node is shutting down")
	}
	if err := s.broker.Ready(); err != nil || s.starting == nil {
		return err
	}
	return s.starting()
}

// ready reports whether this node should receive traffic.
func ready(c *request) *problem {
	response := readyJSON{Ready: true}
	if err := c.s.readiness(); err != nil {
		response = readyJSON{Reason: err.Error()}
	}
	if c.s.cluster != nil {
		response.Missing = c.s.cluster.Missing()
	}
	if c.s.channels != nil {
		response.Quarantined, response.Degraded = c.s.channels.Quarantined(), c.s.channels.Degraded()
	}
	if response.Ready {
		c.respondJSON(http.StatusOK, response)
		return nil
	}
	c.outcome = outcomeNotReady
	c.set(echo.HeaderRetryAfter, "1")
	c.respondJSON(http.StatusServiceUnavailable, response)
	return nil
}

func openAPI(c *request) *problem {
	_ = c.respondBody(http.StatusOK, "application/yaml", openAPIDocument)
	return nil
}
