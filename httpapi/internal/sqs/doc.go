// Package sqs is an adapter that translates the actions of Amazon SQS and SNS into commands and
// queries of the state machine. Its subpackages hold the wire protocols and the signatures. Package
// httpapi serves the adapter over HTTP, and adds authentication, limits, long polling, logs and
// metrics.
//
// These invariants hold:
//
//   - The adapter keeps no state. The state machine decides ordering, retries, deduplication and
//     dead-lettering.
//   - A command whose outcome is unknown is never proposed again.
//   - The adapter rejects a request only after a linearizable read, because this node's own state
//     may be stale.
//   - If it is uncertain whether a send repeats an earlier one, the message is stored.
//
// DESIGN.md gives the reasons and the rejected alternatives.
package sqs
