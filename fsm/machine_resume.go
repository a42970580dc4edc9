package fsm

// OverlappingEntries is the log version from which a leader may propose a log entry before its previous
// entries are committed.
const OverlappingEntries Version = 27

// MaxOverlapMs is the maximum difference between the timestamps of log entries that are in flight
// together. The clients of any of those entries may have to retry after an outage, and their retries must
// still be recognized. After an outage, [OpResume] therefore restarts two periods for every entry from the
// last MaxOverlapMs before the outage: the deduplication window, and the time for which a retry of a
// request such as an ack is recognized ([RepeatWindowSeconds]).
const MaxOverlapMs = 250
