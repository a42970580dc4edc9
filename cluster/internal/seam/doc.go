// Package seam lets the simulator replace a node's disk and observe its state machine. The hooks
// travel in the context of cluster.Start, so that they are no part of the public API.
//
// Invariants:
//
//   - Only the simulator sets hooks, and it sets all of them.
//   - A node reads its hooks once, when it starts.
package seam
