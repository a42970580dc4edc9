package replica

import "github.com/spoolraft/spoolraft/fsm"

// MinRewriteBytes is the threshold below which [PayloadMark.RewrittenSince] reports 0. That method
// estimates how many payload bytes a snapshot would only write again, instead of freeing their disk space.
// Below this threshold, postponing the snapshot to avoid those writes is not worthwhile.
const MinRewriteBytes = 32 << 20

// PayloadMark records a node's payload counters at one moment.
type PayloadMark struct {
	inMemory int64
	applied  int64 // the total bytes of the payloads applied so far
}

// PayloadMark returns two counters as they are now: the bytes of the payloads in memory, and the total
// bytes of the payloads applied so far.
func (r *Replica) PayloadMark() PayloadMark {
	return PayloadMark{int64(r.Shared().PayloadSizes().InMemory), r.payloadBytes.Load()}
}

// RewrittenSince estimates how many of the bytes that were appended to the log between two readings of the
// payload counters, earlier and m, are payloads that are still in memory. It returns 0 if the estimate is
// below MinRewriteBytes.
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

func payloadBytes(b *fsm.Batch) (bytes int64) {
	for i := range b.Commands {
		if c := &b.Commands[i]; c.Op == fsm.OpSendMany {
			bytes += int64(c.DataBytes()) // This includes the deduplication keys, which a snapshot would write again too.
		} else {
			bytes += int64(len(c.Payload))
		}
	}
	return bytes
}
