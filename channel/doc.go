// Package channel accepts deliveries, rejects repeats of an idempotency key within a window,
// and runs a short workflow.
//
// These invariants hold:
//
//   - A key is claimed before the workflow runs, and settled once the outcome is durable. Every
//     other outcome releases the key. A claim lapses if its owner dies.
//   - A delivery that is rejected before deduplication never touches the store.
//   - The parser ignores no field. It rejects an invalid configuration with the path of the
//     field.
//   - Error messages never contain a key.
//
// All stores give the same guarantees, which package storetest verifies.
package channel
