// Package runner executes a run. It drives a workload against a cluster while faults are
// injected, and then heals the cluster. To resolve every unknown outcome, it finally retries
// the open requests, reads the queues and receives all remaining messages.
package runner
