// Package worklimit lets the simulator shrink the work that one log entry may do, so that a few messages reach
// the code that continues such work in later entries. The real limits are rules of the log, so no server may
// use this package.
package worklimit

// Tiny, unless it is 0, is how many expiries an entry's sweep applies, and how many its commands may wait for.
// A machine reads it when it is created.
var Tiny int
