package channel

// MaxKeys is how many deduplication keys a channel could remember in the first release.
//
// Deprecated: In the replicated store, only memory limits the number of keys now.
const MaxKeys = 1_000_000
