// Package membership changes the members of a cluster. The [Joiner] brings a new node into a cluster or
// bootstraps one. The leader's [Manager] admits, promotes, replaces and removes members.
//
// Invariants:
//
//   - A new node bootstraps a cluster only together with exactly the expected nodes. It joins an existing
//     cluster only through that cluster's leader.
//   - The leader makes one change at a time, and each change applies only to the Raft configuration on
//     which it was decided.
//   - A node becomes a voter only after it has recorded its membership on disk, kept up with the log and
//     fetched the message payloads that its snapshot left out.
//   - A member is removed only by an operator or because a new node replaces it, and only if the remaining
//     healthy voters form a quorum.
//
// DESIGN.md gives the reasons.
package membership
