package client

import (
	"context"
	"net/http"
	"net/url"
)

// SpoolSettings holds the settings for creating or updating a spool. A nil field means no quota
// for a new spool, and leaves an existing spool's value unchanged. A quota of 0 means no limit.
type SpoolSettings struct {
	MaxMessages         *int64 `json:"maxMessages,omitempty"`
	MaxDataBytes        *int64 `json:"maxDataBytes,omitempty"` // the total size of payloads
	MaxDedupKeys        *int64 `json:"maxDedupKeys,omitempty"`
	MaxQueues           *int64 `json:"maxQueues,omitempty"`
	MaxSchedules        *int64 `json:"maxSchedules,omitempty"`
	MaxRetentionSeconds *int   `json:"maxRetentionSeconds,omitempty"`
	Suspended           *bool  `json:"suspended,omitempty"` // A suspended spool rejects every request for its queues.

	Force bool `json:"-"` // see [Settings.Force]
}

// Spool describes an existing spool, which is a namespace of queues and topics with its own quotas. A
// quota of 0 means no limit. Only API keys with the admin or peek scope see quotas and usage. Other keys can get
// counts from [Client.Stats].
type Spool struct {
	Name                string     `json:"name"`
	Suspended           bool       `json:"suspended"`
	MaxMessages         int64      `json:"maxMessages"`
	MaxDataBytes        int64      `json:"maxDataBytes"`
	MaxDedupKeys        int64      `json:"maxDedupKeys"`
	MaxQueues           int64      `json:"maxQueues"`
	MaxSchedules        int64      `json:"maxSchedules,omitempty"`
	MaxRetentionSeconds int        `json:"maxRetentionSeconds"`
	Usage               SpoolUsage `json:"usage"`
}

// SpoolUsage is how much of each quota a spool uses.
type SpoolUsage struct {
	Messages  int64 `json:"messages"`
	DataBytes int64 `json:"dataBytes"`
	DedupKeys int64 `json:"dedupKeys"`
	Queues    int64 `json:"queues"`
	Schedules int64 `json:"schedules,omitempty"`
}

const spoolsPath = "/v1/spools"

func spoolPath(spool string) string { return spoolsPath + "/" + url.PathEscape(spool) }

// CreateSpool creates a spool. It fails with [SpoolExists] if the name is taken.
func (c *Client) CreateSpool(ctx context.Context, spool string, s SpoolSettings) (Spool, error) {
	return fetch[Spool](ctx, c, call{effect: everyTime, method: http.MethodPut, path: spoolPath(spool)}.withJSON(s))
}

// UpdateSpool changes the given settings, of which there must be at least one.
func (c *Client) UpdateSpool(ctx context.Context, spool string, s SpoolSettings) (Spool, error) {
	return fetch[Spool](ctx, c, call{effect: everyTime, method: http.MethodPatch, path: spoolPath(spool)}.withJSON(s).losingOnlyIf(s.Force))
}

// Spool returns a spool, even if it is suspended.
func (c *Client) Spool(ctx context.Context, spool string) (Spool, error) {
	return fetch[Spool](ctx, c, call{method: http.MethodGet, path: spoolPath(spool)})
}

// DeleteSpool removes a spool that has no queues or topics.
func (c *Client) DeleteSpool(ctx context.Context, spool string) error {
	_, err := c.do(ctx, call{effect: everyTime, method: http.MethodDelete, path: spoolPath(spool), read: noBody(http.StatusNoContent)})
	return err
}

// DeleteSuspendedSpool removes a suspended spool with its messages, queues, topics and schedules. The spool accepts
// no request meanwhile. [DefaultSpool] is only emptied, and stays suspended.
func (c *Client) DeleteSuspendedSpool(ctx context.Context, spool string) error {
	_, err := c.do(ctx, call{effect: everyTime, method: http.MethodDelete, path: spoolPath(spool), query: url.Values{"mode": {"force"}}, read: noBody(http.StatusNoContent)})
	return err
}

// Spools lists spools by name.
func (c *Client) Spools(ctx context.Context, l List) (Page[Spool], error) {
	return fetch[Page[Spool]](ctx, c, call{method: http.MethodGet, path: spoolsPath, query: l.query()})
}
