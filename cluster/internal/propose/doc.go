// Package propose carries a command from its caller into the log, and its outcome back. The [Dispatcher]
// wraps each command in an [Item]. On a follower, the [Forwarder] sends the items in frames to the
// leader's [Receiver]. On the leader, the [Batcher] puts them into log entries. The [Confirmer] verifies
// leadership for requests that need no entry.
//
// Invariants:
//
//   - Each item gets at most one outcome per attempt, and is submitted again only while the guarantee of
//     [fsm.ErrNotApplied] holds for it.
//   - Every failure but that and [fsm.ErrClosed] is [fsm.ErrUnknown]. Only [Translate] interprets Raft's errors.
//   - A frame is sent to the leader only once.
//   - The commands of one call enter the log in their order.
//   - An entry exceeds [MaxBatchBytes] only for a single message. A piece of an ordered send is proposed
//     only after the earlier pieces are stored.
//   - The leader tracks the deduplication key of each send that it has accepted as "in flight". A key
//     stops being in flight when its send has an outcome, or when that leader loses leadership.
//   - A follower can apply an entry and respond to its client before the leader has applied the entry (see
//     [Noticed]). A leadership check succeeds only after the leader has applied every entry that a follower
//     may already have applied.
//
// DESIGN.md gives the reasons.
package propose
