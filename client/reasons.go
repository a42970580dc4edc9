package client

import (
	"context"
	"net/http"
	"net/url"
)

// ReasonFilter selects messages by their failure reasons. At most one field may be set. The server rejects an empty text.
type ReasonFilter struct {
	Reason         *string `json:"reason,omitempty"`         // a whole reason, or a pattern from [Client.Reasons]
	ReasonContains *string `json:"reasonContains,omitempty"` // any part of a reason; ASCII letters match in either case
}

func (f ReasonFilter) addTo(q url.Values) {
	if f.Reason != nil {
		q.Set("reason", *f.Reason)
	}
	if f.ReasonContains != nil {
		q.Set("reasonContains", *f.ReasonContains)
	}
}

// ReasonList selects the messages of [Client.Reasons].
type ReasonList struct {
	State, Tenant string // as in [MessageList]
	ReasonFilter
}

// Reasons is a ranking of failure reasons, or a count of the messages that have one.
type Reasons struct {
	Items    []ReasonCount `json:"items"`    // the most common first
	Messages int64         `json:"messages"` // how many messages were ranked, or how many the filter selects
	Partial  bool          `json:"partial"`  // the ranking covers only the first messages
	AsOf     string        `json:"asOf"`     // makes a [Job] take only the messages that were counted
}

// ReasonCount is a reason, in which "…" may stand for a part that varies, and the number of messages that have it.
type ReasonCount struct {
	Reason   string `json:"reason"`
	Messages int64  `json:"messages"`
}

// Reasons ranks the failure reasons of a queue. With a [ReasonFilter], it counts all matching messages instead.
func (c *Client) Reasons(ctx context.Context, queue string, l ReasonList) (Reasons, error) {
	q := MessageList{State: l.State, Tenant: l.Tenant, ReasonFilter: l.ReasonFilter}.query()
	return fetch[Reasons](ctx, c, call{method: http.MethodGet, path: c.queuePath(queue) + "/reasons", query: q})
}
