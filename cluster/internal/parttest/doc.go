// Package parttest helps to test one part of a node without a cluster, a network or a Raft log on
// disk.
//
// Invariants:
//
//   - Only tests import this package.
//   - A [Node] opens no socket, and its files and goroutines end with its test.
package parttest
