// Package storage manages a node's data directory: its identity, and the log, votes and snapshots that
// Raft needs. It verifies the data when it opens the directory, and reports any damage. It also lets tools
// inspect the log of a stopped node, and bootstrap a new cluster from a stopped node or a backup.
//
// Every acknowledged write is on disk and is recorded in a separate mark file, so the next start detects
// missing entries. A disk error stops the node. The error is never returned to Raft, because Raft cannot
// handle it.
//
// This package is a part of the server. It stays compatible, but applications should use package client.
package storage
