// Package history records a run: each request, its timing, its client and node, and the
// response.
//
// A history is a file of JSON lines. The first line is the header. Every other line is an
// operation, a fault, a phase or a state digest.
//
// Invariants:
//
//   - An operation is written once, when it ends, even if its outcome is unknown.
//   - Operation ids increase with start time, so sorting by id gives the order in which the
//     operations began.
//   - Times are nanoseconds since the start of the run, on one monotonic clock.
//   - API keys and handles are never written, and leases only for keyed receives. Instead of
//     its token, an operation names the operation that issued the token.
package history
