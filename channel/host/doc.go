// Package host runs the configured channels on a node. It follows the replicated documents, and
// manages each channel's key stores and Kafka ingress.
//
// These invariants hold:
//
//   - A channel that cannot keep its guarantees is quarantined with a reason, and affects no
//     other channel. It loads automatically once the cause is gone.
//   - A change to one channel interrupts no delivery or ingress of another.
//   - A store is closed only after the last delivery that uses it.
package host
