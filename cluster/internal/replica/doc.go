// Package replica applies the Raft log to this node's state machine and serves reads from it. It
// also writes and receives snapshots, and spills payloads to disk.
//
// Invariants:
//
//   - Only this package locks the state machine. Other parts call the methods of [Replica], or
//     read a point-in-time copy ([fsm.Image]).
//   - An entry is applied only after it is durable on this node.
//   - An entry or a snapshot that cannot be applied stops the node. Nothing is skipped, and
//     nothing is applied afterwards.
//   - The goroutine that applies the log never reads a payload from disk.
//   - The bytes of an entry are never changed or reused, because stored messages may point into
//     them.
//
// DESIGN.md gives the reasons.
package replica
