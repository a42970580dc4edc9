package replica

import "github.com/spoolraft/spoolraft/fsm"

// MinRewriteBytes is the smallest amount of payload data for which a snapshot is postponed. Payloads that
// are in the log and still in memory do not count toward the log growth that triggers a snapshot, because
// the snapshot would only write them again. Avoiding those writes is not worthwhile for a smaller amount,
// so [PayloadMark.RewrittenSince] then reports 0.
const MinRewriteBytes = 32 << 20

// PayloadMark records a node's payload counters at one moment.
type PayloadMark struct {
	inMemory int64
	placed   int64
	records  int64 // see [fsm.Machine.RecordBytes]
	applied  int64 // the total bytes of the payloads applied so far
	copies   int64 // see [fsm.Machine.CopyBytes]
	written  int64 // see [backlog.Store.Written]
	copied   int64 // the number of copies that publishes have made so far
}

// PayloadMark returns the counters as they are now.
func (r *Replica) PayloadMark() PayloadMark {
	r.mu.RLock()
	defer r.mu.RUnlock()
	sizes := r.m.PayloadSizes()
	return PayloadMark{int64(sizes.InMemory), int64(sizes.Placed), r.m.RecordBytes(), r.payloadBytes.Load(), r.m.CopyBytes(), r.cfg.Payloads.Written(), r.copied}
}

// SnapshotBytes estimates the size of a snapshot at m, from the size of the one at earlier. It adds the growth of the
// log or that of the state, whichever is larger.
//
// The log has a publish once, but a snapshot has a record for each copy. It has no payload that has moved to a file.
func (m PayloadMark) SnapshotBytes(earlier PayloadMark, size, grown int64) int64 {
	moved := min(max(m.placed-earlier.placed, 0), m.applied-earlier.applied, grown)
	byLog := grown - moved + max(m.copies-earlier.copies, 0)
	return max(size+max(byLog, m.grownSince(earlier)), m.inMemory+m.copies)
}

// DiskGrowth estimates how much fuller the disk gets if a snapshot at m replaces the one at earlier, and frees the given
// bytes of the log.
func (m PayloadMark) DiskGrowth(earlier PayloadMark, freedLog int64) int64 {
	return max(m.grownSince(earlier)-freedLog, 0)
}

// grownSince estimates how much larger a snapshot at m would be than one at earlier, from the state alone.
func (m PayloadMark) grownSince(earlier PayloadMark) int64 {
	return m.inMemory - earlier.inMemory + max(m.records-earlier.records, m.copies-earlier.copies, 0)
}

// ShrunkSince estimates how much smaller a snapshot at m would be than one at earlier.
func (m PayloadMark) ShrunkSince(earlier PayloadMark) int64 {
	return earlier.inMemory + earlier.copies - m.inMemory - m.copies
}

// CopiesGoneSince estimates the bytes of log that a restart would replay in the time that it needs for the
// copies that were published and removed between earlier and m. The log has one command for all copies.
func (m PayloadMark) CopiesGoneSince(earlier PayloadMark) int64 {
	const copyBytes = 40 // half of what [fsm.Machine.CopyBytes] counts for a copy
	remaining := max(m.copies-earlier.copies, 0) / 2
	return max((m.copied-earlier.copied)*copyBytes-remaining, 0)
}

// RewrittenSince estimates how many payload bytes were appended to the log between earlier and m, and are
// still in memory. Both earlier and m are readings of the payload counters. It returns 0 if the estimate
// is below MinRewriteBytes.
//
// These bytes do not count toward the log growth that triggers a snapshot, because a snapshot would gain
// nothing. It would write the payloads again instead of freeing their space, and a restart reads them as
// fast from the log as from a snapshot.
func (m PayloadMark) RewrittenSince(earlier PayloadMark) int64 {
	if bytes := min(m.inMemory-earlier.inMemory, m.applied-earlier.applied); bytes >= MinRewriteBytes {
		return bytes
	}
	return 0
}

// SpilledSince estimates how many payload bytes were appended to the log between earlier and m, and have moved
// to payload files.
func (m PayloadMark) SpilledSince(earlier PayloadMark) int64 {
	return min(m.written-earlier.written, m.applied-earlier.applied-m.RewrittenSince(earlier))
}

func payloadBytes(b *fsm.Batch) (bytes int64) {
	for i := range b.Commands {
		if c := &b.Commands[i]; c.Op == fsm.OpSendMany || c.HasResult {
			// This also counts the deduplication keys because, like the payloads, they would be written again by
			// a snapshot.
			bytes += int64(c.DataBytes())
		} else {
			bytes += int64(len(c.Payload))
		}
	}
	return bytes
}

// copiesMade estimates how many messages the publishes among the results have stored.
func copiesMade(results []fsm.Result) (n int64) {
	for i := range results {
		n += int64(len(results[i].Targets) * max(len(results[i].Sent), 1))
	}
	return n
}
