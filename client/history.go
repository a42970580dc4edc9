package client

import (
	"context"
	"net/http"
	"net/url"
	"time"
)

// History holds past statistics of a spool and some of its queues. Each list has one value for
// each time in SampledAt, oldest first. Times without a sample are omitted.
type History struct {
	IntervalSeconds int                `json:"intervalSeconds"`
	SampledAt       []time.Time        `json:"sampledAt"`
	Stats           PastStats          `json:"stats"`
	Queues          Page[QueueHistory] `json:"queues"`
}

// QueueHistory holds past statistics of one queue.
type QueueHistory struct {
	Name  string    `json:"name"`
	UID   string    `json:"uid"`
	Stats PastStats `json:"stats"`
}

// PastStats holds a series of samples for fields of [Stats].
type PastStats struct {
	Total            []int64 `json:"total"`
	Visible          []int64 `json:"visible"`
	Pending          []int64 `json:"pending"`
	Failed           []int64 `json:"failed"`
	AddedTotal       []int64 `json:"addedTotal"`
	AckedTotal       []int64 `json:"ackedTotal"`
	OldestAgeSeconds []int64 `json:"oldestAgeSeconds"`
	NackedTotal      []int64 `json:"nackedTotal,omitempty"`
	WaitingSeconds   []int64 `json:"waitingSeconds,omitempty"` // how long the longest-waiting deliverable message has waited
}

// Period is how far back a [History] goes.
type Period string

// The supported periods.
const (
	Hour Period = "hour" // a value every 15 seconds
	Day  Period = "day"  // a value every 10 minutes
)

// History returns past statistics of the spool and of the named queues.
func (c *Client) History(ctx context.Context, p Period, queues ...string) (History, error) {
	q := url.Values{"period": {string(p)}, "queue": queues}
	return fetch[History](ctx, c, call{method: http.MethodGet, path: c.inSpool("/history"), query: q})
}
