package client

import (
	"context"
	"crypto/sha256"
	"fmt"
	"net/http"

	"github.com/spoolraft/spoolraft/jepsen/internal/history"
)

// As returns a client that uses an API key of a workload, and records that key with each request.
func (c *Client) As(key string) *Client {
	other := *c
	other.Key, other.caller = key, key
	return &other
}

func keyPath(key string) string { return fmt.Sprintf("/keys/%x", sha256.Sum256([]byte(key))) }

// PutKey stores an API key with all scopes.
func (c *Client) PutKey(ctx context.Context, at Target, client int, key string) *history.Op {
	o := &history.Op{Client: client, Kind: history.KeyPut, APIKey: key}
	body := fmt.Appendf(nil, `{"name": %q, "scopes": ["send", "receive", "read", "admin"]}`, key)
	c.call(ctx, at, o, request{method: http.MethodPut, path: keyPath(key), outsideSpool: true, body: body}, nil)
	return o
}

// RevokeKey revokes an API key.
func (c *Client) RevokeKey(ctx context.Context, at Target, client int, key string) *history.Op {
	o := &history.Op{Client: client, Kind: history.KeyRevoke, APIKey: key}
	c.call(ctx, at, o, request{method: http.MethodDelete, path: keyPath(key), outsideSpool: true}, nil)
	return o
}
