// Package cluster replicates the state machine of package fsm with Raft.
//
// A [Node] is one member. Commands given to [Node.Do] on any node reach the leader's batcher, which puts
// many of them into one log entry. The leader serves a read after it has confirmed its leadership. Long
// polls wait in the leader's memory and have no side effects.
//
// These invariants hold:
//
//   - A command takes effect at most once per call of Do. [fsm.ErrNotApplied] states what a refusal guarantees,
//     and when a command is proposed again. Every failure but that and [fsm.ErrClosed] is [fsm.ErrUnknown].
//   - A leader serves nothing until it has applied an entry of its own term.
//   - A deduplication key counts as in flight only while its command is being proposed, and never after
//     the leader that accepted the command has lost leadership.
//   - A member is identified by its node id and a random instance id that is created with its data
//     directory. A node cannot pass for a member by taking over its address, or by starting with its name
//     on an empty directory.
//   - Raft's configuration is the membership. Gossip only finds addresses.
//   - A node starts on intact data or not at all.
//   - A new node bootstraps a cluster only together with exactly the expected nodes. It joins an existing
//     cluster only through that cluster's leader.
//   - A member is removed only by an operator or because a new node replaces it.
//   - A node that has lost entries that it acknowledged takes no part in Raft, provided that a reachable
//     member has a record that reveals the loss.
//   - Raft never sees a disk error that it would not survive.
//
// The parts of a node are packages under internal. This package builds them, starts and stops them, and
// routes requests to them. DESIGN.md lists them in the order of their layers.
//
// Applications should use package client. This package is for programs that embed a node.
package cluster
