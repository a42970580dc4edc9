// Package repair maintains a node's payload files, which hold the message payloads that were moved out of
// memory. It checks the files for damage, and fetches missing and damaged payloads from other members. It
// also serves payloads to members that request them.
//
// Invariants:
//
//   - A payload is stored or delivered only if its length and checksum match the replicated state.
//   - A payload counts as lost only if every member has a bad copy. An I/O error or an unreachable member
//     never proves a loss.
//   - A message whose payload cannot be read for a delivery is returned to its queue or marked as failed,
//     but never deleted.
//   - The log keeps any entry that has this node's only good copy of a payload.
//
// DESIGN.md gives the reasons.
package repair
