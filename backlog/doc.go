// Package backlog keeps the payloads of waiting messages on disk, so that the disk and not the
// memory bounds a backlog.
//
// A [Store] moves the oldest payloads of a machine into files once too many are in memory. An
// [Intake] gives the payloads of another node's snapshot their places, a [Repairer] fetches those
// that are missing or damaged, a [Scrubber] looks for damage, and a [Compactor] frees the space
// of consumed messages. These invariants hold:
//
//   - A payload's file and offset never change, except by [fsm.Machine.Move]. A file is written
//     again only to put a verified copy of a payload where that payload belongs.
//   - A file has its final name only once it has been fsynced with every payload that was still
//     needed. Until then it is absent or ends in ".part". A snapshot of the node may refer to
//     either kind, so the files themselves record how far a transfer has come.
//   - A file is removed when nothing refers to it any more: no machine, no image of one, no result
//     of a receive, and not the newest snapshot. The garbage collector decides, so none can be
//     removed too early. What an earlier process left and the snapshot does not need goes after
//     the start. On a full disk, [Intake.Reclaim] frees the payloads of removed messages sooner.
//   - A node discards no log entry or file that has its only good copy of a payload which the
//     cluster's state still has. It cuts its log only if [Log.Needed] allows that, and before it
//     installs another node's snapshot, the [Intake] carries every such copy over.
//   - Whenever a payload is read, it is checked against the length and checksum in the replicated
//     state. A failure is an [fsm.UnreadError], and hands the file to the repairer.
package backlog
