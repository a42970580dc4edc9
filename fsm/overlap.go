package fsm

// OverlappingEntries is the log version from which a leader may propose a log entry before its previous
// entries are committed.
const OverlappingEntries Version = 27

// MaxOverlapMs is the maximum difference between the timestamps of log entries that are in flight
// together. The clients of any of those entries may have to retry after an outage, and their retries must
// still be recognized. [OpResume], which advances the machine's clock after an outage, therefore restarts
// each deduplication window and each [RepeatWindowSeconds] period that began up to this long before the
// last entry.
const MaxOverlapMs = 250
