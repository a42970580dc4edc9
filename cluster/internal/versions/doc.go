// Package versions keeps commands out of the log until every member can apply them, and makes the cluster
// switch to (adopt) a new log version at the end of a rolling upgrade.
//
// Invariants:
//
//   - No command enters the log unless every member supports the log version that the command needs.
//   - A node serves only at the floor, [fsm.MinVersion], or later. It takes no step toward the floor while it
//     reaches a member that serves below it.
//   - The leader proposes to adopt a later version only after every member has recorded that version in its
//     data directory, which keeps older binaries from starting there.
//   - The version in a data directory never decreases, and a node that is not a member cannot raise it.
//
// DESIGN.md gives the reasons.
package versions
