// Package httpapi implements the public HTTP API. It turns requests into commands and queries
// for a [Broker], and their outcomes into responses.
//
// These invariants hold:
//
//   - A change gets a 2xx only after the Broker has confirmed it. It gets a 4xx, 503 or 507
//     only if it provably did not happen. Every other outcome is 500 operation_unconfirmed.
//   - Every request under /v1 passes the same checks in the same order before it reaches the
//     Broker: API key and scope, names, spool, headers, query, length and body.
//   - errors.go defines the error responses, and routes.go lists every route.
//   - No API key, token, payload or deduplication key appears in a log line, a metric or a
//     span.
//   - Metric labels come from fixed sets.
//
// DESIGN.md gives the reasons and the rejected alternatives.
//
// Applications should use package client. This package is for programs that embed a node.
package httpapi
