// Package meeting decides what a node does when it finds nodes of another cluster. Every decision is a pure
// function of a [View].
//
// Invariants:
//
//   - A node that has a leader never stops because of another cluster.
//   - A node retires only if a successor has replaced so many of its voters that the rest cannot form a quorum.
//   - Old nodes that are no quorum keep no empty node from joining their successor.
//   - A restored or recovered node does not begin to serve beside a cluster that it has found.
//   - Every other meeting is reported, as a split brain unless the other cluster's nodes all wait.
//
// DESIGN.md gives the reasons.
package meeting
