// Package propose carries a command from its caller into the log, and its outcome back. The [Dispatcher]
// wraps each command in an [Item]. On a follower, the [Forwarder] sends the items in frames to the
// leader's [Receiver]. On the leader, the [Batcher] puts them into log entries. The [Confirmer] verifies
// leadership for requests that need no entry.
//
// Invariants:
//
//   - Each item gets at most one outcome per attempt, and is submitted again only while it is provably in
//     no log.
//   - [fsm.ErrNotApplied] and [fsm.ErrClosed] mean that the command is in no log and never will be. Every
//     other failure is [fsm.ErrUnknown]. Only [Translate] interprets Raft's errors.
//   - A frame is sent to the leader only once.
//   - The commands of one call enter the log in their order.
//   - A deduplication key counts as in flight only until its send has an outcome, and never after the
//     leader that accepted the send has lost leadership.
//   - A follower can apply an entry and respond to its client before the leader does (see [Noticed]). A
//     leadership check succeeds only after this node has applied every such entry.
//
// DESIGN.md gives the reasons.
package propose
