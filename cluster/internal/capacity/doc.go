// Package capacity tracks the memory and disk space of all members, and decides whether the
// cluster can store more.
//
// Invariants:
//
//   - Any member without memory makes the cluster full, even while it is down, because it must
//     apply whatever is committed.
//   - A low disk makes the cluster full only if the voters with free space are not a quorum.
//   - The disk reserve has space for the next snapshot and a compaction step, which a node needs
//     to free space.
//   - A follower keeps space for its next snapshot, unless the quorum needs that follower.
//
// DESIGN.md gives the reasons.
package capacity
