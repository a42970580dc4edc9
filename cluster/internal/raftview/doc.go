// Package raftview reports to the other parts of a node which member it is, who the other members
// are, and who leads.
//
// Invariants:
//
//   - Every method works before Raft has started. There are then no members and no leader.
//   - A node serves as the leader only under a [Leadership], which begins after the node has
//     applied an entry of its own term.
//   - The committed configuration comes from the log, never from Raft, whose latest configuration
//     may still be undone.
//   - An [Identity] changes in memory only after the change is durable.
//
// DESIGN.md gives the reasons.
package raftview
