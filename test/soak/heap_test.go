//go:build docker

package soak

import (
	"fmt"
	"strings"
	"testing"
)

const (
	segmentWriter = "raft-wal/segment.(*Writer)."
	// maxSegmentBuffers is more than one segment needs under this load, so that leaked segments still count.
	maxSegmentBuffers = 2 * mib
)

// liveHeap returns the bytes that a node's heap retains. The metric includes garbage.
func (c *cluster) liveHeap(n *node) float64 {
	_, err := c.get(n, "/debug/pprof/heap?gc=1") // It takes two collections to empty a sync.Pool.
	must(c.t, err)
	profile, err := c.get(n, "/debug/pprof/heap?gc=1&debug=1")
	must(c.t, err)
	size, err := retainedBytes(string(profile))
	must(c.t, err)
	return size
}

// retainedBytes reads a heap profile's text. It leaves out the buffers of the log's open segment, which grow until
// that segment is full, and so depend on where a cycle happens to end.
func retainedBytes(profile string) (float64, error) {
	_, profile, _ = strings.Cut(profile, "\n") // The first line has the sum of the records.
	records, statistics, _ := strings.Cut(profile, "# HeapAlloc = ")
	var total, buffers int64
	for record := range strings.SplitSeq(records, "\n\n") {
		if strings.Contains(record, segmentWriter) {
			var objects, size int64
			if _, err := fmt.Sscanf(record, "%d: %d", &objects, &size); err != nil {
				return 0, err
			}
			buffers += size
		}
	}
	_, err := fmt.Sscan(statistics, &total)
	return float64(total - min(buffers, maxSegmentBuffers)), err
}

func TestRetainedBytesLeaveOutOnlyOneSegment(t *testing.T) {
	const profile = "heap profile: 2: 9 [2: 9] @ heap/65536\n" +
		"1: %d [1: 1] @ 0x1\n#\t0x1\tgithub.com/hashicorp/raft-wal/segment.(*Writer).ensureBufCap+0x1\n\n" +
		"1: 262144 [1: 1] @ 0x2\n#\t0x2\tbufio.NewWriterSize+0x1\n\n\n# runtime.MemStats\n# HeapAlloc = %d\n"
	for buffers, want := range map[int]float64{mib: 19 * mib, 10 * mib: 18 * mib} {
		if got, err := retainedBytes(fmt.Sprintf(profile, buffers, 20*mib)); got != want || err != nil {
			t.Errorf("with %d bytes of buffers: got %.0f and %v, want %.0f", buffers, got, err, want)
		}
	}
}
