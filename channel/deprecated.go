package channel

// MaxKeys is how many deduplication keys a channel could remember in the first release.
//
// Deprecated: If a channel keeps its keys in the cluster's replicated state, only memory limits their
// number now.
const MaxKeys = 1_000_000
