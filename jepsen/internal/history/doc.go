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
//   - API keys and message handles are never written. A lease is written only in the response
//     to a keyed receive and in [Op.Settles].
//   - An operation that presents a lease or a handle records the id of the operation that
//     received it ([Op.TokenOp]).
package history
