// Package admission decides which of the commands that reach the leader go into the log.
//
// Invariants:
//
//   - A rejection or an empty receive writes no log entry.
//   - The retry of a stored send is never rejected for capacity.
//   - A result that depends on this node's state is given only after its leadership has been
//     confirmed. The exception is an unkeyed send to a full cluster, which is always safe to
//     reject.
//   - A full cluster still accepts the commands that free capacity.
//
// DESIGN.md gives the reasons.
package admission
