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
//     progressed, because commands check expiry times themselves. A batch's commands may clean up only so
//     much for that. Beyond it, a receive returns no message, and any other command that needs more changes
//     nothing and returns [CodeCatchingUp], so that its node proposes it again.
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
// # Map of the files
//
// A file's name starts with its subject. Tests named *_model_test.go compare the machine with package model.
//
//	command   what a log entry can ask for, its options, its bounds, and its result
//	wire      how commands and results are encoded
//	machine   applying a batch, log time, the sweep of expired state, and the hash
//	send      which messages are accepted: quotas, their overdraft, deduplication, coalescing and delivery times
//	receive   which message is leased next: priorities, rate limits, receive keys, suspects, and waking long polls
//	settle    how a lease is renewed or ends: tokens, acks, retries, backoff, and ending a delay early
//	tenant    which tenant is served next, and the limit on its leases
//	job       work in the background: bulk jobs, dead-lettering, and moves between queues
//	queue     a queue's settings and indexes, its spool, its ordered groups, and its trail of ended messages
//	message   a message's state, times, ids and attributes, its retention, and how messages are stored
//	finished  what a queue keeps of finished messages, their results and progress, and their statuses (RESULTS.md)
//	payload   where the bytes of messages are, in memory or on disk, and their compression
//	topic     subscriptions, and the copies that a publish makes
//	document  stored configuration: channels with their claims and marks, schedules, and API keys
//	query     reads, which change nothing: statistics, listings and searches
//	memory    what the state costs, and what a node that is full still accepts
//	snapshot  saving and restoring the state
//	version   log versions, and what only earlier ones need (version_earlier_rules*.go)
//
// The containers are the packages table, tree and ascending under internal. They know nothing of messages.
//
// Three subjects continue outside this package. Package httpapi/schedule computes and sends the ticks of
// schedules, package backlog decides when payloads go to disk, and package snapshot encodes the records.
//
// Every command enters at [Machine.Apply] in machine.go. From there:
//
//   - A send is checked and stored in send.go. A new option needs a row in command_options.go.
//     docs/contributing/shared-formats.md has the other steps, under "Add a field to a message".
//   - A receive chooses, isolates and leases each message in receive.go, which asks tenant_scheduler.go if the queue
//     has tenants. Its lease ends in settle.go, or expires in machine_sweep.go.
//   - A snapshot reads an [Image] (snapshot_image.go) as the records of snapshot_record.go, from which a
//     [Builder] (snapshot_builder.go) restores the machine.
package fsm
