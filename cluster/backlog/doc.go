// Package backlog keeps the payloads of waiting messages on disk, so that the size of a backlog is limited
// by the disk and not by memory.
//
// A [Store] moves the oldest payloads of a state machine into files once too many are in memory. An
// [Intake] decides where to store the payloads of a snapshot from another node. A [Repairer] fetches
// missing or damaged payloads, a [Scrubber] looks for damage, and a [Compactor] frees the space of
// consumed messages. These invariants hold:
//
//   - Only [fsm.Machine.Move] changes a payload's file and offset. An existing file is written to only to
//     put a verified copy of a payload at that payload's offset.
//   - A file gets its final name only once it has been fsynced with every payload that was still needed.
//     Until then, the file is absent or its name ends in ".part". The node's snapshot may refer to both
//     complete and incomplete files and does not distinguish them. Only the files on disk show which
//     payloads have arrived from other nodes.
//   - A file is removed when no state machine, [fsm.Image] or result of a receive refers to it, and the
//     newest snapshot does not either. Go's garbage collector triggers the removal, so no file can be
//     removed too early. Files that an earlier process left are removed after startup, unless the snapshot
//     needs them. On a full disk, [Intake.Reclaim] frees the payloads of removed messages sooner.
//   - A node never discards its only good copy of a payload that is still in the cluster's state, whether
//     that copy is in a log entry or in a file. The node truncates its log only if [Log.Needed] allows
//     that. Before it installs another node's snapshot, the [Intake] preserves every such copy.
//   - Whenever a payload is read, it is checked against the length and checksum in the replicated state. A
//     failed read returns an [fsm.UnreadError] and schedules the file for repair.
package backlog
