// Package nemesis injects faults.
//
// Each fault of a run has its own loop, which waits, injects the fault, holds it and heals it.
//
// Invariants:
//
//   - Each fault draws its targets, parameters and durations from its own random stream, so the
//     same seed gives the same plan. Only the identity of the leader depends on the cluster.
//   - Every fault heals what it broke, even if the run ends while it is active.
//   - Faults that destroy data affect one node at a time, and only while all other nodes are
//     healthy, because no cluster can keep data that a quorum has lost.
package nemesis
