// Package fsm implements the replicated state machine. It defines the commands and applies them
// to queues and topics, including deduplication, leases, tokens and quotas. It also stores the
// configuration documents and key claims that channels need.
//
// The machine is deterministic, so every node that applies the same log holds the same state.
// Its only clock is the time that a batch carries. It draws no random numbers, starts no
// goroutines and does no I/O. These invariants hold between two batches:
//
//   - Log time never goes back. A batch with an earlier time than the last one is applied at
//     the last one's time.
//   - Rules compare times, so no result depends on how far the bounded sweep of due expiries
//     has got. The exception is that the receives of a batch give up after 10,000 overdue
//     messages, and find nothing for now.
//   - A remembered key maps to exactly one message number, whatever happens to the message,
//     until its window ends or the window setting changes.
//   - Only its owner, or the passing of time, ends a channel's claim.
//   - Message numbers follow the order of creation.
//   - No result and no hash depends on where a payload is stored. The machine never reads a
//     [Place]. The caller does that with [Result.Load], after it has released the machine.
//   - Values in the maps are immutable. They are replaced instead of changed, so that an
//     [Image] taken between two batches stays as it was.
//
// DESIGN.md explains the reasons and the rejected alternatives.
package fsm
