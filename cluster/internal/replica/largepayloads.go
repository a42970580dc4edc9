package replica

import "github.com/spoolraft/spoolraft/fsm"

const (
	// A payload of at least minLargePayloadBytes is replayed from the log about as fast as it is
	// loaded from a snapshot.
	minLargePayloadBytes = 2 << 10
	// MinRewriteBytes is how much a snapshot must rewrite before postponing it is worthwhile.
	MinRewriteBytes = 32 << 20
)

// PayloadMark describes a node's payloads at one moment.
type PayloadMark struct {
	inMemory int64
	large    int64 // the total bytes of large payloads applied so far
}

// PayloadMark describes the payloads as they are now.
func (r *Replica) PayloadMark() PayloadMark {
	return PayloadMark{int64(r.Shared().PayloadSizes().InMemory), r.largeBytes.Load()}
}

// RewrittenSince estimates how many of the log's bytes since an earlier mark are large payloads that
// are still in memory. A snapshot would write these bytes again instead of freeing them, so they do
// not count toward the next snapshot. Otherwise a burst of large messages would lose a quarter of its
// throughput.
func (m PayloadMark) RewrittenSince(earlier PayloadMark) int64 {
	if bytes := min(m.inMemory-earlier.inMemory, m.large-earlier.large); bytes >= MinRewriteBytes {
		return bytes
	}
	return 0
}

func largePayloadBytes(b *fsm.Batch) (bytes int64) {
	for i := range b.Commands {
		if n := len(b.Commands[i].Payload); n >= minLargePayloadBytes {
			bytes += int64(n)
		}
	}
	return bytes
}
