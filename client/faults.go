package client

import (
	"context"
	"net/http"
	"net/url"
)

// FaultRule makes requests fail on purpose, to test a program against a server that was started
// with --faults. Zero values select the server's defaults. See docs/guides/testing-retries.md.
type FaultRule struct {
	ID          string  `json:"id,omitempty"` // assigned by the server, which uses a given id if no other rule has it
	Fault       string  `json:"fault"`
	When        string  `json:"when,omitempty"`
	Operation   string  `json:"operation,omitempty"`
	Spool       string  `json:"spool,omitempty"`
	Queue       string  `json:"queue,omitempty"`
	Topic       string  `json:"topic,omitempty"`
	DelayMs     int64   `json:"delayMs,omitempty"`
	ForMs       int64   `json:"forMs,omitempty"` // how long a "refuse" fault lasts
	Probability float64 `json:"probability,omitempty"`
	Count       uint64  `json:"count,omitempty"`
	FirstOfKey  uint64  `json:"firstOfKey,omitempty"`
	Seed        *uint32 `json:"seed,omitempty"`
	PerItem     bool    `json:"perItem,omitempty"` // whether a 500 or 503 fails the items of a batch, as a real cluster does, instead of the request

	// The server reports the rule's statistics in the remaining fields.
	Matched         uint64 `json:"matched,omitempty"`
	Injected        uint64 `json:"injected,omitempty"`
	HiddenSuccesses uint64 `json:"hiddenSuccesses,omitempty"`
	LongestWaitMs   int64  `json:"longestWaitMs,omitempty"` // the longest injected delay that a sender waited through without disconnecting or retrying
	Ended           bool   `json:"ended,omitempty"`         // see [Client.EndFault]
	Keyed           uint64 `json:"keyed,omitempty"`         // sends that got the fault, and had a deduplication key for every message
	Named           uint64 `json:"named,omitempty"`         // sends that got the fault, and lacked a key but named their call
	Keyless         uint64 `json:"keyless,omitempty"`       // native sends that got the fault, and had neither a key nor a name
}

// FaultState is the state of fault injection on a server that was started with --faults.
type FaultState struct {
	Items        []FaultRule `json:"items"`
	PendingSends int         `json:"pendingSends"`     // sends that the server is delaying or executing now
	Injector     string      `json:"injector"`         // the id of the server's set of rules; nodes that share one set report the same id
	NextID       string      `json:"nextId,omitempty"` // the id that the next rule gets
}

const faultsPath = "/faults"

// AddFault adds a rule and returns it as the server stored it.
func (c *Client) AddFault(ctx context.Context, rule FaultRule) (FaultRule, error) {
	return fetch[FaultRule](ctx, c, call{effect: everyTime, method: http.MethodPost, path: faultsPath}.withJSON(rule))
}

// Faults lists the rules with their statistics.
func (c *Client) Faults(ctx context.Context) ([]FaultRule, error) {
	state, err := c.FaultState(ctx)
	return state.Items, err
}

// FaultState returns the rules and the number of sends in progress.
func (c *Client) FaultState(ctx context.Context) (FaultState, error) {
	return fetch[FaultState](ctx, c, call{method: http.MethodGet, path: faultsPath})
}

// EndFault makes a rule inject nothing more, and lets the requests that it is delaying continue at once.
// The rule stays listed with its statistics.
func (c *Client) EndFault(ctx context.Context, id string) error {
	_, err := c.do(ctx, call{effect: once, method: http.MethodPost, path: faultsPath + "/" + url.PathEscape(id) + "/end", read: noBody(http.StatusNoContent)})
	return err
}

// ClearFaults removes all rules.
func (c *Client) ClearFaults(ctx context.Context) error {
	_, err := c.do(ctx, call{effect: everyTime, method: http.MethodDelete, path: faultsPath, read: noBody(http.StatusNoContent)})
	return err
}

// ClearFault removes the rule with the given id.
func (c *Client) ClearFault(ctx context.Context, id string) error {
	_, err := c.do(ctx, call{effect: everyTime, method: http.MethodDelete, path: faultsPath + "/" + url.PathEscape(id), read: noBody(http.StatusNoContent)})
	return err
}
