package channel

// MaxKeys is how many deduplication keys a channel could remember in the first release.
//
// Deprecated: The cluster no longer enforces this limit. It stores as many keys as fit in its nodes'
// memory.
const MaxKeys = 1_000_000
