package cluster

import (
	"fmt"
	"runtime"
	"runtime/debug"
	"slices"
	"sync"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/test/support/await"
	"github.com/spoolraft/spoolraft/test/support/filler"
)

// TestPayloadsAreRarelyCopied measures how many bytes three nodes allocate for each byte of payload,
// including the request's body. It must not run in parallel with other tests.
func TestPayloadsAreRarelyCopied(t *testing.T) {
	long(t)
	const size, senders, each = 64 << 10, 12, 50
	c := newCluster(t, 3, func(name string, cfg *Config) {
		// Disable scrubbing, the background check of stored files. Its allocations grow with the elapsed time, so
		// they would distort the result on a busy machine.
		cfg.tuning.Segment, cfg.ScrubRate = 32<<20, -1
		overTCP(name, cfg) // The simulated network would add a copy.
	})
	makeQueue(t, c.nodes["a"], "warm")
	payload := func(n int) string { return filler.Pad(fmt.Sprintf("%08d", n), size) }
	// Send only a few messages at a time. If a follower fell behind the log cache, the leader would
	// read entries from disk, which allocates more copies.
	const step = 5
	send := func(queue string, each int) {
		for first := 0; first < senders*each; first += senders * step {
			var sending sync.WaitGroup
			for s := range senders {
				sending.Go(func() {
					for i := first + s*step; i < first+(s+1)*step; i++ {
						retryUntilKnown(t, c.nodes[c.names[s%3]], keyed(queue, key(i), payload(i)))
					}
				})
			}
			sending.Wait()
			c.settled()
		}
	}
	await.Until(t, "all nodes know each other's version", func() bool {
		return !slices.ContainsFunc(c.others(), func(n *Node) bool {
			return slices.ContainsFunc(c.others(name(n)), func(to *Node) bool { return !n.acceptsPipeline(to.self) })
		})
	})
	limit := 5.0
	if info, _ := debug.ReadBuildInfo(); slices.Contains(info.Settings, debug.BuildSetting{Key: "-race", Value: "true"}) {
		limit = 6.5 // Under the race detector, sync.Pool drops a quarter of its buffers.
	}
	send("warm", step)
	// Measure up to three rounds and accept the best, because a garbage collection during a round empties the
	// buffer pools and causes extra allocations.
	var perByte float64
	for round := range 3 {
		queue := fmt.Sprint("q", round)
		makeQueue(t, c.nodes["a"], queue)
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		send(queue, each)
		runtime.ReadMemStats(&after)
		perByte = float64(after.TotalAlloc-before.TotalAlloc) / (size * senders * each)
		t.Logf("%.2f bytes allocated for each byte of payload", perByte)
		if perByte > limit {
			continue
		}
		// Reused buffers must not have changed any payload.
		seen := make(map[string]bool)
		for len(seen) < senders*each {
			r, err := c.leader().ReceiveMany(within(t), fsm.DefaultSpool, queue, 100, 8<<20)
			if err != nil || r.Code != fsm.CodeOK {
				t.Fatalf("after %d different messages: code %d, %v", len(seen), r.Code, err)
			}
			for _, d := range r.Deliveries {
				if seen[d.Payload[:8]] = true; d.Payload != filler.Pad(d.Payload[:8], size) {
					t.Fatalf("the payload of message %s has changed", d.Payload[:8])
				}
			}
		}
		return
	}
	t.Errorf("%.2f bytes allocated for each byte of payload, want at most %.1f", perByte, limit)
}
