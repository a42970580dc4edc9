package client

import (
	"context"
	"net/http"
	"net/url"
	"strconv"
	"time"
)

// MessageInfo is a message in a listing. A time that does not apply is zero.
type MessageInfo struct {
	ID             string    `json:"id"`
	State          string    `json:"state"`
	Retries        int       `json:"retries"`
	CreatedAt      time.Time `json:"createdAt"`
	VisibleAt      time.Time `json:"visibleAt"`
	LeaseExpiresAt time.Time `json:"leaseExpiresAt"`
	ExpiresAt      time.Time `json:"expiresAt"` // zero if the queue has no retention
	FailedAt       time.Time `json:"failedAt"`
	FailedBy       string    `json:"failedBy"` // "fail", "nack", "lease" (the lease expired) or "expiry" (retention ended); empty if the message has not failed or the cause was not recorded
	Handle         string    `json:"handle"`   // set only if handles were requested
	MovedFrom      Origin    `json:"movedFrom,omitzero"`
	Reason         string    `json:"reason,omitempty"` // the latest failure reason
	Topic          string    `json:"topic,omitempty"`  // the topic that the message was published to, if any
	PublishID      string    `json:"publishId,omitempty"`
	Tenant         string    `json:"tenant,omitempty"`
	Priority       int       `json:"priority,omitempty"`

	StableID       string    `json:"stableId,omitempty"`      // see [Delivery.StableID]; empty if the server did not send it
	FirstID        string    `json:"firstId,omitempty"`       // see [Delivery]
	FirstCreatedAt time.Time `json:"firstCreatedAt,omitzero"` // see [Delivery]
}

// Origin describes where a message failed before it was dead-lettered or moved by a [Job]. It is zero for
// a message that was never moved in either way.
type Origin struct {
	Queue     string    `json:"queue"`
	Retries   int       `json:"retries"`
	FailedAt  time.Time `json:"failedAt"`
	FailedBy  string    `json:"failedBy"`
	Reason    string    `json:"reason,omitempty"`
	ID        string    `json:"id,omitempty"` // the message's id in that queue
	CreatedAt time.Time `json:"createdAt,omitzero"`
}

// MessageList holds the options of [Client.Messages]. Zero values select the server's defaults.
type MessageList struct {
	State string // delayed, visible, pending, failed or unavailable; empty for any state
	Limit int    // the page size, 1 to 1,000
	After string // the message id after which the page starts
	// Handles requests a handle for each message. A handle is a token with which the caller can inspect,
	// recover or cancel the message without a lease.
	Handles bool
	Tenant  string // only this tenant's messages; empty for all
	Group   string // only the messages of this group of Tenant; empty for all

	ReasonFilter // not for [Client.SearchMessages]
}

// Messages lists the messages of a queue by id, without payloads.
func (c *Client) Messages(ctx context.Context, queue string, l MessageList) (Page[MessageInfo], error) {
	return fetch[Page[MessageInfo]](ctx, c, call{method: http.MethodGet, path: c.queuePath(queue) + "/messages", query: l.query()})
}

func (l MessageList) query() url.Values {
	q := List{Limit: l.Limit, After: l.After}.query()
	set(q, "state", l.State)
	set(q, "tenant", l.Tenant)
	set(q, "group", l.Group)
	l.addTo(q)
	if l.Handles {
		q.Set("handle", "true")
	}
	return q
}

// Inspected is a message as [Client.Inspect] returns it. A time that does not apply is zero.
type Inspected struct {
	ID             string
	State          string
	Retries        int
	CreatedAt      time.Time
	VisibleAt      time.Time // when a delayed message becomes visible
	LeaseExpiresAt time.Time
	ExpiresAt      time.Time // zero if the queue has no retention
	Payload        []byte
	Traceparent    string // see [Message]
	Metadata

	StableID       string    `json:",omitempty"` // see [Delivery.StableID]; empty if the server did not send it
	FirstID        string    `json:",omitempty"` // see [Delivery]
	FirstCreatedAt time.Time `json:",omitzero"`  // see [Delivery]
}

// Inspect reads the message that a handle refers to, without changing its state.
func (c *Client) Inspect(ctx context.Context, handle string) (Inspected, error) {
	a, err := c.do(ctx, call{
		method: http.MethodPost,
		path:   c.inSpool("/inspect"),
		header: http.Header{headerHandle: {handle}},
		body:   []byte{},
		read:   func(a *response) bool { return a.header.Get(headerID) != "" },
	})
	if err != nil {
		return Inspected{}, err
	}
	m := Inspected{
		ID: a.header.Get(headerID), State: a.header.Get(headerState), Payload: a.body, Traceparent: a.header.Get(headerTrace),
		CreatedAt: a.instant(headerCreated), VisibleAt: a.instant(headerVisible), LeaseExpiresAt: a.instant(headerExpires), ExpiresAt: a.instant(headerEnds),
		Metadata: a.metadata(), StableID: a.header.Get(headerStableID), FirstID: a.header.Get(headerFirstID), FirstCreatedAt: a.instant(headerFirstCreated),
	}
	m.Retries, _ = strconv.Atoi(a.header.Get(headerRetries))
	return m, nil
}

// Cancel removes a message, even if it was never delivered. The handle is a token that identifies the
// message without leasing it; [Client.Messages] can return handles.
func (c *Client) Cancel(ctx context.Context, handle string) error {
	_, err := c.do(ctx, c.tokenCall("discard", headerHandle, handle))
	return err
}

// TakeBack is like [Client.Release], but identifies the message by its handle. Use it if the
// token of a lease that never expires was lost.
func (c *Client) TakeBack(ctx context.Context, handle string, delay time.Duration) error {
	k := c.tokenCall("take-back", headerHandle, handle)
	setDelay(k.header, delay)
	_, err := c.do(ctx, k)
	return err
}

// Recover returns a failed message to its queue and resets its retry count. The message stays
// invisible for the delay, rounded up to whole seconds.
func (c *Client) Recover(ctx context.Context, handle string, delay time.Duration) error {
	return c.RecoverWith(ctx, handle, RecoverOptions{Delay: delay})
}

// RunNow ends the delay or the backoff of a message. The message keeps its retry count, its retention and its
// place in its group. A message that is visible already stays as it is, and one that is leased or has failed
// gives [NotDelayed]. To run many messages now, see [RecoverAll].
func (c *Client) RunNow(ctx context.Context, handle string) error {
	_, err := c.do(ctx, c.tokenCall("run-now", headerHandle, handle))
	return err
}

// RecoverOptions are the options of [Client.RecoverWith].
type RecoverOptions struct {
	Delay            time.Duration // rounded up to whole seconds
	RestartRetention bool          // has no effect, because every recovery restarts the retention
}

// RecoverWith is [Client.Recover] with options.
func (c *Client) RecoverWith(ctx context.Context, handle string, o RecoverOptions) error {
	k := c.tokenCall("recover", headerHandle, handle)
	setDelay(k.header, o.Delay)
	if o.RestartRetention {
		k.query.Set("restartRetention", "true")
	}
	_, err := c.do(ctx, k)
	return err
}
