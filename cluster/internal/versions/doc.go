// Package versions keeps commands out of the log until every member can apply them, and makes the cluster
// switch to (adopt) a new log version at the end of a rolling upgrade.
//
// Invariants:
//
//   - No command enters the log unless every member knows its version.
//   - Every member has recorded a version in its data directory before the leader proposes to adopt it.
//   - A recorded version never decreases, and a node that is not a member cannot raise it.
//
// DESIGN.md gives the reasons.
package versions
