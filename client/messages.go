package client

import (
	"context"
	"net/http"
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
	ExpiresAt      time.Time `json:"expiresAt"`
	FailedAt       time.Time `json:"failedAt"`
	FailedBy       string    `json:"failedBy"` // fail, nack, lease or expiry; "": it has not failed, or nobody noted why
	Handle         string    `json:"handle"`   // where asked for
	MovedFrom      Origin    `json:"movedFrom,omitzero"`
	Reason         string    `json:"reason,omitempty"` // the latest failure reason
}

// Origin is where a message had failed before it was dead-lettered or moved by a [Job]. It is zero for all others.
type Origin struct {
	Queue     string    `json:"queue"`
	Retries   int       `json:"retries"`
	FailedAt  time.Time `json:"failedAt"`
	FailedBy  string    `json:"failedBy"`
	Reason    string    `json:"reason,omitempty"`
	ID        string    `json:"id,omitempty"` // in that queue
	CreatedAt time.Time `json:"createdAt,omitzero"`
}

// MessageList narrows a listing of messages. Zero values are left to the server.
type MessageList struct {
	State   string // delayed, visible, pending, failed or unavailable; "": any
	Limit   int    // of a page, 1 to 1,000
	After   string // the id of a message
	Handles bool   // with their handles, to inspect, recover or cancel them
}

// Messages lists the messages of a queue by id, without payloads.
func (c *Client) Messages(ctx context.Context, queue string, l MessageList) (Page[MessageInfo], error) {
	q := List{Limit: l.Limit, After: l.After}.query()
	set(q, "state", l.State)
	if l.Handles {
		q.Set("handle", "true")
	}
	return fetch[Page[MessageInfo]](ctx, c, call{method: http.MethodGet, path: c.queuePath(queue) + "/messages", query: q})
}

// Inspected is what a handle shows of its message. A time that does not apply is zero.
type Inspected struct {
	ID             string
	State          string
	Retries        int
	CreatedAt      time.Time
	VisibleAt      time.Time // of a delayed one
	LeaseExpiresAt time.Time
	ExpiresAt      time.Time
	Payload        []byte
	Traceparent    string // see [Message]
	Metadata
}

// Inspect reads the message of a handle and moves nothing.
func (c *Client) Inspect(ctx context.Context, handle string) (Inspected, error) {
	a, err := c.do(ctx, call{
		method: http.MethodPost,
		path:   c.inSpool("/inspect"),
		header: http.Header{headerHandle: {handle}},
		body:   []byte{},
		read:   func(a *answer) bool { return a.header.Get(headerID) != "" },
	})
	if err != nil {
		return Inspected{}, err
	}
	m := Inspected{
		ID: a.header.Get(headerID), State: a.header.Get(headerState), Payload: a.body, Traceparent: a.header.Get(headerTrace),
		CreatedAt: a.instant(headerCreated), VisibleAt: a.instant(headerVisible), LeaseExpiresAt: a.instant(headerExpires), ExpiresAt: a.instant(headerEnds),
		Metadata: a.metadata(),
	}
	m.Retries, _ = strconv.Atoi(a.header.Get(headerRetries))
	return m, nil
}

// Cancel removes the message of a handle, also one that was never delivered.
func (c *Client) Cancel(ctx context.Context, handle string) error {
	_, err := c.do(ctx, c.tokenCall("discard", headerHandle, handle))
	return err
}

// TakeBack ends the lease of the message of a handle, as [Client.Release] does by
// the lease itself: where that was lost and never ends.
func (c *Client) TakeBack(ctx context.Context, handle string, delay time.Duration) error {
	k := c.tokenCall("take-back", headerHandle, handle)
	setDelay(k.header, delay)
	_, err := c.do(ctx, k)
	return err
}

// Recover returns the failed message of a handle to its queue, with no retry
// counted. It stays invisible for the delay, up to whole seconds.
func (c *Client) Recover(ctx context.Context, handle string, delay time.Duration) error {
	return c.RecoverWith(ctx, handle, RecoverOptions{Delay: delay})
}

// RecoverOptions are the options of [Client.RecoverWith].
type RecoverOptions struct {
	Delay            time.Duration // rounded up to whole seconds; a delay always restarts retention
	RestartRetention bool          // retention counts from the recovery, so an old message does not expire right away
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
