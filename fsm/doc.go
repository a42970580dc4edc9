// Package fsm implements the replicated state machine. It defines the commands and applies them to queues
// and topics, including deduplication, leases, tokens and quotas. It also stores the configuration of
// channels, which run workflows on incoming requests and records, and the deduplication keys that channels
// claim.
//
// The machine is deterministic, so every node that applies the same log holds the same state. Each log
// entry is a [Batch] of commands with a timestamp. That timestamp, called log time, is the machine's only
// clock. The machine draws no random numbers, starts no goroutines and does no I/O. These invariants hold
// between two batches:
//
//   - Log time never goes back. If a batch has an earlier time than the previous batch, it is applied at
//     the previous batch's time.
//   - Each batch cleans up a bounded amount of expired state. No result depends on how far that cleanup has
//     progressed, because commands check expiry times themselves. There is one exception: receives clean up
//     the expired messages and leases that they encounter, and once the receives of a batch have cleaned up
//     10,000, they give up and return no message.
//   - A remembered deduplication key maps to exactly one message number until the key's window ends or the
//     window setting changes. What happens to the message does not matter.
//   - A channel's claim on a key ends only through a command from the claim's owner, or through the passing
//     of time.
//   - Message numbers follow the order of creation.
//   - No result and no hash depends on where a payload is stored. The machine never reads a payload from
//     its [Place]. The caller does so with [Result.Load], after it has released the machine.
//   - Values in the machine's maps are immutable. They are replaced instead of changed, so that an [Image]
//     taken between two batches never changes.
//
// DESIGN.md explains the reasons and the rejected alternatives.
//
// Applications should use package client. A program that embeds a node needs only [Command], [Result],
// [Query] and [Answer]. The rest is the server's storage, which stays compatible but is not meant for new programs.
package fsm
