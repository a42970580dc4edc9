package httpapi

import (
	"net/http"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi/internal/format"
)

type tenantJSON struct {
	Name         string `json:"name"`
	Waiting      uint64 `json:"waiting"`
	Pending      uint64 `json:"pending"`
	Failed       uint64 `json:"failed"`
	Limited      bool   `json:"limited"`
	WaitingSince string `json:"waitingSince,omitempty"` // omitted if no message is visible
}

func tenantOf(t *fsm.TenantInfo) tenantJSON {
	return tenantJSON{
		Name: t.Name, Waiting: t.Waiting, Pending: t.Pending, Failed: t.Failed, Limited: t.Limited,
		WaitingSince: format.OptionalTime(t.WaitingSinceMs),
	}
}

// listTenants responds with a page of tenants, ordered by name or by backlog. A listing by backlog has
// only one page, because that order changes all the time. The parameter tenant selects a single one.
func listTenants(c *request) *problem {
	if c.query.byBacklog && c.query.afterName != "" {
		return badRequest("The query parameter after cannot be used with order=backlog")
	}
	result, p := c.read(fsm.Query{Kind: fsm.QueryTenants, Queue: c.queue, Name: c.query.tenant, Limit: c.query.limit, After: c.query.afterName, Largest: c.query.byBacklog})
	if p != nil {
		return p
	}
	more := result.More && !c.query.byBacklog
	c.respondJSON(http.StatusOK, pageOf(result.Tenants, more, tenantOf, func(t *fsm.TenantInfo) string { return t.Name }))
	return nil
}

// tenantStats returns the message counts of one tenant in a queue. The state machine stores only the sum
// of a tenant's visible and delayed messages, so Visible and Delayed in the result are upper bounds.
func (c *request) tenantStats(queue *fsm.Stats, tenant string) (*fsm.Stats, *problem) {
	result, p := c.read(fsm.Query{Kind: fsm.QueryTenants, Queue: c.queue, Name: tenant, Limit: 1})
	if p != nil || len(result.Tenants) == 0 {
		return &fsm.Stats{}, p
	}
	t := &result.Tenants[0]
	return &fsm.Stats{
		Total: t.Waiting + t.Pending + t.Failed, Pending: t.Pending, Failed: t.Failed,
		Visible: min(t.Waiting, queue.Visible), Delayed: min(t.Waiting, queue.Delayed),
	}, nil
}
