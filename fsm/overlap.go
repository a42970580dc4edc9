package fsm

// OverlappingEntries is the version from which a leader may have several entries in flight.
const OverlappingEntries Version = 27

// MaxOverlapMs bounds the difference between the times of log entries that are in flight together.
// [OpResume] restarts the windows that began up to this long before the last entry, so that it covers all
// of those entries.
const MaxOverlapMs = 250
