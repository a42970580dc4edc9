// Package runner executes one fault test, called a run. It drives a workload against a cluster while
// faults are injected, and then heals the cluster. Finally it finds out what happened to the requests
// whose outcome is unknown: it retries them, reads the queues and receives all remaining messages.
package runner
