// Package client sends requests to the queue's HTTP API and records each of them.
//
// Invariants:
//
//   - Each operation is sent once. This package never retries, and Go's transport retries a
//     request only if it has not written any of it.
//   - The outcome depends only on the status (see [Classify]). A request that fails to connect
//     counts as refused. Any other request without a complete response has an unknown outcome.
package client
