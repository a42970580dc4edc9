package fsm

// OverlappingEntries is the version from which a leader may have several entries in flight.
const OverlappingEntries Version = 27

// MaxOverlapMs is the maximum difference between the timestamps of log entries that are in flight
// together. The clients of any of those entries may have to retry after an outage. [OpResume] therefore
// restarts the deduplication and repeat windows that began up to this long before the last entry.
const MaxOverlapMs = 250
