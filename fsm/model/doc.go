// Package model is a reference implementation of the state machine, written as plainly as
// possible. It uses slices and linear scans, and recomputes everything for each batch and
// command. Tests compare the real machine with it, so the two share only the types of commands,
// results and answers. The model has no index, sweep, encoding or hash.
//
// These invariants hold:
//
//   - After [Model.Apply], every expiry that is due by log time has been applied, in time
//     order.
//   - The model calls no rule of package fsm. It repeats the bounds, settings and defaults.
package model
