// Package workload defines what clients do during a test run.
//
// A workload consists of units. A unit is one action of a client, including all of its retries.
//
// Invariants:
//
//   - Every attempt to send has a unique payload, so a message in a queue identifies the attempt that
//     stored it.
//   - Each unit has its own random stream, so the responses to one unit cannot change the choices of
//     another.
//   - A unit stops when the run ends, and may leave sends without a definite outcome. The workload's
//     Finish step resolves them once the cluster is healthy again.
//
// The [RetrySafe] workloads and [Results] differ: they repeat the identical request until its outcome is known, so a
// payload identifies a message instead of an attempt.
package workload
