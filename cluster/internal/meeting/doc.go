// Package meeting decides what a node does when it finds nodes of another cluster. Every decision is a pure
// function of a [View].
//
// Invariants:
//
//   - A node that has a leader never stops because of another cluster.
//   - A node retires only if its cluster has been replaced, and the voters that remain cannot form a quorum.
//   - A restored or recovered node does not begin to serve beside a cluster that it has found.
//   - Every other meeting is reported, as a split brain unless the other cluster's nodes all wait.
//
// DESIGN.md gives the reasons.
package meeting
