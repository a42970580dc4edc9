package client

import (
	"context"
	"net/http"
	"time"
)

// Tenant holds the message counts of one tenant in a queue. See [Message.Tenant].
type Tenant struct {
	Name         string    `json:"name"`
	Waiting      int64     `json:"waiting"` // visible and delayed messages
	Pending      int64     `json:"pending"`
	Failed       int64     `json:"failed"`
	Limited      bool      `json:"limited"`               // whether the tenant has reached [Settings.TenantConcurrency]
	WaitingSince time.Time `json:"waitingSince,omitzero"` // when its next message became visible; zero if none is visible
}

// TenantList holds the options of [Client.Tenants]. Zero values select the server's defaults.
type TenantList struct {
	Limit int    // the page size, 1 to 1,000
	After string // the name after which the page starts
	// ByBacklog returns the tenants that have the most waiting messages, largest first. That
	// listing has only one page, so it cannot be combined with After.
	ByBacklog bool
}

// Tenants lists the tenants that have messages in a queue, ordered by name unless l.ByBacklog is set.
func (c *Client) Tenants(ctx context.Context, queue string, l TenantList) (Page[Tenant], error) {
	q := List{Limit: l.Limit, After: l.After}.query()
	if l.ByBacklog {
		q.Set("order", "backlog")
	}
	return fetch[Page[Tenant]](ctx, c, call{method: http.MethodGet, path: c.queuePath(queue) + "/tenants", query: q})
}
