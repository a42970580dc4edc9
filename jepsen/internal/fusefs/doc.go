// Package fusefs simulates a disk that can lose power.
//
// A [Disk] is an in-memory file system with two states: the live state that a process sees, and
// the durable state that it has fsynced. [Disk.PowerLoss] discards the difference, or keeps
// part of it as a real disk might. The harness mounts a disk on a node's data directory with
// FUSE. The disk can also block fsync, fail fsync, and run out of space.
//
// Invariants:
//
//   - A file's content is durable up to its last fsync. A page that was written later may
//     survive a power loss completely, in sectors of 512 bytes, or not at all.
//   - A created, renamed or removed name is durable after an fsync of its directory. Later
//     directory changes survive in the order in which they were made, and a rename is atomic.
//   - If [Options.Journal] is set, any fsync makes all directory changes durable, as the
//     journal of a typical Linux file system does.
//   - An fsync that is still blocked when the power fails makes nothing durable.
package fusefs
