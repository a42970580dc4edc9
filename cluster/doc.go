// Package cluster replicates the state machine of package fsm with Raft.
//
// A [Node] is one member. Commands given to [Node.Do] on any node reach the leader's batcher,
// which puts many of them into one log entry. The leader serves a read after it has confirmed
// its leadership. Long polls wait in the leader's memory and have no side effects.
//
// These invariants hold:
//
//   - A command is proposed at most once per call of Do. It is retried only while it is
//     provably in no log.
//   - [fsm.ErrNotApplied] and [fsm.ErrClosed] mean that the command is in no log and never
//     will be. Every other failure is [fsm.ErrUnknown].
//   - A leader serves nothing until it has applied an entry of its own term.
//   - A key is in flight only as long as its proposal, and never beyond the leadership that
//     accepted it.
//   - A member is identified by its node id and a random instance id that is created with its
//     data directory. Neither a new address nor an emptied directory can impersonate a member.
//   - Raft's configuration is the membership. Gossip only finds addresses.
//   - A node starts on intact data or not at all.
//   - A new node bootstraps a cluster only with exactly the expected nodes, and joins one only
//     through its leader.
//   - A member is removed only by an operator or by its replacement.
//   - A node that has forgotten what it acknowledged takes no part in Raft, as long as a
//     reachable member remembers it.
//   - Raft never sees a disk error that it would not survive.
//
// The parts of a node are packages under internal. This package builds them, starts and stops
// them, and routes requests to them. DESIGN.md lists them in the order of their layers.
package cluster
