// Command jepsen tests a cluster from the outside. It starts the cluster, runs a workload
// against the HTTP API while it injects faults, and checks the responses against the documented
// guarantees.
//
// It uses only HTTP and imports no server code. These are its internal packages:
//
//	history   records the operations and faults of a run
//	client    sends requests and classifies their outcomes
//	workload  defines what clients do
//	nemesis   injects faults
//	deploy    starts and controls clusters
//	fusefs    simulates disk faults and power loss
//	checker   finds violations in a history
//	report    writes the summary and the HTML report
//	runner    executes a run from start to end
//
// It shares two packages with other tests: test/support/proxy simulates network faults, and test/support/dice derives random
// choices from one seed.
package main
