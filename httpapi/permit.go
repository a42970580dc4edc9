package httpapi

import (
	"context"
	"net/http"
	"strings"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/fsm/permit"
	"github.com/spoolraft/spoolraft/httpapi/internal/apikey"
)

// This file keeps a request's permission in force until the request ends. See package permit.

// keyHolder is a request as a [permit.Holder].
type keyHolder request

// permitted returns a context in which the cluster does only what the request's API key still permits.
func (c *request) permitted(ctx context.Context) context.Context {
	if c.s.anyKey {
		return ctx
	}
	return permit.With(ctx, (*keyHolder)(c))
}

// Permit implements [permit.Holder].
func (h *keyHolder) Permit() fsm.Permit {
	if h.key == nil { // A webhook has a signature instead.
		return fsm.Permit{}
	}
	return h.key.Permit
}

// Renew implements [permit.Holder].
func (h *keyHolder) Renew(ctx context.Context) error {
	c := (*request)(h)
	if c.key == nil {
		return nil
	}
	k, err := c.s.keys.FindCurrent(ctx, c.digest)
	switch {
	case err == apikey.ErrUnknown:
		c.refused = true
		c.withdrawn = problemUnauthorized
	case err != nil:
		return err
	default:
		c.withdrawn = c.permitAgain(k)
	}
	if c.withdrawn != nil {
		return permit.Withdrawn{Refusal: c.withdrawn}
	}
	return nil
}

// isUnapplied reports whether an error response says that the cluster did not carry out the request. After a
// key has lost its permission, the client is told that instead, because a retry would not help.
func (p *problem) isUnapplied() bool {
	return p.status == http.StatusServiceUnavailable || p.sqs != nil && p.sqs.Status == http.StatusServiceUnavailable
}

// confirmKey checks the API key for a request that this node serves from its own state. The node may have
// missed a revocation, so it asks the leader if it can.
func (c *request) confirmKey() *problem {
	if c.s.anyKey || c.s.broker.ConfirmPermit(c.permitted(context.Background())) == nil {
		return nil
	}
	return c.withdrawn
}

// headerUninformed lists the nodes that may not know yet that an API key or a channel has changed.
const headerUninformed = "Spooler-Uninformed-Nodes"

// awaitSpread waits until all nodes know of a change of permissions, and names those that do not.
func (c *request) awaitSpread() {
	if nodes := c.s.broker.Uninformed(context.Background()); len(nodes) > 0 {
		c.set(headerUninformed, strings.Join(nodes, ", "))
	}
}
