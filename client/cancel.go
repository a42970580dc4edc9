package client

import (
	"context"
	"errors"
	"slices"
)

// maxPage is the server's limit on the items in one page of a listing.
const maxPage = 1000

// Cancellation is the result of [Client.CancelGroup]. It holds message ids, newest first.
type Cancellation struct {
	Cancelled []string `json:"cancelled"` // discarded by this call
	Running   []string `json:"running"`   // leased, and therefore left alone
	// Changed has the messages that were delivered, replaced or removed after they were listed. That includes
	// one which this call discarded in an attempt whose response was lost. [Client.FindTrail] tells which.
	Changed []string `json:"changed"`
}

// CancelGroup is [Client.CancelTenantGroup] for a group whose messages have no tenant.
func (c *Client) CancelGroup(ctx context.Context, queue, group string) (Cancellation, error) {
	return c.CancelTenantGroup(ctx, queue, "", group)
}

// CancelTenantGroup discards the messages of a tenant's group that are not leased, including delayed and
// failed ones. It needs the read and receive scopes.
//
// It lists the group once and discards by handle, so its retries cannot remove a later send. Another call
// lists the group again, and is therefore a new cancellation. After an error, the result has what was done.
func (c *Client) CancelTenantGroup(ctx context.Context, queue, tenant, group string) (Cancellation, error) {
	result := Cancellation{Cancelled: []string{}, Running: []string{}, Changed: []string{}}
	if group == "" {
		return result, invalid(errors.New("the group must not be empty"))
	}
	listed, err := c.allMessages(ctx, queue, MessageList{Tenant: tenant, Group: group, Handles: true, Limit: maxPage})
	if err != nil {
		return result, err
	}
	// Start with the newest, because discarding a group's first message makes the next one deliverable.
	for _, m := range slices.Backward(listed) {
		if m.State == "pending" {
			result.Running = append(result.Running, m.ID)
			continue
		}
		err := c.Cancel(ctx, m.Handle)
		if errors.Is(err, StaleToken) {
			result.Changed = append(result.Changed, m.ID)
			continue
		}
		if e, failed := errors.AsType[*Error](err); failed {
			if len(result.Cancelled)+len(result.Changed) > 0 {
				e.Outcome = Unknown // The cancellation has taken effect in part.
			}
			return result, e
		}
		result.Cancelled = append(result.Cancelled, m.ID)
	}
	return result, nil
}

// allMessages reads every page of a listing.
func (c *Client) allMessages(ctx context.Context, queue string, l MessageList) (all []MessageInfo, err error) {
	for {
		page, err := c.Messages(ctx, queue, l)
		if err != nil {
			return nil, err
		}
		all = append(all, page.Items...)
		if l.After = page.Next; page.Next == "" {
			return all, nil
		}
	}
}
