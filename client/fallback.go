package client

import (
	"context"
	"encoding/json"
	"maps"
	"net/http"
	"slices"
	"time"
)

// Three request features are optional, because they improve a request without changing what it does:
//   - receive keys, which are idempotency keys that make a receive safe to retry
//   - repeatable settlements, which make an ack, a nack or the like safe to retry (see
//     [Config.Repeatable])
//   - failure reasons
//
// A legacy cluster is one with nodes that predate these features. Such a cluster rejects a request that
// uses them, without carrying the request out. The client then sends the request's fallback, which is the
// same request without the features.

const (
	paramReceiveKey = "receiveKey"
	paramRepeatable = "repeatable"

	// legacyFor is how long the client omits the features that an older cluster has rejected, before it checks
	// whether the cluster has been upgraded.
	legacyFor = 5 * time.Second
)

// withFallback returns a copy of k to which the caller can add optional features. The copy retains the
// original k as its fallback, which the client sends if the cluster rejects those features.
func (k call) withFallback() call {
	if k.fallback == nil {
		k.fallback = new(k)
		k.query, k.header = maps.Clone(k.query), maps.Clone(k.header)
	}
	return k
}

// keyed returns the receive request k with an idempotency key added, so that a retry gets the same
// messages. If key is empty, it returns k unchanged.
func (k call) keyed(key string) call {
	if key != "" {
		k = k.withFallback()
		k.query.Set(paramReceiveKey, key)
		k.timeout = 0
	}
	return k
}

// repeatable returns the request k, such as an ack or a nack, with a parameter that asks the server to
// remember its result, so that a retry gets the same result. If [Config.Repeatable] is off, it returns k
// unchanged.
func (c *Client) repeatable(k call) call {
	if c.config.Repeatable {
		k = k.withFallback()
		k.query.Set(paramRepeatable, "true")
	}
	return k
}

// isLegacy reports whether the cluster has rejected an optional request feature, such as retry-safe
// receives, and has not been seen to support it since. While that is so, the client sends its requests
// without those features.
func (c *Client) isLegacy() bool { return c.upgradeCheck.Load() != nil }

func (c *Client) markLegacy() { c.upgradeCheck.Store(new(time.Now().Add(legacyFor))) }

// checkUpgrade finds out whether a cluster that lacked a feature has been upgraded since. It asks the
// cluster for its features, at most once per legacyFor. The client does not simply try the feature again,
// because a half-upgraded cluster can take seconds to reject it.
func (c *Client) checkUpgrade(ctx context.Context, p *pace) {
	due := c.upgradeCheck.Load()
	if due == nil || time.Now().Before(*due) || !c.upgradeCheck.CompareAndSwap(due, new(time.Now().Add(legacyFor))) {
		return
	}
	var body struct{ Features []string }
	_, err := c.attempt(ctx, p, call{
		method: http.MethodGet, path: "/v1/features", timeout: min(p.timeout, failoverAfter),
		read: func(a *response) bool { return json.Unmarshal(a.body, &body) == nil },
	})
	if err == nil && slices.Contains(body.Features, "delivery") {
		c.upgradeCheck.Store(nil)
	}
}

// unsupported reports whether e is an error with which a cluster rejects an optional request feature
// because some of its nodes run a release that predates the feature.
func unsupported(e *Error) bool {
	return e != nil && !e.foreign && (e.Kind == UpgradePending || e.Kind == UnknownHeader || e.Status == http.StatusBadRequest && e.Kind == "")
}

// attemptOrFallback makes one attempt at a request. If the cluster does not support the request's optional
// features, it sends the request's fallback instead.
func (c *Client) attemptOrFallback(ctx context.Context, p *pace, k call) (*response, *Error) {
	if k.fallback == nil {
		return c.attempt(ctx, p, k)
	}
	c.checkUpgrade(ctx, p)
	known := c.isLegacy()
	if !known {
		if a, err := c.attempt(ctx, p, k); !unsupported(err) {
			return a, err
		}
	}
	fallback := *k.fallback
	fallback.read = k.read
	a, err := c.attempt(ctx, p, fallback)
	if err != nil {
		// The request failed without its optional features too, so it may simply be invalid. Do not conclude that
		// the cluster lacks those features.
		return nil, err
	}
	if !known {
		c.markLegacy()
	}
	a.legacy = true
	return a, nil
}
