// Package lifecycle tracks a node's requests and goroutines, and records the error that stops the node.
//
// Invariants:
//
//   - A shutdown can wait for every request that was admitted and for every task that has started.
//   - No request is admitted after the node has halted, and no task starts after the tasks were cancelled.
//   - Raft never starts after a shutdown has begun to stop it.
//   - Only the first fatal error is reported.
//
// DESIGN.md gives the reasons.
package lifecycle
