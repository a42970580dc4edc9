// Package leadership opens a node for service when it is elected, closes it when it is deposed,
// transfers leadership to another voter, and starts an election when the leader is lost.
//
// Invariants:
//
//   - A leader serves nothing until it trusts log time and has applied an entry of its own term.
//   - A node with a stalled disk does not serve, and sends no Raft traffic.
//   - A transfer first stops new commands and lets those in flight end, so that their outcome
//     stays known.
//   - Leadership is never transferred to a voter whose state differs from this node's.
//   - A follower starts an election only if a quorum has just reported that it has lost the leader.
//
// DESIGN.md gives the reasons.
package leadership
