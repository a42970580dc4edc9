// Package kafka delivers the records of Kafka topics to a channel. Each node is a member of one consumer
// group.
//
// A partition's read position is stored in two places: as the group's committed offset in Kafka, and in
// the Raft log, where it is called a mark. To locate a partition means to choose from these the position
// at which reading continues.
//
// These invariants hold:
//
//   - A position moves past a record only if the record was processed, is a known duplicate, is in the
//     dead-letter topic, or was deleted by Kafka. Deleted records are reported. An operator's reset and
//     the setting "start": "newest" are the only exceptions. Each repeat or skip is reported as a jump.
//   - Fetched and expanded records are charged to pools that all channels of the node share.
//   - A stored position is trusted only if it belongs to this spoolraft cluster, if it belongs to this
//     topic ID or was mirrored from another Kafka cluster, and if Kafka has not truncated the partition
//     below it. Detecting truncation needs Kafka's leader epoch, so locating a partition yields a position
//     that includes the epoch, if the brokers report epochs.
//   - A partition's records are processed in order. Several are processed together only if one Raft log
//     entry stores them all. No partition waits for another's retries.
//   - Every delivery of a record, on any node, claims the record's deduplication key with the same owner id,
//     which is derived from the record's location in Kafka. A retry therefore does not conflict with the
//     claim of an earlier attempt.
//   - A node gives up a partition only when it is no longer processing any of its records.
//   - A node that cannot reach a quorum soon leaves its partitions to the other nodes.
package kafka
