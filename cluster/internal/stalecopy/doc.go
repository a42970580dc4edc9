// Package stalecopy decides which process may act as a cluster member when a data directory has been
// restored from an old copy or cloned. It does no I/O and reads no clock.
//
// Invariants:
//
//   - A node accepts at most one process as a given member at a time, and exchanges Raft messages only
//     with that process.
//   - A restarted process is called provisional until it knows a leader. Such a process exchanges Raft
//     messages only with members that have accepted it, and only after every reachable voter has replied.
//   - A process retires (stops to protect the cluster's data) if a peer rejects it as a stale copy or a
//     clone. It does so only while it is provisional, and it ignores a rejection from a peer that it has
//     not accepted.
//   - A provisional or rejected process changes no [Record], which is what a node remembers about a
//     member.
//
// DESIGN.md gives the reasons and the limits.
package stalecopy
