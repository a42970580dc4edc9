// Package deploy starts clusters and provides the operations that faults use on them.
//
// Every [Cluster] can kill, stop, pause and start each of its nodes. Optional interfaces such
// as [Networked] and [Disked] describe further capabilities, and each fault checks for the one
// that it needs.
//
// Invariants:
//
//   - The package affects only processes and containers that it started.
//   - Operations on one node are serialized.
//   - A node that exits unexpectedly is reported and restarted, as it would be by an init
//     system.
package deploy
