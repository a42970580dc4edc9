// Package snapshot encodes and decodes the state of the state machine.
//
// A snapshot is a stream of blocks. Each has a length and a checksum that continues the
// checksum of the previous block. The last block counts the records. FORMAT.md describes every
// byte. These invariants hold:
//
//   - Writing and reading hold one block at a time, never the whole state. A block is larger
//     than [BlockBytes] only if it is a single message with a large payload.
//   - A snapshot that was truncated, extended or altered anywhere is rejected.
//   - [CheckBackup] accepts the backups of every later format, whose blocks and manifest stay the same.
//   - Reading builds a new state machine and verifies its hash. The caller uses it only if
//     there was no error.
//   - Whatever length the input claims, the reader allocates at most twice what it has actually
//     read, plus one block.
//
// DESIGN.md gives the reasons and the rejected alternatives.
package snapshot
