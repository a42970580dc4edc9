// Package stalecopy decides which process may act as a cluster member when a data directory has been
// restored from an old copy or cloned. It does no I/O and reads no clock.
//
// Invariants:
//
//   - A node uses Raft with at most one process per member at a time.
//   - A restarted process is called provisional until it knows a leader. Such a process uses Raft only
//     with members that accepted it, and only after every reachable voter has replied.
//   - A process retires (stops to protect the cluster's data) if a peer rejects it as a stale copy or a
//     clone. It does so only while it is provisional, and only if it accepts that peer itself.
//   - A provisional or rejected process changes no [Record], which is what a node remembers about a
//     member.
//
// DESIGN.md gives the reasons and the limits.
package stalecopy
