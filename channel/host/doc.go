// Package host runs the configured channels on a node. It follows changes to the replicated configuration
// of channels and connectors. It also manages each channel's stores of deduplication keys, and its Kafka
// consumer (the ingress).
//
// These invariants hold:
//
//   - A channel that cannot keep its guarantees is taken out of service (quarantined) with a reason, and
//     affects no other channel. It loads automatically once the cause is gone.
//   - A change to one channel interrupts no delivery or ingress of another.
//   - A store is closed only after the last delivery that uses it.
package host
