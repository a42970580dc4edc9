package client

import (
	"context"
	"net/http"
	"slices"
	"time"

	"github.com/spoolraft/spoolraft/jepsen/internal/history"
)

// Ballast is messages that only take up a quota until they expire. The history leaves out its requests, because
// the checkers would report these messages as lost.

const (
	// BallastBatch is the number of messages that [Client.SendBallast] sends.
	BallastBatch = 1000
	// BallastRetention is the shortest that the server allows.
	BallastRetention = time.Minute
)

// CreateBallastQueue reports whether the queue for ballast now exists.
func (c *Client) CreateBallastQueue(ctx context.Context, at Target) bool {
	o := c.unrecorded(ctx, at, http.MethodPut, "/queues/ballast", map[string]any{"retentionSeconds": BallastRetention.Seconds()})
	return o.Outcome == history.OK || o.ErrorKind == "queue_exists"
}

// SendBallast sends messages whose retention starts at the given time, and reports whether the request succeeded.
func (c *Client) SendBallast(ctx context.Context, at Target, due time.Time) bool {
	items := slices.Repeat([]any{map[string]any{"payload": "ballast", "deliverAt": due}}, BallastBatch)
	return c.unrecorded(ctx, at, http.MethodPost, "/queues/ballast/send-batch", map[string]any{"items": items}).Outcome == history.OK
}

// LimitMessages sets the spool's quota, and reports whether the request succeeded.
func (c *Client) LimitMessages(ctx context.Context, at Target, limit int) bool {
	return c.unrecorded(ctx, at, http.MethodPatch, "", map[string]any{"maxMessages": limit}).Outcome == history.OK
}

func (c *Client) unrecorded(ctx context.Context, at Target, method, path string, body any) *history.Op {
	o, r := &history.Op{}, batchRequest(path, nil, body)
	r.method = method
	c.do(ctx, at, o, r, nil)
	return o
}
