// Package health decides whether a cluster can write, how many voters may fail, and which node, disk or
// link is at fault. It also decides when a leader resigns or gives way. It performs no I/O and reads no clock.
//
// Invariants:
//
//   - A cluster whose leader reports a stall, is in the way or gets no large packets to a quorum is not healthy.
//   - If a quorum of able voters reach each other, any leader that no quorum can use is in the way.
//   - If N voters may fail, the others can elect a leader after any N have stopped, whichever of them has
//     the longest log.
//
// DESIGN.md gives the reasons.
package health
