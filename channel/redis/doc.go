// Package redis keeps a channel's claims in a Redis server. A claim records that a delivery with a
// deduplication key is in progress or has finished.
//
// These invariants hold:
//
//   - Each operation is one script, so its comparison and its change are atomic.
//   - The only clock is the server's countdown of each key's lifetime. Nodes therefore agree on when a
//     claim lapses, even if their clocks differ.
//   - An operation returns within two seconds, even if the server hangs.
//
// If the server loses a key through an eviction, a flush or a failover, the channel no longer recognizes
// a later delivery with that key as a duplicate, and processes it.
package redis
