// Package leadership makes a node serve requests as the leader when it is elected, and stop when it loses
// leadership. It also transfers leadership to another voter, and starts an election when the leader is
// lost.
//
// Invariants:
//
//   - A leader serves nothing until it has applied an entry of its own term, and [logtime.Monitor.Check]
//     has approved the clock with which it timestamps entries.
//   - A node with a stalled disk does not serve, and sends no Raft traffic.
//   - A transfer first stops accepting commands and waits for the commands in flight, so that their
//     outcomes are known.
//   - Leadership is never transferred to a voter whose state machine has diverged from this node's.
//   - A follower starts an election only if a quorum has just reported that it has lost the leader.
//
// DESIGN.md gives the reasons.
package leadership
