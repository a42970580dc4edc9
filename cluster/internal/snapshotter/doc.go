// Package snapshotter decides when a node compacts its payload files and takes a snapshot, and how much of
// the log it keeps. Payload files hold the message payloads that were moved out of memory.
//
// Invariants:
//
//   - The total cost of snapshots is linear in the bytes appended to the log. This holds because a snapshot
//     is due only after the log, or the unused space in payload files, has grown by the size of the last
//     snapshot. A node takes a snapshot sooner if it is idle, if its disk is low on space, if its log or
//     last snapshot is damaged, or if a member with a full disk is waiting for a newer snapshot.
//   - Each compaction step is followed by a snapshot. The files that the step has emptied cannot be
//     deleted before then, because the previous snapshot still refers to them.
//   - The log is never cut beyond the last snapshot or the applied index.
//
// DESIGN.md gives the reasons.
package snapshotter
