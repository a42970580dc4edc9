// Package logtime supplies log time, which is the time that stamps log entries. Log time follows the
// clocks on which a quorum of the voters agrees.
//
// Invariants:
//
//   - One wrong clock cannot move log time, unless its node is the only voter.
//   - While no quorum of clocks agrees, log time advances from the last agreed time by the monotonic
//     clock.
//   - The leader stamps no entry while log time may be lagging. New messages and keys would get old
//     timestamps, and would expire early once log time caught up.
//
// DESIGN.md gives the reasons.
package logtime
