// Package bench is the load generator behind spoolraft bench. Like every client command, it
// uses only HTTP.
//
// These invariants hold:
//
//   - In an open loop, latency counts from a request's scheduled time, even if the request was
//     sent later. A stall therefore affects every request that it delays, not only the one in
//     flight. This avoids what Gil Tene calls coordinated omission, in the same way as wrk2.
//   - Every request that begins in the measured period counts, regardless of its result and of
//     when it ends.
//   - No key is sent twice. Failed requests are counted and never retried.
package bench
