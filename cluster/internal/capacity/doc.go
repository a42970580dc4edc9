// Package capacity tracks the memory and disk space of all members, and decides whether the cluster can
// store more.
//
// Invariants:
//
//   - The cluster is full if any member is out of memory, even a member that is down, because every member
//     must apply all committed entries.
//   - A full cluster rejects its largest holders first, by one rule for memory, disk and keys. A refusal names
//     only a recipient of its own command, and so nothing in another spool.
//   - Low disk space makes the cluster full only if the voters that still have free space are not a
//     quorum.
//   - Each node reserves disk space for its next snapshot and one compaction step, because it cannot free
//     any space without them.
//   - A follower does not let its log use the space for its next snapshot, unless the quorum needs that
//     follower.
//
// DESIGN.md gives the reasons.
package capacity
