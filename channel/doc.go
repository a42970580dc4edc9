// Package channel accepts incoming events, called deliveries, and runs a short workflow for each. It
// rejects a delivery that repeats an idempotency key within a time window.
//
// These invariants hold:
//
//   - A delivery claims its key in a store before the workflow runs. Once the workflow's result is
//     durable, the key is settled, which means recorded as done. Every other outcome releases the key. A
//     claim expires if its owner dies.
//   - A delivery that is rejected before deduplication never touches the store.
//   - The parser ignores no field. It rejects an invalid configuration with the path of the field.
//   - Error messages never contain a key.
//
// All stores give the same guarantees, which package storetest verifies.
//
// This package is a part of the server. It stays compatible, but applications should use package client.
package channel
