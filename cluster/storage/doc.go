// Package storage manages a node's data directory: its identity, and the log, votes and snapshots that
// Raft needs. It verifies the data when it opens the directory, and reports any damage. It also lets tools
// inspect the log of a stopped node, and bootstrap a new cluster from a stopped node or a backup.
//
// Every acknowledged write is on disk and is recorded in a separate mark file, so the next start detects
// missing entries. A disk error stops the node. The error is never returned to Raft, because Raft cannot
// handle it.
//
// # Map of the files
//
//	storage.go, identity.go, place.go      opening a directory, the node's identity, and the lock on its place
//	logstore.go, logcache.go, logsizes.go  the log that Raft sees
//	lateflush.go, mark.go                  when a write is fsynced, and the record of how far
//	segment*.go, sealedsegment.go          the WAL's files, with sealedreader.go and staging.go
//	bolt*.go, stablestore.go, votefile.go  the Bolt log, and the terms and votes
//	snapshotstore.go, storedsnapshot.go    snapshots
//	watchdog.go, fsynctimes.go, disk*.go   stalled, slow, failing and full disks
//	scrub.go, filecheck.go, logdamage.go   finding and repairing damage while the node runs
//	inspect*.go, salvage.go                reading the directory of a stopped node
//	restore.go, recover.go, reset.go       the operator's commands, with succession.go and bootstrap.go
//	swap.go, site.go, olddata.go           replacing a directory's data so that a crash loses neither version
package storage
