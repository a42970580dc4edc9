package client

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
	"slices"
	"time"
)

// readyTimeout is how long [Consumer.Ready] waits for each node.
const readyTimeout = time.Second

// Alive reports whether [Consumer.Run] is running, even during an outage or a shutdown. It makes no request.
func (c *Consumer) Alive() bool {
	return c.anyRun(func(*consumerRun) bool { return true })
}

// Ready reports whether the consumer is alive, is not shutting down, and reaches a node that is ready. It asks
// the nodes in turn, and waits at most a second for each.
func (c *Consumer) Ready(ctx context.Context) bool {
	receiving := c.anyRun(func(r *consumerRun) bool { return r.receiving.Err() == nil })
	return receiving && slices.ContainsFunc(c.Client.nodes, func(node string) bool { return c.Client.isReady(ctx, node) })
}

func (c *Consumer) anyRun(matches func(*consumerRun) bool) bool {
	if c.Client == nil {
		return false
	}
	for key := range c.Client.runs.Range {
		if r := key.(*consumerRun); r.Consumer == c && matches(r) {
			return true
		}
	}
	return false
}

func (c *Client) isReady(ctx context.Context, node string) bool {
	ctx, cancel := context.WithTimeout(ctx, readyTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, node+"/readyz", nil)
	if err != nil {
		return false
	}
	res, err := c.http.Do(req)
	if err != nil {
		return false
	}
	defer res.Body.Close()
	var status struct{ Ready bool }
	return json.NewDecoder(io.LimitReader(res.Body, maxResponseBytes)).Decode(&status) == nil && status.Ready
}
