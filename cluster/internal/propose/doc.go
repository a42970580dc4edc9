// Package propose carries a command from its caller into the log, and its outcome back. The
// [Dispatcher] turns commands into items. On a follower, the [Forwarder] sends them to the
// leader's [Receiver]. On the leader, the [Batcher] puts them into log entries. The [Confirmer]
// verifies leadership for requests that need no entry.
//
// Invariants:
//
//   - Each [Item] is settled at most once per attempt, and is offered again only while it is
//     provably in no log.
//   - [fsm.ErrNotApplied] and [fsm.ErrClosed] mean that the command is in no log and never will
//     be. Every other failure is [fsm.ErrUnknown]. Only [Translate] interprets Raft's errors.
//   - A frame is sent to the leader only once.
//   - The commands of one call enter the log in their order.
//   - A key is in flight only as long as its proposal, and never beyond the leadership that
//     accepted it.
//   - A leadership check succeeds only after this node has applied every entry that a follower may
//     have responded to.
//
// DESIGN.md gives the reasons.
package propose
