package client

import (
	"context"
	"net/http"

	"github.com/spoolraft/spoolraft/jepsen/internal/history"
)

// KeyHeader is the header from which the harness's channels read the deduplication key.
const KeyHeader = "Idempotency-Key"

// PutChannel configures a channel.
func (c *Client) PutChannel(ctx context.Context, at Target, client int, name, config string) *history.Op {
	o := &history.Op{Client: client, Kind: history.ChannelPut}
	c.call(ctx, at, o, request{method: http.MethodPut, path: "/channels/" + name, outsideSpool: true, body: []byte(config)}, nil)
	return o
}

// Deliver sends a request with a deduplication key to a channel.
func (c *Client) Deliver(ctx context.Context, at Target, client int, name, key, payload string) *history.Op {
	o := &history.Op{Client: client, Kind: history.Deliver, Key: key, Payload: payload}
	c.call(ctx, at, o, request{
		method: http.MethodPost, path: "/channels/" + name + "/deliver", outsideSpool: true,
		header: map[string]string{KeyHeader: key}, body: []byte(payload),
	}, nil)
	return o
}
