// Package soak checks that a cluster in production's shape gets through an operator's year under load, and is
// afterwards as it was. "make test-soak" takes an hour, and "make test-soak-short" two minutes. Both need Linux and
// Docker.
//
// The three nodes run in containers with 512 MiB of memory each. The last release prepares them, with outside CAs.
// Clients have stored API keys, and know only the address of an HAProxy with the shipped rules. Those of one
// queue bypass it, for comparison. A Prometheus evaluates the shipped alerts.
//
// The load repeats in cycles. In each, "spoolraft bench" sends, receives and acknowledges keyed messages at a
// fixed rate, with groups and tenants. The test adds topics, coalescing, dead letters, a schedule, SQS, short-lived
// queues, the three workers, webhooks that are never retried, compressed Kafka records, and a backlog that outgrows
// memory and drains.
//
// Meanwhile the operator takes the steps in year_test.go. No critical alert may fire. No request may fail and no
// message may be late, except while the leader is frozen or the nodes restart from or into the old release. The short
// form may get a busy machine, so it judges no times, and allows the failures that an election causes.
//
// A cycle ends when all queues are empty. The test then accounts for its own messages one by one, and for those of
// "spoolraft bench" by their number. Two nodes restart only in the first cycle, and are measured once they have
// deleted the consumed payloads. The last cycle is compared with the second, by the rules in growth_test.go. After
// those two, the test also measures a backup, once the nodes have forgotten the load. Cycles that end right after their
// steps are too short for the comparison: their heaps depend on the last batches and on when tables shrink.
//
// The directory out/soak gets the samples, their plot and all logs. To explain a difference, it also gets
// the metrics, the list of files, and the heap and goroutine profiles from the end of each cycle.
package soak
