// Package peer is the transport between the nodes of a cluster.
//
// Each node listens on one peer port. A connection starts with a [Preamble] and is then either a Raft
// connection, which [Transport] hands to hashicorp/raft, or a [Link], which carries frames: forwarded
// commands, reads, status reports and administrative requests. A Raft connection that starts with a
// special marker is an append stream, which replicates the log.
//
// These invariants hold:
//
//   - A connection either reaches the intended member of the intended cluster, or fails.
//   - If dialing fails, the peer has received no request.
//   - A frame is written at most once. [ErrNotSent] means that none of its bytes left this node.
//   - Raft addresses are member ids, never network addresses.
//   - Every Raft request reaches Raft through Raft's main goroutine. That includes heartbeats, for which
//     hashicorp/raft would otherwise use a fast path.
//
// The package does not interpret the contents of frames. DESIGN.md gives the reasons.
package peer
