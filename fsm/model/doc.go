// Package model is a reference implementation of the state machine, written as plainly as possible. It
// uses slices and linear scans, and recomputes everything for each batch and command. Tests compare the
// real machine with it, so the two share only the types of commands and of command and query results. The
// model has no index, deferred expiry, encoding or hash.
//
// These invariants hold:
//
//   - After [Model.Apply], every expiry that is due by log time (the latest timestamp of any applied
//     batch) has been applied, in time order.
//   - The model calls none of the logic of package fsm. It has its own copy of the bounds, settings and
//     defaults.
//
// This package serves the server's tests.
package model
