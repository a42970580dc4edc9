// Package logtime supplies the time that stamps log entries. It follows the clocks on which a
// quorum of the voters agrees.
//
// Invariants:
//
//   - One wrong clock cannot move log time, unless its node is the only voter.
//   - Without an agreement, log time continues from the last one by the monotonic clock.
//   - The leader stamps no entry while log time may be lagging, because new messages and keys
//     would expire early.
//
// DESIGN.md gives the reasons.
package logtime
