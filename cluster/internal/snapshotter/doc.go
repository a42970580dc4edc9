// Package snapshotter decides when a node compacts its payload files and takes a snapshot, and how
// much of the log it keeps.
//
// Invariants:
//
//   - The cost of all snapshots is linear in the bytes written, because a snapshot is due only
//     after the log or the waste has grown by the size of the last one. An idle node and a low
//     disk are exceptions.
//   - Each compaction step is followed by a snapshot, because only that frees the files which the
//     step has emptied.
//   - The log is never cut beyond the last snapshot or the applied index.
//
// DESIGN.md gives the reasons.
package snapshotter
