// Package checker finds violations of the cluster's guarantees in a history, the record of a test run's
// requests, responses and faults.
//
// Most checkers run in linear time, because they examine one message, key or lease at a time. The
// linearizability checker performs a search, so it skips long histories.
//
// Invariants:
//
//   - A checker reports only behavior that is impossible for a correct cluster. If an outcome is unknown
//     or two operations overlap, it assumes the case that favors the cluster.
//   - Later observations resolve unknown outcomes. Each attempt to send has a unique payload and the
//     harness receives all messages at the end, so an attempt took effect if its payload was seen.
//   - Every violation names the few operations that show it.
package checker
