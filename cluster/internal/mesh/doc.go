// Package mesh maintains a connection (a link) to every other member, and stores the status that each
// member last reported. It decides whether a member keeps up with the log. It also decides which process
// may act as a member, because a process may have been started on an outdated or cloned copy of the
// member's data directory.
//
// Invariants:
//
//   - The mesh links only to a process that its [Checker] has accepted, and to at most one process per
//     member.
//   - A member's [View] comes from its current link, and is dropped when the member cannot be dialed
//     again.
//   - The mesh never changes the membership. An unreachable member stays a member.
//   - The JSON field names of [Status] never change, because the previous release reads them.
//
// DESIGN.md gives the reasons.
package mesh
